package collection

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/raft/scale"
)

// Most hashes are small records, so a hash begins in a simpler form. A listed hash is one page that holds its fields in
// the order of their insertion, without keys. A lookup compares names, and needs neither hashing nor sorting. The hash
// becomes a table when it outgrows these limits or needs more than this form offers. No result depends on the form.
const (
	maxListedBytes  = 1024
	maxListedFields = maxPageElements
)

// A listing is the page of a listed hash while it is being changed.
type listing struct {
	page  []byte
	count int
	scale scale.Percent
}

// findListed returns the range of bytes that a field takes in the page of a listed hash, and where its value begins. For
// an absent field, all three are the end of the page.
func findListed[P page | []byte](p P, field []byte) (from, valueAt, to int) {
	for from < len(p) {
		head, at := listedNumber(p, from)
		valueBytes := 0
		if head&hasValue != 0 {
			valueBytes, at = listedNumber(p, at)
		}
		valueAt = at + head>>flagBits
		if string(p[at:valueAt]) == string(field) {
			return from, valueAt, valueAt + valueBytes
		}
		from = valueAt + valueBytes
	}
	return from, from, from
}

// listedNumber reads a uvarint of a listed hash, which takes at most two bytes.
func listedNumber[P page | []byte](p P, at int) (n, end int) {
	if p[at] < 0x80 {
		return int(p[at]), at + 1
	}
	return int(p[at]&0x7f) | int(p[at+1])<<7, at + 2
}

const _ = uint(1<<14 - 1 - (maxListedBytes<<flagBits | hasValue))

// with returns the listing in which a field has a value, and overwrites l. If the field does not fit, it reports false and
// changes nothing.
func (l listing) with(field, value []byte) (_ listing, fits bool) {
	from, _, to := findListed(l.page, field)
	head := appendHead(make([]byte, 0, maxHeadBytes), 0, len(field), len(value))
	end := from + len(head) + len(field) + len(value)
	result := listing{count: l.count, scale: l.scale}
	if from == to {
		result.count++
	}
	rest := l.page[to:]
	if result.count > l.scale.Count(maxListedFields) || end+len(rest) > maxListedBytes {
		return l, false
	}
	result.page = l.page[:end+len(rest)] // its capacity is at least maxListedBytes
	if end != to {
		copy(result.page[end:], rest)
	}
	from += copy(result.page[from:], head)
	from += copy(result.page[from:], field)
	copy(result.page[from:], value)
	return result, true
}

// putListed stores pairs of a field and a value for as long as h can be listed, and returns the remaining pairs.
func (h *Hash) putListed(pairs [][]byte) (rest [][]byte) {
	if !h.listed && (h.table.Len() > 0 || h.deadlines != nil) {
		return pairs
	}
	h.mustBeChangeable()
	l := listing{append(make([]byte, 0, maxListedBytes), h.root.page...), h.root.count, h.scale}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		var fits bool
		if l, fits = l.with(pairs[0], pairs[1]); !fits {
			break
		}
	}
	if string(l.page) != string(h.root.page) {
		h.setListed(page(l.page), l.count)
	}
	return pairs
}

func (h *Hash) setListed(p page, count int) {
	h.root, h.listed = node{page: p, count: count, bytes: len(p)}, count > 0
}

func (h *Hash) getListed(field []byte) (value string, found bool) {
	from, valueAt, to := findListed(h.root.page, field)
	return string(h.root.page[valueAt:to]), from < to
}

func (h *Hash) deleteListed(field []byte) bool {
	p := h.root.page
	from, _, to := findListed(p, field)
	if from < to {
		h.mustBeChangeable()
		h.setListed(p[:from]+p[to:], h.root.count-1)
	}
	return from < to
}

// atListed returns the field that would be at position i of a table.
func (h *Hash) atListed(i int) (field, value string) {
	h.checkRange(i, i+1)
	const offsetBits = 64 - keyBits
	order := make([]uint64, 0, maxListedFields) // the key of each field, followed by its offset
	for p := h.root.page; p != ""; p = p.skip(1) {
		order = append(order, hashOf(compact.BytesOf(p.firstName()))<<offsetBits|uint64(len(h.root.page)-len(p)))
	}
	slices.Sort(order)
	for j := 1; j < len(order); j++ {
		if order[j-1]>>offsetBits == order[j]>>offsetBits { // their names decide
			return h.Indexed().table.At(i)
		}
	}
	e := h.root.page[order[i]&(1<<offsetBits-1):].first()
	return e.name, e.value
}

// Indexed returns h, or a copy of h in which positions are faster to find. The result is only for reading.
func (h *Hash) Indexed() *Hash {
	if !h.listed {
		return h
	}
	indexed := h.Clone()
	indexed.makeTable()
	return indexed
}

// makeTable turns a listed hash into a table.
func (h *Hash) makeTable() {
	if !h.listed {
		return
	}
	fields := make([]element, 0, h.root.count)
	for name, value := range h.table.Elements(0) {
		fields = append(fields, element{key: hashOf([]byte(name)), name: name, value: value})
	}
	h.rebuild(rankInOrder(fields))
	h.listed = false
}

// tableBytes returns the length that the pages have or would have as a table.
func (h *Hash) tableBytes() int {
	if h.listed {
		return keyedBytes(h.root.count, h.root.bytes)
	}
	return h.root.bytes
}
