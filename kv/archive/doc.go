// Package archive keeps the history of a cluster in a directory, and rebuilds the cluster's state at any moment of it.
//
// An archive is a sequence of generations. Each begins with a base, which is what a backup copies, and continues with
// the logs of all partitions and with checkpoints. A checkpoint states that all entries up to a stamp come before it.
//
// A [Follower] writes the archive. [Open] reads its table of contents, and [Archive.At] finds the [backup.Cut] of a
// moment. All of these are deterministic, and also run in the simulator. [Directory] and [Follow] connect them to real
// files and a real cluster. docs/internals/storage-format.md specifies the format.
package archive
