// Package backup takes one consistent cut of a running cluster, and writes it as a Redis RDB file.
//
// An [Actor] copies the newest snapshot of each partition, and the log that follows it, into a spool. When it has all of them, it
// chooses a stamp and has every partition close it. [Cut.Replay] then replays one partition at a time up to that stamp. A cluster
// with one partition needs only a new snapshot, which [Cut.Stream] reads; see single.go. All of these are deterministic, and also
// run in the simulator. [Write] wraps them for a real cluster. For an archive, an actor can also keep [Following] the logs.
//
// # Why the cut is consistent
//
// Within a partition, stamps grow with the log. An entry's stamp is also above everything that its client had seen in any
// partition. So the set of all entries up to a stamp T never holds a write without the writes that came before it for its client. A
// backup rebuilds exactly that set:
//
//  1. It makes a linearizable read of every partition. T will not be below the stamp of any of these reads, so the cut holds all
//     acknowledged writes.
//  2. For a few partitions at a time, it fetches a replica's newest snapshot, and follows the committed log from there until the
//     backup ends.
//  3. When all partitions are copied, T is the highest stamp that any replica has reported. No snapshot is newer.
//  4. A session read at T makes each partition close that stamp. The answer names an index before which all entries up to T lie,
//     and the backup copies the log to there.
//  5. One partition at a time, it loads the snapshot into an ordinary store, applies the entries up to T, and writes the keys. Each
//     page of the log that ends at the replica's applied index carries the replica's hash, which must match.
//
// A round takes effect at its Decide, whose stamp is above the stamps of its steps and below the stamps of their real runs. If the
// Decide is in the cut, a partition has therefore either run its step or holds it as pending. Partition 0 is rebuilt first, and
// each pending step that it names as committed is run. Any other pending step is dropped.
//
// # Compaction
//
// A backup never holds up the compaction of a log, because a slow client must not fill a node's disk. While a client reads the log,
// a replica keeps the entries of its last compaction in memory for five seconds. A node keeps a snapshot file while it is being
// fetched. If the entries or the file are gone anyway, that partition starts again from a newer snapshot, and T is chosen again.
//
// # Why replicas do not capture their state at the cut
//
// All nodes would then write out all their memory at the same moment, and one crash would restart the whole backup. Snapshots and
// logs exist anyway, so the nodes only read files and send entries. The cost is the temporary space and the replay on the machine
// that takes the backup.
package backup
