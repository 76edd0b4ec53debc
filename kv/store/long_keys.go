package store

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/ring"
)

// A long key exceeds shortKeyBytes, and needs [LimitsLevel]. Clients of earlier releases accept it neither as the bound of a move
// (see [ring.Position]) nor as the key at which a scan continues.

// shortKeyBytes is the longest key below [LimitsLevel].
const shortKeyBytes = level.ShortKeyBytes

func isLongKey(key []byte) bool { return len(key) > shortKeyBytes }

// HasLongKey reports whether o names a key that needs [LimitsLevel].
func (o *Op) HasLongKey() bool {
	if isLongKey(o.Key) || isLongKey(o.End) {
		return true
	}
	if slices.ContainsFunc(o.Args, isLongKey) {
		for key := range o.Keys() {
			if isLongKey(key) {
				return true
			}
		}
	}
	return false
}

// SetLevel limits the keys of the following rounds to the longest key of a feature level.
func (p *Program) SetLevel(l uint64) { p.maxKeyBytes = level.MaxKeyBytes(l) }

// maxKeyBytes returns the length of the longest key that a script or a pattern of SORT may name.
func (s *Store) maxKeyBytes() int {
	if s.program != nil {
		return s.program.maxKeyBytes
	}
	return level.MaxKeyBytes(s.level)
}

// isKeyTooLong reports whether a key exceeds [Store.maxKeyBytes].
func (s *Store) isKeyTooLong(key []byte) bool { return isLongKey(key) && len(key) > s.maxKeyBytes() }

// keyTooLongError returns the error that a script gets for such a key.
func (s *Store) keyTooLongError() string {
	return fmt.Sprintf("ERR key exceeds the limit of %d bytes", s.maxKeyBytes())
}

// placeOf reports whether the store owns a key that a script names, and whether a round has locked it.
func (s *Store) placeOf(key []byte) (owned, locked bool) {
	if !isLongKey(key) || s.level >= LimitsLevel {
		return s.place.owns(key), s.locks.holds(key)
	}
	// Below that level a long key is refused, but its place decides which error is logged. It has no position there, and lies in
	// the ranges that hold its beginning.
	beginning, layout := key[:shortKeyBytes], s.place.current()
	isMoving := s.locks.keyRange != nil && s.locks.keyRange.Holds(beginning)
	return layout.LocateAt(beginning, ring.Slot(key)) == s.place.partition, isMoving || s.locks.all
}
