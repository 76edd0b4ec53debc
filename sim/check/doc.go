// Package check verifies the observed behavior of a simulated cluster.
//
// A check relies only on what the harness observed: the messages that were sent, the data that is durable on the disks,
// the entries that were applied, and the replies that clients received. What a node reports about itself is never
// trusted, but compared with those observations.
//
// Each checker is a type whose methods are named after the event that they record, such as [Consensus.Voted]. Package
// sim/cluster calls them as the events happen. names.go has the rule of every check, and check.go has the [Violation]
// that a failed check reports.
//
// # Raft and storage
//
//   - consensus.go, committed.go, disk.go: [Consensus] checks Raft's safety properties, and durability.
//   - closed.go, follower_reads.go: its checks of session reads, and of linearizable reads at followers.
//   - protocol.go, election.go, leader.go: [Protocol] checks elections, leases and the duties of leaders.
//   - transfers.go: [Transfers] checks the sending of snapshots.
//   - links.go: a table with one value for each pair of servers.
//
// # Guarantees for clients
//
//   - contract.go, contract_rounds.go, pieces.go: [Contract] checks that each write runs once, and that its client
//     sees the true outcome.
//   - history.go, scans.go, moved_versions.go: [History] checks linearizability with Porcupine.
//   - sequential.go, sequential_moves.go: [Sequential] checks the sequential consistency of sessions.
//   - timeline.go, timeline_rounds.go: the state of each key at each stamp, replayed from the logs for Sequential.
//   - backups.go: [Backup] compares a backup with those states.
//   - messages.go, messages_order.go, notifications.go: [Messages] checks pub/sub and keyspace notifications.
//   - evictions.go: the checks of [Contract] that only permitted keys are evicted.
//
// # The model of the store
//
// History and Sequential compare results with a model, which shares no code with the store:
//
//   - model.go, cell.go: the state of a key, and the basic operations.
//   - commands.go, fields.go, streams.go: Redis commands on collections, expiring hash fields and streams.
//   - databases.go, payloads.go, lua.go: numbered databases, DUMP and RESTORE, and scripts.
//   - families.go: commands that span partitions.
//
// # Work across partitions
//
//   - rounds.go, rounds_replay.go: [Rounds] checks two-phase commit against private replicas.
//   - ownership.go: its checks of the keys that move when the partition count changes.
//
// # Elastic clusters
//
//   - directory.go, placement.go: [Directory] checks the cluster maps, their moves and the final placement.
//   - controller.go, detector.go: [Controller] checks the controller's decisions, and [Detector] its failure detection.
//   - levels.go, counts.go: [Levels] checks feature levels, and [Counts] the automatic partition count.
package check
