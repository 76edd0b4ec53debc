// Package archive keeps the history of a cluster in a directory, and rebuilds the cluster's state at any moment of it.
//
// An archive is a sequence of generations. Each begins with a base, which is what a backup copies, and continues with
// the logs of all partitions and with checkpoints. A checkpoint states that all entries up to a stamp come before it.
//
// A [Follower] writes the archive. [Open] reads its table of contents, and [Archive.At] finds the [backup.Cut] of a
// moment. All of these are deterministic, and also run in the simulator. [Directory] and [Follow] connect them to real
// files and a real cluster. docs/internals/storage-format.md specifies the format.
//
// # Checkpoints
//
// After the base, the follower repeats the steps of a backup without the snapshots:
//
//  1. It makes a linearizable read of every group, and copies the logs up to those reads.
//  2. It chooses the stamp of the newest command as the cut, and has the groups close that stamp.
//  3. It copies the logs up to the closed positions, and writes a checkpoint.
//
// Every stamp from a generation's first checkpoint to its last is therefore a consistent cut. A checkpoint also holds the
// follower's wall clock from before step 1, which shows for how long the cluster has been idle. Checkpoints are half a second
// apart, or ten seconds without commands. A segment is completed at 64 MiB, a minute after its first page, or after an hour.
//
// A group that appears later is copied from its first entry. As in a backup, partition 0 reports whether rounds have
// committed steps in groups that the follower's map lacks.
//
// Only a store knows whether an entry has flushed a database, because a script may do that. Each store therefore remembers its
// last flushes in memory, and adds them to the pages of its log. A flush across partitions has the stamp of its Decide.
//
// # The end of a generation
//
// While a new base is being taken, the old generation continues. It ends once its cut has reached the new generation's first
// cut, so there is no gap. A generation never depends on another, so retention removes whole generations.
//
// A generation also ends if no replica has its next entry, or if the cluster's log no longer continues it. The latter happens
// when an operator puts back an older copy of all data directories. The follower notices this in two ways: each page names the
// stamp of the entry before it, and a linearizable read must not return a position before the end of the copy.
//
// # Entries that wait for the archive
//
// While the cluster map records an archive, each replica keeps the entries that its snapshots replace and the archive lacks.
// After a checkpoint, the follower sends all replicas the index that it has reached. Until a replica has such a notice, it keeps
// the entries from a minute before the time in the map.
//
// The kept entries use only memory that nothing else needs; see kv/node/archive.go. Beyond that, a replica first releases the
// data of long entries to the journal, and then drops the oldest entries. The journal postpones its compaction for them until
// it has grown twice as much as usual, unless disk space is short. Each node divides this space by the growth of its logs in
// the last 15 to 30 seconds, and reports the result as the outage that it covers.
//
// # Crashes and damage
//
// The writer syncs before and after each checkpoint. An invalid record in an open segment is therefore damage if a valid
// checkpoint follows it. Otherwise it is a torn write, which the next writer cuts off. If a directory has both the open and the
// complete file of a segment, the complete file counts.
//
// A writer removes an unfinished base from its last file to its first, and an expired generation from its first file to its
// last. Readers ignore a generation without a checkpoint if it is the newest, if a later attempt has the same number, or if a
// later checkpoint declares it expired. Anything else that is missing or invalid is reported, and the generation ends at the
// checkpoint before it.
//
// # Times and wrong clocks
//
// A time is compared with the stamps of the writes, which come from the nodes' clocks. If most clocks were five seconds behind, the
// moment 15:09:00 includes the writes made until 15:09:05. A single wrong clock has no such effect. After most clocks have jumped,
// stamps lag for up to a minute, or run ahead until the clocks catch up. Even with correct clocks, stamps are up to a second ahead
// shortly after an election.
//
// While the cluster is idle, the end of the archive advances by the follower's clock. If that clock is ahead, a time near the end
// may lack the writes that the follower has not copied yet. Wrong clocks never make a restore inconsistent, and they do not affect
// a position.
//
// A change of the users is dated by its arrival in the archive. That takes a few seconds while there are writes, and longer while
// the cluster is idle.
//
// # Several histories in one directory
//
// A follower in an empty directory numbers its bases from 1 again, so a bucket may hold several histories.
//
//   - With histories of one cluster, each moment comes from a history that holds it. The time between histories is a gap.
//   - With histories of different clusters, every command fails and lists the files of each cluster.
//   - With histories of a cluster and of a copy of its data directories, verification fails, as does the restore of a moment at
//     which they differ.
//   - If two followers have continued copies of one directory, a generation ends before the first file that does not fit.
//
// A follower takes a new base if its directory mixes histories, or is older than the cluster's record of the archive. In a mixed
// directory, it may keep old bases for one more retention period. If a new base does not fit on the disk, the follower keeps
// copying writes, and retries after ten minutes.
//
// Readers order generations by their first cut, and not by their numbers. Where generations of different followers overlap, a
// restore compares the index and stamp of each group's last entry before the moment. Two followers that continue copies of one
// directory give different segments the same names. A segment's header and summary reveal that it follows other records.
package archive
