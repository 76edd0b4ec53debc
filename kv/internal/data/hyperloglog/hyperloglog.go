// Package hyperloglog estimates how many distinct elements were added to a sketch. It reads and writes the strings
// in which Redis stores sketches, and computes the same estimates.
//
// A string has a header of 16 bytes: "HYLL", the encoding, three unused bytes, and a cached estimate in little-endian
// order whose highest bit marks it as stale. The 16,384 registers follow in one of two encodings. The dense encoding
// packs each register into six bits, lowest bit first. The sparse encoding is a sequence of runs:
//
//	00nnnnnn           n+1 registers are zero
//	01nnnnnn nnnnnnnn  n+1 registers are zero
//	1vvvvvnn           n+1 registers are v+1
package hyperloglog

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

const (
	indexBits = 14
	registers = 1 << indexBits
	maxRank   = 64 - indexBits + 1

	magic      = "HYLL"
	encodingAt = 4
	cacheAt    = 8
	dense      = 0
	sparse     = 1

	// HeaderBytes is the length of a header.
	HeaderBytes = 16
	// MaxBytes bounds the length of a valid string. It is reached by a two-byte run for each register.
	MaxBytes   = HeaderBytes + 2*registers
	denseBytes = HeaderBytes + 6*registers/8

	// A sketch becomes dense beyond these limits. The first is Redis's default.
	maxSparseBytes = 3000
	maxSparseRank  = 32
)

// HasHeader reports whether a string of the given length, which begins with prefix, claims to be a sketch. The other
// functions require that it does.
func HasHeader(prefix []byte, length int) bool {
	return len(prefix) >= HeaderBytes && string(prefix[:len(magic)]) == magic &&
		(prefix[encodingAt] == sparse || (prefix[encodingAt] == dense && length == denseBytes))
}

// IsDense reports whether a string has the dense encoding.
func IsDense(encoded []byte) bool { return encoded[encodingAt] == dense }

// CachedEstimate returns the estimate that Redis has left in a header, unless it is stale.
func CachedEstimate(encoded []byte) (estimate int64, valid bool) {
	estimate = int64(binary.LittleEndian.Uint64(encoded[cacheAt:]))
	return estimate, estimate >= 0
}

func writeHeader(b []byte, encoding byte) {
	copy(b, magic)
	b[encodingAt] = encoding
	binary.LittleEndian.PutUint64(b[cacheAt:], 1<<63)
}

// A Sketch is a decoded HyperLogLog. The zero value is empty.
type Sketch struct {
	ranks [registers]uint8
	dense bool // a dense string was merged
}

// Add adds an element and reports whether that changed the sketch.
func (s *Sketch) Add(element []byte) bool {
	i, rank := place(element)
	if rank <= s.ranks[i] {
		return false
	}
	s.ranks[i] = rank
	return true
}

// Merge adds the elements of an encoded sketch. It reports false if the encoding is corrupt, which leaves s invalid.
func (s *Sketch) Merge(encoded []byte) bool {
	if IsDense(encoded) {
		s.mergeDense(encoded[HeaderBytes:])
		return true
	}
	return visitSparse(encoded, func(i int, rank uint8) { s.ranks[i] = max(s.ranks[i], rank) })
}

// visitSparse visits the registers of a sparse string that are not zero. It reports false if the encoding is corrupt.
func visitSparse(encoded []byte, visit func(register int, rank uint8)) bool {
	next := 0
	for runs := encoded[HeaderBytes:]; len(runs) > 0 && next <= registers; runs = runs[1:] {
		switch run := runs[0]; {
		case run&0x80 != 0:
			end := next + int(run&3) + 1
			for ; next < min(end, registers); next++ {
				visit(next, run>>2&31+1)
			}
			next = end
		case run&0x40 == 0:
			next += int(run) + 1
		case len(runs) == 1:
			return false
		default:
			runs = runs[1:]
			next += int(run&63)<<8 + int(runs[0]) + 1
		}
	}
	return next == registers
}

func (s *Sketch) mergeDense(packed []byte) {
	s.dense = true
	for ranks := s.ranks[:]; len(ranks) >= 4 && len(packed) >= 3; ranks, packed = ranks[4:], packed[3:] {
		ranks[0] = max(ranks[0], packed[0]&63)
		ranks[1] = max(ranks[1], (packed[0]>>6|packed[1]<<2)&63)
		ranks[2] = max(ranks[2], (packed[1]>>4|packed[2]<<4)&63)
		ranks[3] = max(ranks[3], packed[2]>>2)
	}
}

