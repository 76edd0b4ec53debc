package table

import (
	"cmp"
	"slices"
)

// Inserting a key into the ordered index of a large table misses the processor's cache at every level of the tree. A bulk
// load therefore collects its new keys, and inserts them in their order. Anything that uses the index completes it first.

// maxUnordered is how many keys are inserted at once, which takes about ten milliseconds.
const maxUnordered = 8192

// A newKey is a record that has yet to enter the ordered index.
type newKey struct {
	orderItem
	extensible bool // its prefix may become a stem
}

// InsertInBulk is [Table.Insert] for a bulk load.
func (t *Table) InsertInBulk(key []byte) *Record {
	id, r := t.create(key)
	t.index(id, Hash(key))
	t.unordered = append(t.unordered, t.newKey(id))
	if len(t.unordered) > min(t.order.Len()/4, maxUnordered) {
		t.completeOrder()
	}
	return r
}

// completeOrder adds the keys of a bulk load to the ordered index.
func (t *Table) completeOrder() {
	if len(t.unordered) == 0 {
		return
	}
	// This order is approximate, and affects only speed.
	slices.SortFunc(t.unordered, func(a, b newKey) int { return cmp.Compare(t.stems.align(a.prefix(), b.prefix())) })
	for _, k := range t.unordered {
		if k.extensible && t.stems.numbers[k.prefix()] != 0 { // it has become a stem meanwhile
			k = t.newKey(k.id)
		}
		t.addToOrder(k)
	}
	t.unordered = nil
}
