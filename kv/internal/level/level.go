// Package level lists the feature levels. A cluster's level determines what its replicas compute, so a change to that
// needs a level that no release supports yet. The numbers are stored in logs, snapshots and cluster maps, and never
// change. The packages store and directory export them under their own names.
package level

// The feature levels, in ascending order.
const (
	// First is the level of an empty store. It has strings. A command across partitions waits five seconds for a higher level,
	// and then fails.
	First = 1
	// Directory has the directory group. It is the first level that releases without feature levels refuse.
	Directory = 2
	// Types has collections, expiry and transactions. At this level, a value may have 8 MiB, and a command or reply 18 MiB. A command
	// or transaction may have 4,096 keys or commands, and take 4,194,304 steps. A SCAN that continues at another node may repeat keys.
	Types = 3
	// Large has large commands. A store's hash and its random choices do not depend on the bytes of replies.
	Large = 4
	// Session has replica reads. Below it, they go to the leader, and cluster clients do not learn the replica ports.
	Session = 5
	// Application has scripts, pub/sub, streams, numbered databases, users and the expiry of hash fields.
	Application = 6
	// Keyspace has rounds, which run commands, transactions and scripts across partitions. Below it, they return CROSSSLOT,
	// except that blocking pops work, and MGET, EXISTS, TOUCH, DEL and UNLINK run in each partition separately.
	Keyspace = 7
	// Migration has DUMP and RESTORE, and records the time of the last backup. A member that returns cancels all its replacements.
	Migration = 8
	// Correction corrects results of scripts and rounds, and sends changes of users as deltas. Below it:
	//   - A script may have 128 KiB, and a chain such as a + b + c may have 5,000 operators.
	//   - A script's memory limit also counts its garbage, and nothing limits the data that it adds to a full disk.
	//   - A script's SCAN cursors are valid only in scripts, and its TIME is ordered only within a partition.
	//   - Client-side caching tracks a script's declared keys instead of the keys that it reads.
	//   - An expired key that a round has locked delays the removal of other expired keys.
	Correction = 9
	// Layout lets the partition count change.
	Layout = 10
	// Standalone has keyspace notifications, the order of small hashes and integer sets, and commands of Redis 8. It also has
	// NOLOOP and the patterns of SORT. At this level, PUBSUB NUMSUB in a script needs a Redis client and NUMSUB in the script's text,
	// and the names of all subscribed channels must fit into 64 KiB.
	Standalone = 11
	// Availability has eviction and the placement of leaders. It also has Sentinel ports in the cluster map, memory limits for large
	// commands, RESTORE of the payloads of Redis 8.10, the return of an automatic partition count to 1, a replication factor above
	// the number of nodes, the result of PUBLISH in scripts, exact logging of the flushes of scripts, and the archive's age in status.
	Availability = 12
	// Fencing lets stores refuse the commands of a former Sentinel master. SCAN in a script ends despite concurrent writes, status
	// reports gaps of the archive, and a full disk also limits the long writes of scripts across partitions.
	Fencing = 13
	// Memory changes the rules for the memory of commands, uploads and eviction. It removes the uploads of dead clients, and refuses a
	// write that exceeds the whole memory limit.
	Memory = 14
	// Rules has prefix rules, which keep related keys in one partition.
	Rules = 15
	// Redelivery returns popped elements to their lists unless their delivery is confirmed. The cursors of collections survive Lua's
	// tostring, SORT BY nosort has Redis's order, and redis.acl_check_cmd knows EVAL.
	Redelivery = 16
	// Pacing removes expired keys in shorter entries, and charges fewer steps for some commands.
	Pacing = 17
	// Fidelity has functions, remembers recent removals exactly for WATCH, and removes other differences from Redis. It also has
	// CLIENT across nodes, INFO in scripts, directory placement, rule groups and bans, and redelivery for slow workers and resets.
	Fidelity = 18
	// Limits raises the limits that stop programs written for Redis. Go watchers notice a flush, scripts that remove data get more
	// steps and memory, and libraries that do not fit are refused. Shard messages keep their order when partition 0 changes its
	// leader, and TIME keeps rising in scripts whose keys move.
	Limits = 19
	// Safety stages uploads invisibly, and shows cluster clients one master unless the cluster is in strict mode.
	Safety = 20
)

const (
	// Highest is the highest level that this source supports.
	Highest = Safety
	// LastReleased is the level of the last release. What the levels up to it compute must not change.
	LastReleased = Limits
)

// Remedy ends the error for a feature above the cluster's level. A node cannot see what keeps the level from rising.
const Remedy = "complete the upgrade, and if it is on trial, run 'understudy upgrade --finish'"
