package rdb

import "strconv"

// Redis stores a small collection as one string in a packed format: a listpack, a ziplist, a zipmap or an intset.

// A sequence yields the items of a packed string, and fails if the string is malformed.
type sequence interface {
	next() (it item, ok bool)
}

// An item is a string or an integer that stands for its decimal form.
type item struct {
	text      []byte
	number    int64
	isInteger bool
}

func integerItem(n int64) item { return item{number: n, isInteger: true} }

// digits is a buffer for an integer in decimal.
type digits [20]byte

// bytes returns the item as a string, for which it may use buffer.
func (it item) bytes(buffer *digits) []byte {
	if it.isInteger {
		return strconv.AppendInt(buffer[:0], it.number, 10)
	}
	return it.text
}

// mustNext returns the next item, and fails if there is none.
func mustNext(s sequence) item {
	it, ok := s.next()
	if !ok {
		fail("a packed value ends in the middle of an element")
	}
	return it
}

// nextInteger returns the next item, and fails unless it is an integer.
func nextInteger(s sequence) int64 {
	it := mustNext(s)
	if !it.isInteger {
		fail("a packed value has a string where an integer belongs")
	}
	return it.number
}

// A cursor is the read position and item count, which all packed formats share.
type cursor struct {
	format   string
	rest     []byte
	items    int
	expected int // items according to the header, or -1
}

func (c *cursor) check(ok bool, problem string) {
	if !ok {
		fail("malformed %s: %s", c.format, problem)
	}
}

func (c *cursor) take(n uint64) (b []byte) {
	c.check(n <= uint64(len(c.rest)), "it ends too early")
	b, c.rest = c.rest[:n], c.rest[n:]
	return b
}

func (c *cursor) unsigned(width uint64) uint64 { return littleEndian(c.take(width)) }

func (c *cursor) signed(width uint64) item { return integerItem(signExtend(c.take(width))) }

func littleEndian(b []byte) (n uint64) {
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	return n
}

func signExtend(b []byte) int64 {
	unused := 64 - 8*len(b)
	return int64(littleEndian(b)) << unused >> unused
}

func bigEndian(b []byte) (n uint64) {
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n
}

// expect records the item count from a header, unless the header holds the marker for an unknown count.
func (c *cursor) expect(count, unknown uint64) {
	c.expected = int(count)
	if count == unknown {
		c.expected = -1
	}
}

// end is what next returns after the last item.
func (c *cursor) end() (item, bool) {
	c.check(len(c.rest) == 0, "bytes follow its end")
	c.check(c.expected < 0 || c.items == c.expected, "the number of its items is wrong")
	return item{}, false
}

// A ziplist is the predecessor of the listpack. Each item begins with the size of the item before it.
type ziplist struct {
	cursor
	size, tail uint64 // according to the header; tail is the offset of the last item
	previous   uint64 // the size of the item that was read last
}

func openZiplist(b []byte) *ziplist {
	z := &ziplist{cursor: cursor{format: "ziplist", rest: b}}
	z.size, z.tail = z.unsigned(4), z.unsigned(4)
	z.check(z.size == uint64(len(b)) && z.tail < z.size, "its size is wrong")
	z.expect(z.unsigned(2), unknownCount)
	return z
}

// longLength announces a length of four bytes in a ziplist or zipmap.
const longLength = 0xfe

func (z *ziplist) next() (it item, ok bool) {
	before := len(z.rest)
	previous := z.unsigned(1)
	switch previous {
	case packedEnd:
		z.check(z.items == 0 || z.tail == z.size-1-z.previous, "the offset of its last item is wrong")
		return z.end()
	case longLength:
		previous = z.unsigned(4)
	}
	z.check(previous == z.previous, "the size before an item is wrong")
	switch b := z.unsigned(1); {
	case b < 0x40:
		it.text = z.take(b)
	case b < 0x80:
		it.text = z.take(b&0x3f<<8 | z.unsigned(1))
	case b < 0xc0:
		it.text = z.take(bigEndian(z.take(4)))
	case b == 0xfe:
		it = z.signed(1)
	case b == 0xc0:
		it = z.signed(2)
	case b == 0xf0:
		it = z.signed(3)
	case b == 0xd0:
		it = z.signed(4)
	case b == 0xe0:
		it = z.signed(8)
	case b >= 0xf1 && b <= 0xfd:
		it = integerItem(int64(b - 0xf1))
	default:
		z.check(false, "an item has an unknown encoding")
	}
	z.previous = uint64(before - len(z.rest))
	z.items++
	return it, true
}

// A zipmap holds the fields and values of a small hash in Redis before 2.6.
type zipmap struct{ cursor }

func openZipmap(b []byte) *zipmap {
	z := &zipmap{cursor{format: "zipmap", rest: b, expected: -1}}
	if pairs := z.unsigned(1); pairs < longLength {
		z.expected = 2 * int(pairs)
	}
	return z
}

func (z *zipmap) next() (it item, ok bool) {
	size, padding := z.unsigned(1), uint64(0)
	switch size {
	case packedEnd:
		return z.end()
	case longLength:
		size = z.unsigned(4)
	}
	if z.items++; z.items%2 == 0 {
		padding = z.unsigned(1)
	}
	it.text = z.take(size)
	z.take(padding)
	return it, true
}

// An intset holds integers of one width in ascending order.
type intset struct {
	cursor
	width uint64
	last  int64
}

func openIntset(b []byte) *intset {
	s := &intset{cursor: cursor{format: "intset", rest: b}}
	s.width = s.unsigned(4)
	s.check(s.width == 2 || s.width == 4 || s.width == 8, "its integers have an unknown width")
	count := s.unsigned(4)
	s.check(count > 0 && count*s.width == uint64(len(s.rest)), "its size is wrong")
	return s
}

func (s *intset) next() (it item, ok bool) {
	if len(s.rest) == 0 {
		return item{}, false
	}
	it = s.signed(s.width)
	s.check(s.items == 0 || it.number > s.last, "its integers are out of order")
	s.items, s.last = s.items+1, it.number
	return it, true
}
