// Package disk implements [actors.Disk] on top of one data directory per node.
//
// Logs are written with github.com/tidwall/wal, which has no checksums, cannot recover from a torn write and never syncs
// a directory. This package wraps each record in a checksummed frame, and scans and repairs the files before the library
// opens them. docs/internals/storage-format.md specifies the format. After an I/O error, a log performs no further
// operations. A full volume does not count as such an error: see [actors.SpaceMeter].
//
// The package requires flock and fsync on directories, as on Unix.
//
// # Crashes
//
// The files identity and floor, and each [Note], are replaced atomically through a synced temporary file. [Create] first
// creates identity.new, then stores the node's first map, and finally fills and renames that file. Until then the directory
// counts as empty. Any other directory without an identity is refused unless it is empty, ignoring hidden files and the
// volume's own files, such as lost+found.
//
// At startup, the last segment of each log is rewritten, because it may exist only in the page cache. The intact frames of a
// corrupt log are still read, and so are the 16 MiB segments of earlier releases.
//
// Only a write that fails for lack of space is retried, after truncating the partial write and reopening the library's log.
// To test an idle disk, the store rewrites the PID in the lock file.
//
// # Where to start reading
//
// [Store] implements the actors' interface, and its goroutines perform their requests. It uses a [Directory], which is
// locked and records the cluster and node that own it. A directory holds each [Log], and immutable [Files] such as snapshots.
// The file system is behind the interface [Volume], which tests and the simulator replace. A reserve of space lets a node
// keep running on a full volume.
package disk
