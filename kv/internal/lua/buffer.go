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
	m    *Machine
	text strings.Builder
	// room is the capacity that was asked for. The actual capacity depends on the release of Go.
	room int
}

func (b *buffer) add(s string) {
	b.grow(len(s))
	b.m.write(&b.text, s)
}

// addBytes appends a few bytes.
func (b *buffer) addBytes(s []byte) {
	b.grow(len(s))
	b.text.Write(s)
}

func (b *buffer) addByte(c byte) {
	b.grow(1)
	b.text.WriteByte(c)
}

// grow charges for n more bytes and makes room for them.
func (b *buffer) grow(n int) {
	b.m.allocate(n)
	if old := b.text.String(); len(old)+n > b.room {
		b.room = max(2*len(old)+n, 16)
		b.text.Reset()
		b.text.Grow(b.room)
		b.m.write(&b.text, old)
	}
}

func (b *buffer) value() value { return b.m.builtString(b.text.String()) }
