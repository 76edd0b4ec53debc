// Package uncleared allocates buffers without zeroing them.
//
// Zeroing hundreds of MiB touches every page at once, which can take longer than an election timeout. An uncleared
// buffer spreads that cost over the writes that fill it.
package uncleared

import (
	"strings"
	"unsafe"
)

// Bytes returns an empty slice with a capacity of at least n. It must only be appended to, because the memory beyond
// its length has arbitrary contents.
func Bytes(n int) []byte {
	var b strings.Builder // the standard library's only way to allocate memory without zeroing it
	b.Grow(max(n, 1))
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), b.Cap())[:0]
}
