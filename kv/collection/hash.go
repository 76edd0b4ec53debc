package collection

import (
	"iter"

	"github.com/cespare/xxhash/v2"
)

// A Hash maps fields to values. Its positions and cursors follow the hashes of the fields. A small hash also remembers
// an order of insertion, which [Hash.Elements] follows.
type Hash struct {
	table
	deadlines *deadlines // nil unless a field expires
	listed    bool       // see hash_listed.go; such a hash has no deadlines
}

// Type returns [HashType].
func (*Hash) Type() Type { return HashType }

// Clone returns a copy that may be changed.
func (h *Hash) Clone() *Hash {
	return &Hash{table{h.clone()}, h.deadlines.derive((*tree).clone), h.listed}
}

// Len returns the number of fields.
func (h *Hash) Len() int { return h.table.Len() - h.Expired() }

// Bytes implements [Collection].
func (h *Hash) Bytes() int {
	if d := h.deadlines; d != nil {
		return h.table.Bytes() + d.byName.Bytes() + d.byTime.Bytes()
	}
	return estimateBytes(h.root.count, h.tableBytes())
}

// At returns the field at position i. See [Hash.Indexed] for many calls.
func (h *Hash) At(i int) (field, value string) {
	if h.listed {
		return h.atListed(i)
	}
	return h.table.At(i)
}

// Backward yields the fields from a position down to the first, none if that is -1.
func (h *Hash) Backward(from int) iter.Seq2[string, string] { return h.Indexed().table.Backward(from) }

// RemoveRange removes the fields at a range of positions.
func (h *Hash) RemoveRange(from, to int) {
	h.makeTable()
	h.table.RemoveRange(from, to)
}

// Freeze implements [Collection].
func (h *Hash) Freeze() {
	h.table.Freeze()
	if h.deadlines != nil {
		h.deadlines.byName.Freeze()
		h.deadlines.byTime.Freeze()
	}
}

// Get returns the value of a field.
func (h *Hash) Get(field []byte) (value string, found bool) {
	if h.deadlines.hides(field) {
		return "", false
	}
	return h.get(field)
}

// Find is like Get, for a caller that may continue with [Hash.PutFound]. The argument l must be zero.
func (h *Hash) Find(field []byte, l *Lookup) {
	if h.listed || h.deadlines != nil {
		l.Value, l.Found = h.Get(field)
		return
	}
	h.lookUp(field, l)
}

// get also returns a field that a view hides.
func (h *Hash) get(field []byte) (value string, found bool) {
	if h.listed {
		return h.getListed(field)
	}
	return h.table.get(field)
}

func (h *Hash) holds(field []byte) bool {
	_, found := h.get(field)
	return found
}

// Has reports whether there is such a field.
func (h *Hash) Has(field []byte) bool { return !h.deadlines.hides(field) && h.holds(field) }

// Set gives a field a value without a deadline, and reports whether the field is new.
func (h *Hash) Set(field, value []byte) (added bool) {
	return h.Put(field, value, PutOptions{})
}

// Update is like Set, but an existing field keeps its deadline.
func (h *Hash) Update(field, value []byte) (added bool) {
	return h.Put(field, value, PutOptions{KeepDeadline: true})
}

// PutOptions modify [Hash.Put].
type PutOptions struct {
	KeepDeadline bool // an existing field keeps its deadline
	// InOrder makes a new field the last of a small hash.
	InOrder bool
}

// Put gives a field a value, and reports whether the field is new.
func (h *Hash) Put(field, value []byte, o PutOptions) (added bool) {
	return h.PutAll([][]byte{field, value}, o) > 0
}

// PutFound is [Hash.Put] for the field that [Hash.Find] has searched for.
func (h *Hash) PutFound(l *Lookup, field, value []byte, o PutOptions) {
	if !l.hasPlace || !l.Found {
		h.Put(field, value, o)
	} else if l.Value != string(value) {
		h.putAt(&l.at, element{key: l.key, rank: l.at.rank}.packedKey(), field, value)
	}
}

