package kv

import (
	"math/bits"
	"slices"
)

// A cursor stands for the key at which a Scan continues, where a caller can carry only a number. It is the low
// bits of the key's hash below a leading one. So any replica finds the key again, also after a restart, through
// the hash index of its table. For keys that are deleted between two calls, a store remembers where its latest
// scans ended. That is no part of the replicated state.

// Cursor returns the [Op.Cursor] of a key, with so many bits of its hash: 32 to 63. Nodes of different releases
// exchange cursors, so the hash must not change.
func Cursor(key []byte, hashBits int) uint64 { return cursorOf(mixBytes(0, key), hashBits) }

func cursorOf(hash uint64, hashBits int) uint64 { return 1<<hashBits | hash&(1<<hashBits-1) }

// maxScanEnds is how many scans of a partition can continue at a key that has been deleted.
const maxScanEnds = 256

// A scanEnd is the key at which a recent scan is to continue.
type scanEnd struct {
	hash uint64
	key  string
	db   uint8
}

// rememberScanEnd records the Next of a scan.
func (s *Store) rememberScanEnd(key []byte) {
	if len(s.scanEnds) == maxScanEnds {
		s.scanEnds = slices.Delete(s.scanEnds, 0, maxScanEnds/4)
	}
	s.scanEnds = append(s.scanEnds, scanEnd{mixBytes(0, key), s.records.get(key).key, s.db})
}

// resolveCursor returns the key that a cursor stands for, or the empty key, which is the first, if that is not
// known. Of several keys that match it returns the lowest, so that none is skipped.
func (s *Store) resolveCursor(cursor uint64) (key string) {
	hashBits := bits.Len64(cursor) - 1
	for _, end := range slices.Backward(s.scanEnds) {
		if end.db == s.db && cursorOf(end.hash, hashBits) == cursor {
			return end.key
		}
	}
	return s.findCursor(cursor)
}

// findCursor is resolveCursor for keys that are present, so its result is the same in all replicas.
func (s *Store) findCursor(cursor uint64) (key string) {
	hashBits, found := bits.Len64(cursor)-1, false
	consider := func(candidate string) {
		if Cursor([]byte(candidate), hashBits) == cursor && (!found || candidate < key) {
			key, found = candidate, true
		}
	}
	if id, indexed := s.records.byHash[uint32(cursor)]; indexed {
		consider(s.records.at(id).key)
	}
	for candidate := range s.records.collided { // any order: the lowest counts
		consider(candidate)
	}
	return key
}
