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
//
// # Plans in which keys move
//
// The checks follow each key to its new partition. In a plan in which keys can move, they differ in these ways:
//
//   - [SyncCatchesUp] and [PoolsReadTheirWrites] cover the keys that were synced or written, instead of their whole
//     partitions. A client cannot know which other keys share a partition at that moment.
//   - A scan is checked as one read of each key, because it reads each partition at a different moment.
//   - A call on several keys may lack versions in its results, because it may run across partitions.
//   - A spare group holds no keys, so it counts neither for [ReadyMeansSafe] nor for a node's fair share.
//   - [StreamOrder] covers only commands that share a key or a hash tag, even while there is one partition.
//   - A replica of an added group does not count as damaged if its node has never saved anything for that group.
//   - An added group may rise to the feature level of the first map, with which every node has started.
//   - [ClientsRest] ignores a client's window for the coordinator while there is one partition, because hardly any call
//     uses that window then.
//
// # Availability
//
// [Availability] follows every operation of the workload, except blocking commands. In addition, each client repeatedly
// writes and reads every partition, and writes across partitions. If the workload has these features, each client also
// uses sessions, waits for jobs in BLPOP, and subscribes to a channel. A third of the clients can reach only the healthy nodes.
//
// If the plan limits memory or volumes, they are filled before the faults begin, and that data is deleted or evicted during
// the faults. Each client then also adds data. A refusal counts as service only if the committed data nearly fills a node.
//
// After the first 10 seconds, no call may fail, and no client may wait longer than 0.9 seconds plus 60 round trips. That is
// shorter than most elections, so the faulty nodes must not keep causing them. A replica that lacks data which its volume
// cannot hold is not healthy, and [DiskLimited] requires its node to report a full disk.
package check