// PutAll is [Hash.Put] for pairs of a field and a value, and counts the new fields. It copies a small hash only once.
func (h *Hash) PutAll(pairs [][]byte, o PutOptions) (added int) {
	if o.InOrder {
		before := h.root.count
		pairs = h.putListed(pairs)
		added = h.root.count - before
	}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		h.makeTable()
		if h.putInTable(pairs[0], pairs[1], o) {
			added++
		}
	}
	return added
}

func (h *Hash) putInTable(field, value []byte, o PutOptions) (added bool) {
	if h.deadlines.hides(field) {
		h.table.Delete(field)
		h.removeDeadline(field)
	}
	added = h.putRanked(field, value, o.InOrder)
	if !added && !o.KeepDeadline {
		h.removeDeadline(field)
	}
	return added
}

// Delete removes a field and reports whether there was one.
func (h *Hash) Delete(field []byte) bool {
	if h.listed {
		return h.deleteListed(field)
	}
	if h.deadlines.hides(field) || !h.table.Delete(field) {
		return false
	}
	h.removeDeadline(field)
	return true
}

// Scan is like the Scan of a [Set]. Expired fields count towards count, but are not visited.
func (h *Hash) Scan(cursor uint64, count int, visit func(field, value string)) (next uint64) {
	if cursor == 0 && h.table.Len() <= min(count, MaxOrderedFields) {
		for field, value := range h.Elements(0) {
			if h.Expired() == 0 || !h.deadlines.hides([]byte(field)) {
				visit(field, value)
			}
		}
		return 0
	}
	if h.Expired() == 0 {
		return h.Indexed().table.Scan(cursor, count, visit)
	}
	return h.table.Scan(cursor, min(count, maxHiddenScan), func(field, value string) {
		if !h.deadlines.hides([]byte(field)) {
			visit(field, value)
		}
	})
}

// maxHiddenScan limits how many expired fields one scan skips, because the caller cannot see or charge for that work.
const maxHiddenScan = 1024

// Load implements [Collection].
func (h *Hash) Load(field, value []byte) bool {
	h.makeTable()
	if h.lastRank() == 0 && h.load(field, value) {
		return true
	}
	return h.table.Len() < MaxOrderedFields && !h.table.Has(field) && h.putRanked(field, value, true)
}

// A Set holds distinct members, in the order of their hashes.
type Set struct{ table }

// Type returns [SetType].
func (*Set) Type() Type { return SetType }

// Clone returns a copy that may be changed.
func (s *Set) Clone() *Set { return &Set{table{s.clone()}} }

// Add adds a member and reports whether it is new.
func (s *Set) Add(member []byte) (added bool) {
	_, found := s.put(hashOf(member), member, nil)
	return !found
}

// Load implements [Collection].
func (s *Set) Load(member, value []byte) bool { return len(value) == 0 && s.load(member, nil) }

// A table is a sorted tree whose keys are the hashes of the element names. A hash identifies a position that is stable
// under changes, so it can serve as a scan cursor on every replica.
type table struct{ tree }

// hashOf is part of the format of snapshots. It has 53 bits because some clients keep a
// cursor in a float64.
func hashOf(name []byte) uint64 { return xxhash.Sum64(name) >> (64 - keyBits) }

func (t *table) get(name []byte) (value string, found bool) {
	_, value, found = t.find(hashOf(name), name)
	return value, found
}

func (t *table) load(name, value []byte) bool {
	key := hashOf(name)
	return t.putLast(key, name, pack(key, name, value))
}

// Has reports whether there is an element of that name.
func (t *table) Has(name []byte) bool {
	_, found := t.get(name)
	return found
}

// Delete removes the element of that name and reports whether there was one.
func (t *table) Delete(name []byte) bool {
	_, found := t.remove(hashOf(name), name)
	return found
}

// Scan visits count elements from a cursor on, plus any further elements with the same hash as the last one. It returns
// the next cursor. A full scan, from 0 until 0 is returned, visits no name twice, and visits every name that was
// present throughout.
func (t *table) Scan(cursor uint64, count int, visit func(name, value string)) (next uint64) {
	from, _, _ := t.find(cursor, nil)
	t.root.ascend(from, func(e element) bool {
		if count <= 0 && e.key != cursor {
			next = e.key
			return false
		}
		visit(e.name, e.value)
		cursor, count = e.key, count-1
		return true
	})
	return next
}
