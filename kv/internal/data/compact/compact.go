// Package compact stores a byte slice in 16 bytes instead of 24. A store has one such slice for every key.
//
// It is separate from package store, which must not import unsafe. It reveals no address, so its users stay deterministic.
package compact

import (
	"math"
	"unsafe"
)

// Bytes is a byte slice with a capacity below 2 GiB. The zero value is the nil slice.
type Bytes struct {
	_                [0]func() // forbids ==, which would compare addresses
	data             *byte
	length, capacity uint32
}

// Of returns b in compact form. Both refer to the same memory.
func Of(b []byte) Bytes {
	if cap(b) > math.MaxInt32 {
		panic("compact: a slice has a capacity of 2 GiB or more")
	}
	return Bytes{data: unsafe.SliceData(b), length: uint32(len(b)), capacity: uint32(cap(b))}
}

// Slice returns the slice that was passed to [Of].
func (b Bytes) Slice() []byte { return unsafe.Slice(b.data, b.capacity)[:b.length] }

// Len returns the length of the slice.
func (b Bytes) Len() int { return int(b.length) }

// Carrying returns an empty slice that carries a string of less than 2 GiB in place of its spare capacity. Nothing must be
// appended to it.
func Carrying(s string) Bytes { return Of(unsafe.Slice(unsafe.StringData(s), len(s))[:0]) }

// Carried returns the string that was passed to [Carrying].
func (b Bytes) Carried() string { return unsafe.String(b.data, b.capacity) }

// BytesOf returns the bytes of s without a copy. They must not be changed.
func BytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// StringOf returns b as a string without a copy. The bytes must never change.
func StringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
