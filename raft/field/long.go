package field

import "google.golang.org/protobuf/encoding/protowire"

// longBytes is the most that is copied at once. The runtime cannot interrupt a copy, so a much longer one can
// hold up the garbage collector, and with it every goroutine.
const longBytes = 256 << 10

// AppendLong is append for data that may be very long. It copies in steps, also when b has to grow, and calls
// copied with the length of each step unless that is nil.
func AppendLong[S string | []byte](b []byte, data S, copied func(bytes int)) []byte {
	if copied == nil && len(b)+len(data) <= longBytes {
		return append(b, data...)
	}
	b = GrowLong(b, len(data), copied)
	for len(data) > 0 {
		n := min(len(data), longBytes)
		if b, data = append(b, data[:n]...), data[n:]; copied != nil {
			copied(n)
		}
	}
	return b
}

// AppendLongElement is [AppendElement] that copies as [AppendLong] does.
func AppendLongElement(b []byte, n protowire.Number, v []byte, copied func(bytes int)) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.BytesType), uint64(len(v)))
	return AppendLong(b, v, copied)
}

// GrowLong makes room for n more bytes, and copies as [AppendLong] does. The capacity at least doubles.
func GrowLong(b []byte, n int, copied func(bytes int)) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	const trailerBytes = 64 // so that the few bytes which usually follow do not cost another copy
	return AppendLong(make([]byte, 0, max(2*len(b), len(b)+n+trailerBytes)), b, copied)
}
