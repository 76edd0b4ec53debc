package field

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/internal/uncleared"
)

// longBytes is the most that is copied at once. The runtime cannot interrupt a copy, so a much longer one can
// hold up the garbage collector, and with it every goroutine.
const longBytes = 256 << 10

// AppendLong is like append, for data that may be very long. It copies in chunks, including when b has to grow. If
// copied is not nil, it is called with the length of each chunk.
func AppendLong[S string | []byte](b []byte, data S, copied func(bytes int)) []byte {
	if copied == nil && len(b)+len(data) <= longBytes {
		return append(b, data...)
	}
	b = GrowLong(b, len(data), copied)
	for len(data) > 0 {
		n := min(len(data), longBytes)
		b, data = appendStep(b, data[:n]), data[n:]
		if copied != nil {
			copied(n)
		}
	}
	return b
}

// appendStep must not be inlined, because its function prologue is where the runtime can preempt a loop of copies.
//
//go:noinline
func appendStep[S string | []byte](b []byte, data S) []byte { return append(b, data...) }

// AppendLongElement is [AppendElement] that copies as [AppendLong] does.
func AppendLongElement(b []byte, n protowire.Number, v []byte, copied func(bytes int)) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.BytesType), uint64(len(v)))
	return AppendLong(b, v, copied)
}

// GrowLong provides capacity for n more bytes, and copies as [AppendLong] does. The capacity at least doubles.
func GrowLong(b []byte, n int, copied func(bytes int)) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	const trailerBytes = 64 // so that the few bytes which usually follow do not cost another copy
	return AppendLong(MakeLong(max(2*len(b), len(b)+n+trailerBytes)), b, copied)
}

// MakeLong returns an empty buffer with capacity for n bytes, in a time that does not depend on n. It must only be
// appended to.
func MakeLong(n int) []byte {
	if n <= longBytes {
		return make([]byte, 0, n)
	}
	return uncleared.Bytes(n)
}

// longItems is the most items that are copied at once.
const longItems = 1024

// Push appends one item to a list that may become very long. When the list has to grow, it is copied in chunks. If
// moved is not nil, it is called with the chunk size after each chunk.
func Push[T any](list []T, item T, moved func(items int)) []T {
	if len(list) == cap(list) && len(list) >= longItems {
		list = appendItems(make([]T, 0, len(list)+len(list)/2), list, moved)
	}
	return append(list, item)
}

// CloneLong is [slices.Clone] for a list that may be very long. It copies in steps.
func CloneLong[T any](list []T) []T {
	if len(list) <= longItems {
		return slices.Clone(list)
	}
	return appendItems(make([]T, 0, len(list)), list, nil)
}

// appendItems appends in steps to a list that has capacity for all items.
func appendItems[T any](list, items []T, moved func(items int)) []T {
	for step := range slices.Chunk(items, longItems) {
		list = appendItemStep(list, step)
		if moved != nil {
			moved(longItems)
		}
	}
	return list
}

// appendItemStep is not inlined for the same reason as appendStep.
//
//go:noinline
func appendItemStep[T any](list, items []T) []T { return append(list, items...) }
