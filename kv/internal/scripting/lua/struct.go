package lua

import (
	"math"
	"strings"
)

func structLibrary() []member {
	return []member{{"pack", structPack}, {"size", structSize}, {"unpack", structUnpack}}
}

// A layout reads the format of the struct library. Sizes and the default byte order are those of x86-64.
type layout struct {
	c         call
	format    string
	bigEndian bool
	alignment int

	// The current field.
	kind byte
	size int
}

const maxIntegerBytes = 32

func newLayout(c call) layout {
	format := c.stringArg(1)
	c.scanned(len(format))
	return layout{c: c, format: beforeZero(format), alignment: 1}
}

// next advances to the next field, and reports whether there is one.
func (l *layout) next() bool {
	for l.format != "" {
		l.c.step(3)
		l.kind, l.format = l.format[0], l.format[1:]
		switch l.kind {
		case 'b', 'B', 'x':
			l.size = 1
		case 'h', 'H':
			l.size = 2
		case 'f':
			l.size = 4
		case 'l', 'L', 'T', 'd':
			l.size = 8
		case 's':
			l.size = 0
		case 'c':
			l.size = l.number(1)
		case 'i', 'I':
			if l.size = l.number(4); l.size > maxIntegerBytes {
				l.c.fail("integral size %d is larger than limit of %d", l.size, maxIntegerBytes)
			}
		default:
			l.control()
			continue
		}
		return true
	}
	return false
}

func (l *layout) control() {
	switch l.kind {
	case ' ':
	case '<', '>':
		l.bigEndian = l.kind == '>'
	case '!':
		if l.alignment = l.number(8); l.alignment == 0 || l.alignment&(l.alignment-1) != 0 {
			l.c.fail("alignment %d is not a power of 2", l.alignment)
		}
	default:
		l.c.failArg(1, "invalid format option '%s'", []byte{l.kind})
	}
}

func (l *layout) number(otherwise int) int {
	if !isDigit(byteAt(l.format, 0)) {
		return otherwise
	}
	var n int64
	for ; isDigit(byteAt(l.format, 0)); l.format = l.format[1:] {
		l.c.step(1)
		if n = 10*n + int64(digitValue(l.format[0])); n > math.MaxInt32 {
			l.c.fail("integral size overflow")
		}
	}
	return int(n)
}

// padding returns the number of bytes between a position and the current field.
func (l *layout) padding(position int64) int {
	if l.size == 0 || l.kind == 'c' {
		return 0
	}
	size := int64(min(l.size, l.alignment))
	return int((size - position&(size-1)) & (size - 1))
}

// shift returns the position of a byte of the current field within its number, in bits.
func (l *layout) shift(i int) int {
	if l.bigEndian {
		i = l.size - 1 - i
	}
	return 8 * i
}

func structPack(c call) {
	l, out := newLayout(c), buffer{m: c.Machine}
	for arg := 2; l.next(); arg++ {
		for range l.padding(int64(out.length)) {
			out.addByte(0)
		}
		var word uint64
		switch l.kind {
		case 'x':
			arg--
		case 'f':
			word = uint64(floatBits(c.numberArg(arg)))
		case 'd':
			word = doubleBits(c.numberArg(arg))
		case 'c', 's':
			s := c.stringArg(arg)
			if len(s) < l.size {
				c.failArg(arg+1, "string too short")
			}
			if l.size > 0 {
				s = s[:l.size]
			}
			out.add(s)
			if l.kind == 's' {
				out.addByte(0)
			}
			continue
		default:
			word = toUint64(c.numberArg(arg))
		}
		for i := range l.size {
			out.addByte(byte(word >> l.shift(i)))
		}
	}
	c.push(out.value())
}

func structUnpack(c call) {
	l, data := newLayout(c), c.stringArg(2)
	at := optional(c, 3, call.longArg, 1) - 1
	if at == -1 {
		c.failArg(3, "offset must be 1 or greater")
	}
	take := func(size int64) string {
		if at < 0 || size < 0 || size > int64(len(data))-at {
			c.failArg(2, "data string too short")
		}
		at += size
		return data[at-size : at]
	}
	for l.next() {
		at += int64(l.padding(at))
		field := take(int64(l.size))
		switch {
		case c.results() >= maxLibResults:
			c.fail("stack overflow (too many results)")
		case l.kind == 'x':
		case l.kind == 's':
			length := strings.IndexByte(data[at:], 0)
			if length < 0 {
				c.scanned(len(data))
				c.fail("unfinished string in data")
			}
			c.scanned(length)
			c.push(c.substring(take(int64(length) + 1)[:length]))
		case l.kind == 'c' && l.size == 0: // the previous value is the length
			length, ok := c.toNumber(c.stack[c.top-1])
			if !ok || c.results() == 0 {
				c.fail("format 'c0' needs a previous size")
			}
			c.stack[c.top-1] = c.substring(take(int64(toUint64(length))))
		case l.kind == 'c':
			c.push(c.substring(field))
		default:
			c.push(number(l.decode(field)))
		}
	}
	c.push(number(float64(at + 1)))
}

func (l *layout) decode(field string) float64 {
	var word uint64
	for i := range len(field) {
		word |= uint64(field[i]) << l.shift(i)
	}
	unused := max(64-8*l.size, 0)
	switch {
	case l.kind == 'f':
		return float64(math.Float32frombits(uint32(word)))
	case l.kind == 'd':
		return math.Float64frombits(word)
	case isLower(l.kind):
		return float64(int64(word) << unused >> unused)
	}
	return float64(word)
}

func structSize(c call) {
	var size int64
	for l := newLayout(c); l.next(); size += int64(l.padding(size)) + int64(l.size) {
		switch {
		case l.kind == 's':
			c.failArg(1, "option 's' has no fixed size")
		case l.kind == 'c' && l.size == 0:
			c.failArg(1, "option 'c0' has no fixed size")
		}
	}
	c.push(number(float64(size)))
}
