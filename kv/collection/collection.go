// Package collection holds the lists, sets, hashes, sorted sets and streams of a store.
//
// A command changes a successor of the stored collection ([Edit]) and stores that. The successor reuses the
// original's memory, and an [Undo] can restore the original. A clone, or the successor of a frozen collection,
// copies what it changes instead, so a snapshot or COPY only keeps a pointer. Both cost O(1) to begin.
// Reading or changing one element costs O(log n). For all types:
//
//   - The zero value is empty. A collection is copied by Clone, never by assignment.
//   - Methods copy the bytes they are given. The strings they return stay valid.
//   - Positions count from 0, and a range excludes its end. Out of bounds is a panic.
//   - A collection must not be changed while it is iterated; its clones may be.
//   - Every result depends only on the content, not on the history of changes, so a
//     replica that loaded a snapshot agrees with one that applied the log.
package collection

import (
	"fmt"
	"iter"
)

// A Type identifies the data type of a collection. Its numbers are part of the snapshot format.
type Type uint8

// The collection types. None is the type of a value that is not a collection.
const (
	None Type = iota
	ListType
	SetType
	HashType
	SortedSetType
	StreamType
)

var typeNames = [...]string{"none", "list", "set", "hash", "zset", "stream"}

// String returns the name that Redis has for t.
func (t Type) String() string {
	if int(t) >= len(typeNames) {
		return fmt.Sprintf("type(%d)", uint8(t))
	}
	return typeNames[t]
}

// A Collection is a *[List], *[Set], *[Hash], *[SortedSet] or *[Stream]: a sequence of elements, each a name and a
// value. That value is a field's value in a hash, a [Score] in a sorted set, and empty in a list or set. A stream
// encodes its parts as elements.
type Collection interface {
	Type() Type
	// Len returns the number of elements.
	Len() int
	// Bytes estimates the memory of the collection, in O(1).
	Bytes() int
	// Freeze makes the collection immutable: a later change panics, and no successor overwrites its memory. A clone is
	// not frozen.
	Freeze()
	// Elements yields the names and values from a position on.
	Elements(from int) iter.Seq2[string, string]
	// Load appends an element. Elements must be loaded in the order in which Elements yields them. Load reports false,
	// and changes nothing, if the element is out of order, repeated or malformed.
	Load(name, value []byte) bool
}

// New returns an empty collection, or nil if t is not a collection type.
func New(t Type) Collection {
	switch t {
	case ListType:
		return new(List)
	case SetType:
		return new(Set)
	case HashType:
		return new(Hash)
	case SortedSetType:
		return new(SortedSet)
	case StreamType:
		return new(Stream)
	}
	return nil
}
