// Package budget divides the memory that a node may use into fixed shares. Every large buffer of a node belongs to one
// share, and takes its limit from this package. The shares belong to the node, not to each partition or connection.
//
// [Clients], [Work], [Logs] and [Peers] divide four of the shares further. parts_test.go adds up each of them, and explains
// every part that may exceed its share.
//
// The figures below are for the smallest budget, 512 MiB, and grow with the shares. The limits decide only when something
// happens. They never change what a replica computes.
//
// # The share for logs
//
// Each replica reports its use to the node, which sends back limits. This happens at the limit of each part of [Logs]:
//
//	Cached       The oldest data of applied entries of 512 bytes or more leaves memory.
//	Replaceable  The node asks for a snapshot. This part holds shorter entries, and 160 bytes for every entry.
//	Trailing     The oldest entries are removed, except for the backlogs of followers that are catching up.
//	Capture      Writes slow down.
//	Pending      A leader delays commands, and a follower leaves entries on disk.
//	Waiting      The leader answers Overloaded, and the router retries. Short commands have a reserve of 0.5 MiB.
//	Buffer       The journal starts another record.
//
// Below these limits, a replica releases the long entries that all members have, except for a tail of the log.
//
// Entries leave memory before they leave the disk, or a full node would write 205 MiB of snapshots for every 20 MiB of large
// values. The journal remembers the offset and a checksum of each long entry, and loads its data again for followers, backups and
// compactions. A wrong checksum stops the node, and the next start repairs the damage. If the journal exceeds 16 MiB at startup,
// its long entries stay on disk.
//
// Entries that a snapshot has replaced can be read until the journal is compacted. While a slow follower or a backup needs them,
// the journal postpones its compaction, unless disk space is short. If the entries are gone anyway, the follower gets a snapshot.
//
// A running snapshot keeps the old value of each key that changes before the snapshot has reached it. Besides [Logs.Capture],
// these values may use half of what the data leaves of its own share. Beyond that limit, a leader delays commands. At 4 MiB more,
// any replica pauses applying entries until its snapshot has advanced. If a leader delays all commands for two election timeouts
// and writes fewer than 16 pieces meanwhile, it transfers its leadership, once per snapshot.
//
// # The share for peers
//
// Senders keep their data in flight short, so that the transport rarely has to drop messages. This happens at the limit of each
// part of [Peers]:
//
//	Entries      The leader waits for acknowledgements.
//	Replies      The replica discards the result, and runs the read again when memory is free.
//	Writes       The router holds further long writes back.
//	Feeds        The oldest events are dropped. Events that a subscriber still needs may take three times as much.
//	             From 6 MiB of such events on, long commands that publish wait.
//	Queues       The longest queues drop their oldest messages. A Go client that has read nothing for a second is disconnected.
//	Incoming     The node stops reading from further Go clients.
//	Connections  Further Go clients are refused. A connection counts 16 KiB, or 48 KiB with TLS.
//	             Beyond 64 connections, each keeps buffers of only 2 KiB.
//	Mirrors      The longest lists of changed keys lose their oldest keys. Further prefixes are refused, and further
//	             mirrors get no notices. The leaders that have mirrors get equal parts.
//
// The limits for Go clients lie beyond the share, because these clients leave the share for Redis clients free.
//
// # What no share bounds
//
//   - Recent removals for WATCH take up to 11 MiB with 64 partitions, and the keys at which recent scans continue take up to 4
//     MiB. Both use the garbage collector's headroom.
//   - A damaged journal is read into memory as a whole for its repair.
//   - If the stores take more than twice their share, the limits that cause snapshots or wait for them grow with the stores.
//   - While snapshots fail, as on a full disk, short entries stay in memory.
package budget
