// Package disk implements [actors.Disk] on top of one data directory per node.
//
// Logs are written with github.com/tidwall/wal, which has no checksums, cannot recover from a torn write and never syncs
// a directory. This package wraps each record in a checksummed frame, and scans and repairs the files before the library
// opens them. docs/internals/storage-format.md specifies the format. After an I/O error, a log performs no further
// operations. A full volume does not count as such an error: see [actors.SpaceMeter].
//
// The package requires flock and fsync on directories, as on Unix.
//
// # Files
//
// The data directory:
//
//	disk.go           Store, which implements the actors' interface
//	worker.go         the goroutines that perform the actors' requests
//	directory.go      opening, locking and checking a data directory
//	identity.go       the file that records which cluster and node own the directory
//	create.go         crash-safe creation of a directory with initial contents
//	files.go          immutable files, such as snapshots
//	note.go           small files in which a process leaves values for the next start
//	watch.go          detection of faults that writes do not reveal, such as deleted files
//	offline.go        access to the directory of a stopped node, for recovery tools
//
// Logs:
//
//	log.go            Log, with its open, append, sync and remove operations
//	format.go         the frames in a segment file
//	recover.go        scanning and repairing segments at startup
//	reread.go         reading parts of records again
//	writer.go         batched writes through the wal library
//	walbuffer.go      reuse of the library's segment buffer
//	abandon.go        closing the files of a failed log without a sync
//
// The volume:
//
//	volume.go         the file system interface, which tests and the simulator replace
//	space.go          measuring free space
//	reserve.go        space that is set aside so that a node can keep running on a full volume
//	reserve_files.go  the files that hold that space
//	syscall_*.go      system calls that differ between platforms
package disk
