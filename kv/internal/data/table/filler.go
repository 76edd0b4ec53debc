package table

import "maps"

// A Filler adds ascending keys to a new table. It indexes them in batches, so that each index stays in the
// processor's cache while it is written. The table cannot be searched before [Filler.Flush].
type Filler struct {
	table   *Table
	hashes  []uint32    // the hashes of the table's last records, which are not indexed yet
	items   []orderItem // the order items of the same records
	last    prefix      // the prefix of the last key
	repeats int         // how many keys in a row have had that prefix
}

// Filler returns the filler of an empty table.
func (t *Table) Filler() Filler { return Filler{table: t} }

// Len returns how many records have been added.
func (f *Filler) Len() int { return int(f.table.last) }

// Reserve sizes the hash index for a total number of keys.
func (f *Filler) Reserve(keys int) {
	byHash := make(map[uint32]recordID, keys)
	maps.Copy(byHash, f.table.byHash)
	f.table.byHash = byHash
}

// fillBatch is how many records a [Filler] indexes at once, which takes a few milliseconds.
const fillBatch = 1 << 15

// Add returns an empty record for a key above all others.
func (f *Filler) Add(key []byte) *Record {
	if len(f.hashes) == fillBatch {
		f.Flush()
	}
	id, r := f.table.create(key)
	f.hashes = append(f.hashes, Hash(key))
	f.items = append(f.items, newOrderItem(id, f.nextPrefix(r.Key)))
	return r
}

// nextPrefix returns the prefix of the key that is being added, and makes it a stem if many keys have had it.
func (f *Filler) nextPrefix(key string) prefix {
	p, extensible := f.table.stems.prefixOf(key)
	if p != f.last {
		f.last, f.repeats = p, 0
	}
	f.repeats++
	if extensible && f.repeats >= keysPerStem {
		f.table.stems.add(p, int(f.table.last))
	}
	return p
}

// Flush adds the remaining records to the indexes.
func (f *Filler) Flush() {
	t := f.table
	for i, hash := range f.hashes {
		t.index(f.items[i].id, hash)
	}
	t.ascending = true
	// Ascending items leave the tree's nodes half full. Every second item therefore waits, and then fills a gap.
	for first := range 2 {
		for i := first; i < len(f.items); i += 2 {
			t.order.ReplaceOrInsert(f.items[i])
		}
	}
	t.ascending = false
	f.hashes, f.items = f.hashes[:0], f.items[:0]
}

// Shrunk returns a copy of the table without the space of deleted records, because the hash index never releases memory.
// It returns t itself unless most of its space is unused. The table must not be frozen.
func (t *Table) Shrunk() *Table {
	if int(t.peak) < 4*max(t.Len(), fewRecords) {
		return t
	}
	small := New(t.tracked.keys)
	fill := small.Filler()
	t.Ascend("", func(old *Record) bool {
		r := fill.Add([]byte(old.Key))
		r.Version = old.Version
		small.Update(r, old.Value, old.Expires)
		return true
	})
	fill.Flush()
	return small
}
