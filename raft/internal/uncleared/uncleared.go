// Package uncleared allocates buffers without clearing them.
//
// To clear hundreds of MiB touches every page at once, which can take longer than an election timeout. An uncleared
// buffer costs that time step by step, as it is filled.
package uncleared

import (
	"strings"
	"unsafe"
)

// Bytes returns an empty slice with a capacity of at least n. It must only be appended to: what lies behind its
// length is arbitrary.
func Bytes(n int) []byte {
	var b strings.Builder // the only way to such memory in the standard library
	b.Grow(max(n, 1))
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), b.Cap())[:0]
}
