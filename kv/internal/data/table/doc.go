// Package table holds the keys and values of one database in memory.
//
// A [Table] finds a [Record] by its key in a hash map, and visits records in the order of their keys in a B-tree. It also
// orders them by their deadlines, and keeps running totals of their sizes. A [Value] is a string in chunks, or a
// collection. A [Snapshot] reads the records as they were at one moment, while the table keeps changing.
// A [Tracker] estimates how much the keys are used, and finds the keys to evict.
//
// The package knows nothing of commands, clocks or undo. Package store decides what a write means and when a key has expired.
// The order of keys and the totals are equal in all replicas. The layout in memory is not, so no replicated result may
// depend on [Table.Pick].
//
// A table is not safe for concurrent use. Work that may take long reports its progress to a callback, which may be nil
// and may suspend the caller.
package table
