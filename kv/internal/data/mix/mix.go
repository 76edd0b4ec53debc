// Package mix is the hash function of a store. Replicas compare its results, and snapshots and cursors contain them, so
// it must never change.
package mix

import (
	"encoding/binary"
	"math/bits"
)

// Word folds v into the hash h. The constants come from wyhash.
func Word(h, v uint64) uint64 {
	high, low := bits.Mul64(h^0xa0761d6478bd642f, v^0xe7037ed1a0b428db)
	return high ^ low ^ bits.RotateLeft64(h, 23) ^ v
}

// Bytes folds b, and its length, into the hash h.
func Bytes(h uint64, b []byte) uint64 {
	h = Word(h, uint64(len(b)))
	for len(b) >= 8 {
		h = Word(h, binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	if len(b) > 0 {
		tail := uint64(0)
		for i, c := range b {
			tail |= uint64(c) << (8 * i & 63)
		}
		h = Word(h, tail)
	}
	return h
}
