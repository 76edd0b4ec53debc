package lua

import "strings"

// pieceBytes is how much is copied at once. Copying megabytes into fresh memory takes long enough to delay
// heartbeats, so the host must be able to suspend it.
const pieceBytes = 32 << 10

// write appends to a builder that already has enough capacity, in pieces between which the host may suspend the script.
func (m *Machine) write(to *strings.Builder, s string) {
	for ; len(s) > pieceBytes; s = s[pieceBytes:] {
		to.WriteString(s[:pieceBytes])
		m.scanned(pieceBytes)
	}
	to.WriteString(s)
}

// appendString is like write, for bytes.
func (m *Machine) appendString(to []byte, s string) []byte {
	if len(s) > cap(to)-len(to) {
		to = append(make([]byte, 0, 2*len(to)+len(s)+64), to...)
	}
	for ; len(s) > pieceBytes; s = s[pieceBytes:] {
		to = append(to, s[:pieceBytes]...)
		m.scanned(pieceBytes)
	}
	return append(to, s...)
}

// enlarged returns a copy of a slice with a greater capacity.
func enlarged[T any](m *Machine, s []T, capacity int) []T {
	const piece = pieceBytes / valueBytes
	to := make([]T, 0, capacity)
	for ; len(s) > piece; s = s[piece:] {
		to = append(to, s[:piece]...)
		m.scanned(pieceBytes)
	}
	return append(to, s...)
}

// A buffer builds a string and charges for it as it grows.
type buffer struct {
	m      *Machine
	length int
	// capacity is what was asked for. The real capacity depends on the release of Go.
	capacity int
	// The bytes are in short while that is long enough, and then in long.
	short [shortStringBytes]byte
	long  strings.Builder
}

func (b *buffer) isShort() bool { return b.capacity <= len(b.short) }

func (b *buffer) add(s string) {
	if s == "" && b.m.memory <= b.m.threshold {
		b.m.step(1) // all that grow would do
		return
	}
	b.grow(len(s))
	if !b.isShort() {
		b.m.write(&b.long, s)
	} else {
		copy(b.short[b.length:], s)
	}
	b.length += len(s)
}

// addBytes appends a few bytes.
func (b *buffer) addBytes(s []byte) {
	b.grow(len(s))
	if b.isShort() {
		copy(b.short[b.length:], s)
	} else {
		b.long.Write(s)
	}
	b.length += len(s)
}

func (b *buffer) addByte(c byte) {
	b.grow(1)
	b.put(c)
}

// put appends a byte for which [buffer.grow] has reserved space.
func (b *buffer) put(c byte) {
	if b.isShort() {
		b.short[b.length] = c
	} else {
		b.long.WriteByte(c)
	}
	b.length++
}

// grow charges for n more bytes and reserves space for them.
func (b *buffer) grow(n int) {
	b.m.allocate(n)
	if b.length+n > b.capacity {
		b.enlarge(max(2*b.length+n, 16))
	}
}

func (b *buffer) enlarge(capacity int) {
	switch {
	case !b.isShort():
		old := b.long.String()
		b.long.Reset()
		b.long.Grow(capacity)
		b.m.write(&b.long, old)
	case capacity > len(b.short):
		b.long.Grow(capacity)
		b.long.Write(b.short[:b.length])
	}
	b.capacity = capacity
}

// String returns the bytes that have been added.
func (b *buffer) String() string {
	if b.isShort() {
		return b.m.stringOf(b.short[:b.length])
	}
	return b.long.String()
}

func (b *buffer) value() value { return b.m.builtString(b.String()) }