// Ranks returns the values of the registers. They must not be changed.
func (s *Sketch) Ranks() []uint8 { return s.ranks[:] }

// MakeDense makes Encode use the dense encoding.
func (s *Sketch) MakeDense() { s.dense = true }

// Encode returns the sketch as a string. It is sparse if it fits that encoding and no dense string was merged.
func (s *Sketch) Encode() []byte {
	if !s.dense {
		if b, fits := s.encodeSparse(); fits {
			return b
		}
	}
	b := make([]byte, HeaderBytes, denseBytes)
	writeHeader(b, dense)
	for r := s.ranks[:]; len(r) >= 4; r = r[4:] {
		b = append(b, r[0]|r[1]<<6, r[1]>>2|r[2]<<4, r[2]>>4|r[3]<<2)
	}
	return b
}

func (s *Sketch) encodeSparse() (b []byte, fits bool) {
	b = make([]byte, HeaderBytes, 256)
	writeHeader(b, sparse)
	b, fits = appendRuns(b, s.ranks[:])
	return b, fits && len(b) <= maxSparseBytes
}

// appendRuns appends the sparse encoding of some registers. It reports false if a rank is too high for that.
func appendRuns(b []byte, ranks []uint8) (_ []byte, fits bool) {
	for rest := ranks; len(rest) > 0; {
		rank, n := rest[0], 1
		switch {
		case rank > maxSparseRank:
			return nil, false
		case rank > 0:
			for n < min(4, len(rest)) && rest[n] == rank {
				n++
			}
			b = append(b, 0x80|(rank-1)<<2|byte(n-1))
		default:
			if n = leadingZeros(rest); n > 64 {
				b = append(b, 0x40|byte((n-1)>>8))
			}
			b = append(b, byte(n-1))
		}
		rest = rest[n:]
	}
	return b, true
}

func leadingZeros(ranks []uint8) (n int) {
	for ; n+8 <= len(ranks); n += 8 {
		if word := binary.LittleEndian.Uint64(ranks[n:]); word != 0 {
			return n + bits.TrailingZeros64(word)/8
		}
	}
	for n < len(ranks) && ranks[n] == 0 {
		n++
	}
	return n
}

// A Dense adds elements to a dense string without decoding it. It copies the string before the first change.
type Dense struct {
	Encoded []byte
	copied  bool
}

// Add adds an element and reports whether that changed the sketch.
func (d *Dense) Add(element []byte) bool {
	i, rank := place(element)
	// Four registers share three bytes. The word starts a byte early, so that the last one is within the string.
	at, shift := HeaderBytes+i/4*3-1, 8+i%4*6
	word := binary.LittleEndian.Uint32(d.Encoded[at:])
	if uint32(rank) <= word>>shift&63 {
		return false
	}
	if !d.copied {
		d.Encoded, d.copied = bytes.Clone(d.Encoded), true
		writeHeader(d.Encoded, dense)
		word = binary.LittleEndian.Uint32(d.Encoded[at:])
	}
	binary.LittleEndian.PutUint32(d.Encoded[at:], word&^(63<<shift)|uint32(rank)<<shift)
	return true
}

// place returns the register of an element, and the position of the lowest set bit in the rest of its hash.
func place(element []byte) (register int, rank uint8) {
	h := murmur64A(element)
	return int(h % registers), uint8(min(bits.TrailingZeros64(h>>indexBits)+1, maxRank))
}

// murmur64A is Austin Appleby's MurmurHash64A, with the seed that Redis uses.
func murmur64A(b []byte) uint64 {
	const seed, factor, shift = 0xadc83b19, 0xc6a4a7935bd1e995, 47
	h := seed ^ uint64(len(b))*factor
	for ; len(b) >= 8; b = b[8:] {
		word := binary.LittleEndian.Uint64(b) * factor
		h = (h ^ (word^word>>shift)*factor) * factor
	}
	if len(b) > 0 {
		var tail [8]byte
		copy(tail[:], b)
		h = (h ^ binary.LittleEndian.Uint64(tail[:])) * factor
	}
	h = (h ^ h>>shift) * factor
	return h ^ h>>shift
}
