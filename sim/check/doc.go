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
//   - [Consensus] checks Raft's safety properties, durability, session reads and linearizable reads at followers.
//   - [Protocol] checks elections, leases and the duties of leaders.
//   - [Transfers] checks the sending of snapshots.
//
// # Guarantees for clients
//
//   - [Contract] checks that each write runs once, that its client sees the true outcome, and that only permitted keys
//     are evicted.
//   - [History] checks linearizability with Porcupine.
//   - [Sequential] checks the sequential consistency of sessions. It replays the state of each key at each stamp from the logs.
//   - [Backup] compares a backup with those states.
//   - [Messages] checks pub/sub and keyspace notifications.
//   - [Rounds] checks two-phase commit against private replicas, and the keys that move when the partition count changes.
//
// History and Sequential compare results with a model, which begins in model.go and shares no code with the store.
//
// # Elastic clusters
//
//   - [Directory] checks the cluster maps, their moves and the final placement.
//   - [Controller] checks the controller's decisions, and [Detector] its failure detection.
//   - [Levels] checks feature levels, and [Counts] the automatic partition count.
package check
