package collection

import (
	"iter"
	"slices"
)

// Redis returns the fields of a small hash in the order of their insertion, and programs rely on that. Here each such
// field has a rank, in the bits of its key that the hash of its name leaves free, so the order takes no memory. Fields
// of rank zero come first, in the order of the tree. Only the order is replicated state: a snapshot lists the fields in
// that order, and replicas may differ in their ranks.

// MaxOrderedFields is the size up to which a hash remembers the order of its fields. A larger hash has no ranks.
const MaxOrderedFields = 512

const maxRank = 1<<(64-keyBits) - 1

// Elements implements [Collection].
func (h *Hash) Elements(from int) iter.Seq2[string, string] {
	return func(yield func(field, value string) bool) { h.each(from, yield) }
}

// each is Elements. It reports whether yield has always returned true.
func (h *Hash) each(from int, yield func(field, value string) bool) bool {
	h.checkRange(from, h.table.Len())
	if h.listed || h.table.Len() > MaxOrderedFields {
		return h.root.ascend(from, func(e element) bool { return yield(e.name, e.value) })
	}
	return h.eachInOrder(func(e element) bool {
		from--
		return from >= 0 || yield(e.name, e.value)
	})
}

// eachInOrder visits the fields of a small hash that is not listed. Ranks are distinct and small, so it needs no sorting.
func (h *Hash) eachInOrder(yield func(element) bool) bool {
	var byRank [maxRank + 1]uint16 // one more than the index in ranked
	ranked, last := make([]page, 0, MaxOrderedFields), uint16(0)
	var e element
	for i := 0; i < h.root.count; {
		for p := h.pageFrom(i); p != ""; i++ {
			rest := p.next(&e)
			if e.rank > 0 {
				ranked = append(ranked, p)
				byRank[e.rank], last = uint16(len(ranked)), max(last, e.rank)
			} else if !yield(e) {
				return false
			}
			p = rest
		}
	}
	for _, number := range byRank[:last+1] {
		if number > 0 && !yield(ranked[number-1].first()) {
			return false
		}
	}
	return true
}

// appendInOrder appends the fields of a small hash to an empty list.
func (h *Hash) appendInOrder(list []element) []element {
	list = slices.Grow(list, h.table.Len())
	h.eachInOrder(func(e element) bool {
		list = append(list, e)
		return true
	})
	return list
}

func (h *Hash) lastRank() (last uint16) {
	if h.table.Len() <= MaxOrderedFields {
		h.root.ascend(0, func(e element) bool {
			last = max(last, e.rank)
			return true
		})
	}
	return last
}

// putRanked adds a field, or replaces its value and keeps its rank. It reports whether the field is new.
func (h *Hash) putRanked(field, value []byte, inOrder bool) (added bool) {
	e := element{key: hashOf(field)}
	var at place
	h.seek(e.key, field, &at)
	switch n := h.table.Len(); {
	case at.found && at.value == string(value):
		return false
	case at.found || n > MaxOrderedFields:
		e.rank = at.rank
		h.putAt(&at, e.packedKey(), field, value)
		return !at.found
	case n == MaxOrderedFields:
		h.ForgetOrder()
	case inOrder:
		e.rank = h.nextRank()
	// The position of an unranked field among ranked ones would depend on the ranks, which differ between replicas.
	default:
		h.ForgetOrder()
	}
	h.splice(at.position, at.position, pack(e.packedKey(), field, value)) // the tree may have been rebuilt
	return true
}

// nextRank returns a rank above all others. If the ranks are used up, it first renumbers the fields to close the gaps
// that deletions have left.
func (h *Hash) nextRank() uint16 {
	if last := h.lastRank(); last < maxRank {
		return last + 1
	}
	h.rebuild(rankInOrder(h.appendInOrder(nil)))
	return uint16(h.table.Len() + 1)
}

// ForgetOrder puts the fields into the order of their hashes.
func (h *Hash) ForgetOrder() {
	h.makeTable()
	if h.lastRank() == 0 {
		return
	}
	fields := h.appendInOrder(nil)
	for i := range fields {
		fields[i].rank = 0
	}
	h.rebuild(fields)
}

func (h *Hash) rebuild(fields []element) {
	h.mustBeChangeable()
	h.tree = Pacer(nil).buildSorted(builder{}, fields)
}

func rankInOrder(fields []element) []element {
	for i := range fields {
		fields[i].rank = uint16(i + 1)
	}
	return fields
}
