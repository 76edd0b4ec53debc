package rdb

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/raft/field"
)

// A listpack consists of its size in four bytes, the number of its items in two, the items, and packedEnd. Each item
// is followed by its size, so that Redis can walk backward.
const (
	listpackHeaderBytes = 6
	packedEnd           = 0xff
	unknownCount        = math.MaxUint16
)

// appendBackLength appends the size of an item, in the form used by the servers whose RDB versions we write.
//
// For the sizes 2¹⁴-1, 2²¹-1 and 2²⁸-1, those servers add a redundant leading zero. Redis 8.8 and Valkey 9.1 omit it,
// and each generation rejects the other's form. No encoding of such an item works for both.
func appendBackLength(b []byte, size int) []byte {
	width := 1
	if size > 127 {
		for width = 2; width < 5 && size >= 1<<(7*width)-1; width++ {
		}
	}
	b = append(b, byte(size>>(7*(width-1))))
	for i := width - 2; i >= 0; i-- {
		b = append(b, byte(size>>(7*i))|0x80)
	}
	return b
}

type listpackWriter struct {
	buf    []byte
	items  int
	copied func(bytes int)
}

func newListpackWriter(buf []byte, copied func(bytes int)) listpackWriter {
	return listpackWriter{buf: append(buf[:0], make([]byte, listpackHeaderBytes)...), copied: copied}
}

func (p *listpackWriter) integer(n int64) {
	start := len(p.buf)
	switch {
	case n >= 0 && n < 1<<7:
		p.buf = append(p.buf, byte(n))
	case n >= -1<<12 && n < 1<<12:
		p.buf = binary.BigEndian.AppendUint16(p.buf, 0xc000|uint16(n)&0x1fff)
	case n == int64(int32(n)):
		p.buf = binary.LittleEndian.AppendUint32(append(p.buf, 0xf3), uint32(n))
	default:
		p.buf = binary.LittleEndian.AppendUint64(append(p.buf, 0xf4), uint64(n))
	}
	p.endItem(start)
}

func (p *listpackWriter) string(s string) {
	start := len(p.buf)
	switch {
	case len(s) < 1<<6:
		p.buf = append(p.buf, 0x80|byte(len(s)))
	case len(s) < 1<<12:
		p.buf = binary.BigEndian.AppendUint16(p.buf, 0xe000|uint16(len(s)))
	default:
		p.buf = binary.LittleEndian.AppendUint32(append(p.buf, 0xf0), uint32(len(s)))
	}
	p.buf = field.AppendLong(p.buf, s, p.copied)
	p.endItem(start)
}

func (p *listpackWriter) endItem(start int) {
	p.buf = appendBackLength(p.buf, len(p.buf)-start)
	p.items++
}

func (p *listpackWriter) end() []byte {
	p.buf = append(p.buf, packedEnd)
	binary.LittleEndian.PutUint32(p.buf, uint32(len(p.buf)))
	binary.LittleEndian.PutUint16(p.buf[4:], uint16(min(p.items, unknownCount)))
	return p.buf
}

type listpack struct{ cursor }

func openListpack(b []byte) *listpack {
	p := &listpack{cursor{format: "listpack", rest: b}}
	p.check(p.unsigned(4) == uint64(len(b)), "its size is wrong")
	p.expect(p.unsigned(2), unknownCount)
	return p
}

func (p *listpack) next() (it item, ok bool) {
	before := len(p.rest)
	switch b := p.unsigned(1); {
	case b == packedEnd:
		return p.end()
	case b < 0x80:
		it = integerItem(int64(b))
	case b < 0xc0:
		it.text = p.take(b & 0x3f)
	case b < 0xe0:
		it = integerItem(int64(b<<8|p.unsigned(1)) << 51 >> 51)
	case b < 0xf0:
		it.text = p.take(b&0x0f<<8 | p.unsigned(1))
	case b == 0xf0:
		it.text = p.take(p.unsigned(4))
	case b <= 0xf3:
		it = p.signed(b - 0xf1 + 2)
	case b == 0xf4:
		it = p.signed(8)
	default:
		p.check(false, "an item has an unknown encoding")
	}
	var buffer [5]byte
	want := appendBackLength(buffer[:0], before-len(p.rest))
	if want[0] == 0 && len(p.rest) > 0 && p.rest[0] != 0 {
		want = buffer[1:len(want)] // the newer form
		want[0] &^= 0x80
	}
	p.check(bytes.Equal(p.take(uint64(len(want))), want), "the size after an item is wrong")
	p.items++
	return it, true
}
