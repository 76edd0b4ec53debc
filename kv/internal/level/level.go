// Package level lists the feature levels. A cluster's level determines what its replicas compute, so a change to that
// needs a level that no release supports yet. The numbers are stored in logs, snapshots and cluster maps, and never
// change. The packages store and directory export them under their own names.
package level

// The feature levels, in ascending order.
const (
	// First is the level of an empty store. It has strings.
	First = 1
	// Directory has the directory group. It is the first level that releases without feature levels refuse.
	Directory = 2
	// Types has collections, expiry and transactions.
	Types = 3
	// Large has large commands. A store's hash and its random choices do not depend on the bytes of replies.
	Large = 4
	// Session has replica reads.
	Session = 5
	// Application has scripts, pub/sub, streams, numbered databases, users and the expiry of hash fields.
	Application = 6
	// Keyspace has rounds, which run commands, transactions and scripts across partitions.
	Keyspace = 7
	// Migration has DUMP and RESTORE.
	Migration = 8
	// Correction corrects results of scripts and rounds.
	Correction = 9
	// Layout lets the partition count change.
	Layout = 10
	// Standalone has keyspace notifications, the order of small hashes and integer sets, and commands of Redis 8.
	Standalone = 11
	// Availability has eviction and the placement of leaders.
	Availability = 12
	// Fencing lets stores refuse the commands of a former Sentinel master.
	Fencing = 13
	// Memory changes the rules for the memory of commands, uploads and eviction.
	Memory = 14
	// Rules has prefix rules, which keep related keys in one partition.
	Rules = 15
	// Redelivery returns popped elements to their lists unless their delivery is confirmed.
	Redelivery = 16
	// Pacing removes expired keys in shorter entries, and charges fewer steps for some commands.
	Pacing = 17
	// Fidelity has functions, remembers recent removals exactly for WATCH, and removes other differences from Redis.
	Fidelity = 18
	// Limits raises the limits that stop programs written for Redis.
	Limits = 19
)

const (
	// Highest is the highest level that this source supports.
	Highest = Limits
	// LastReleased is the level of the last release. What the levels up to it compute must not change.
	LastReleased = Fidelity
)

// Remedy ends the error for a feature above the cluster's level. A node cannot see what keeps the level from rising.
const Remedy = "complete the upgrade, and if it is on trial, run 'understudy upgrade --finish'"
