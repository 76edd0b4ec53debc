package collection

import (
	"encoding/binary"
	"strings"
)

// An element is one item of a tree. A sorted tree is ordered by key.
type element struct {
	key         uint64
	name, value string
	rank        uint16 // the position of a field in a small hash; see hash_order.go
}

// A page is a sequence of packed elements. Each has this format:
//
//	uvarint  length of the name << 2 | hasValue | hasKey
//	uvarint  length of the value, unless it is empty
//	8 bytes  rank << keyBits | key, unless that is 0
//	name, value
//
// In a sorted set's score tree, the key is derived from the value, which is a score. Such an element has hasValue with
// a length of 0, and no key.
//
// A page is a string, so names and values are returned without a copy, and the garbage collector does not scan it. The
// format is used only in memory.
type page string

const (
	hasKey = 1 << iota
	hasValue
	flagBits = iota
)

const keyBytes, keyBits = 8, 53

// packedKey returns the key as a page holds it.
func (e element) packedKey() uint64 { return uint64(e.rank)<<keyBits | e.key }

// pack returns a page of one element.
func pack(key uint64, name, value []byte) page {
	return join(appendHead(make([]byte, 0, maxHeadBytes), key, len(name), len(value)), name, value)
}

// packScored is pack for an element whose key is the [scoreKey] of its value.
func packScored(name, score []byte) page {
	return join(appendScoredHead(make([]byte, 0, maxHeadBytes), len(name)), name, score)
}

const maxHeadBytes = 2*binary.MaxVarintLen64 + keyBytes

func join(head, name, value []byte) page { return joinBetween("", head, name, value, "") }

// joinBetween returns a page with one element, which is given in its three parts, between two runs of elements.
func joinBetween(before page, head, name, value []byte, after page) page {
	var b strings.Builder
	b.Grow(len(before) + len(head) + len(name) + len(value) + len(after))
	b.WriteString(string(before))
	b.Write(head)
	b.Write(name)
	b.Write(value)
	b.WriteString(string(after))
	return page(b.String())
}

// appendHead appends an element's header, which precedes its name.
func appendHead(b []byte, key uint64, nameBytes, valueBytes int) []byte {
	flags := len(b)
	b = binary.AppendUvarint(b, uint64(nameBytes)<<flagBits)
	if valueBytes > 0 {
		b[flags] |= hasValue
		b = binary.AppendUvarint(b, uint64(valueBytes))
	}
	if key != 0 {
		b[flags] |= hasKey
		b = binary.LittleEndian.AppendUint64(b, key)
	}
	return b
}

func appendScoredHead(b []byte, nameBytes int) []byte {
	return append(binary.AppendUvarint(b, uint64(nameBytes)<<flagBits|hasValue), 0)
}

// next decodes the first element into e and returns the rest of the page.
func (p page) next(e *element) page {
	head, at := p.uvarint(0)
	valueBytes := 0
	if head&hasValue != 0 {
		if valueBytes, at = p.uvarint(at); valueBytes == 0 {
			nameEnd := at + head>>flagBits
			e.name, e.value = string(p[at:nameEnd]), string(p[nameEnd:nameEnd+scoreBytes])
			e.key = scoreKey(Score(e.value))
			return p[nameEnd+scoreBytes:]
		}
	}
	e.key, e.rank = 0, 0
	if head&hasKey != 0 {
		packed := binary.LittleEndian.Uint64([]byte(p[at : at+keyBytes]))
		e.key, e.rank = packed&(1<<keyBits-1), uint16(packed>>keyBits)
		at += keyBytes
	}
	nameEnd := at + head>>flagBits
	e.name, e.value = string(p[at:nameEnd]), string(p[nameEnd:nameEnd+valueBytes])
	return p[nameEnd+valueBytes:]
}

func (p page) uvarint(at int) (n, end int) {
	if p[at] < 0x80 {
		return int(p[at]), at + 1
	}
	for shift := 0; ; shift += 7 {
		b := p[at]
		n, at = n|int(b&0x7f)<<shift, at+1
		if b < 0x80 {
			return n, at
		}
	}
}

func (p page) first() (e element) {
	p.next(&e)
	return e
}

// firstName is a faster [page.first] for only the name.
func (p page) firstName() string {
	head, at := p.uvarint(0)
	if head&hasValue != 0 {
		_, at = p.uvarint(at)
	}
	at += (head & hasKey) * keyBytes
	return string(p[at : at+head>>flagBits])
}

// skip returns p without its first n elements. It reads only their headers.
func (p page) skip(n int) page {
	at := 0
	for range n {
		var head, valueBytes int
		if head, at = p.uvarint(at); head&hasValue != 0 {
			if valueBytes, at = p.uvarint(at); valueBytes == 0 {
				valueBytes = scoreBytes
			}
		}
		at += head>>flagBits + valueBytes + (head&hasKey)*keyBytes
	}
	return p[at:]
}

// count returns the number of elements.
func (p page) count() (n int) {
	for ; p != ""; n++ {
		p = p.skip(1)
	}
	return n
}

// detach returns a part of p in a form that does not keep the rest of p in memory.
func (p page) detach(part page) page {
	if len(part) == len(p) {
		return part
	}
	return page(strings.Clone(string(part)))
}
