package table

const (
	// slotBytes is the memory that the slot of a deleted record keeps.
	slotBytes = 60
	// fewSlots is the number of free slots that a table may keep in any case, so that a queue of keys that grows and
	// shrinks does not move records.
	fewSlots = 8192
	// One call of [Table.Compact] frees minCompactedPages, and as many more as have been deleted since the last call. It
	// therefore keeps up with deletions, but spreads the backlog that a snapshot leaves over many calls.
	minCompactedPages, maxCompactedPages = 2, 32
)

// Compact frees some pages if deleted records take more than an eighth of [Table.MemoryBytes], which does not count them.
// It moves the records of the last pages into free slots, so the caller must hold no pointer to a record. It does
// nothing while the table is frozen.
func (t *Table) Compact() {
	limit := min(minCompactedPages+t.deleted/pageRecords, maxCompactedPages)
	t.deleted = 0
	for pages := 0; pages < limit && t.isSparse(); pages++ {
		t.completeOrder()
		first := t.last - t.last%pageRecords
		id := t.last
		t.last = first - 1 // so that no slot of this page is allocated
		for ; id >= first; id-- {
			if r := t.at(id); t.Get([]byte(r.Key)) == r {
				t.move(id, t.allocate())
			}
		}
		t.pages[len(t.pages)-1] = nil
		t.pages = t.pages[:len(t.pages)-1]
	}
}

func (t *Table) isSparse() bool {
	if len(t.free) <= fewSlots || t.frozen != nil {
		return false
	}
	free := int(t.last) - t.Len()
	return free > fewSlots && free*slotBytes > t.bytes/8
}

// move copies a record to a free slot, and makes all indexes refer to the copy.
func (t *Table) move(from, to recordID) {
	r := t.at(to)
	*r = *t.at(from)
	if t.usage != nil {
		t.markExisting(from) // MarkPages may have passed the free slot, but not the record
		if mark := t.usage.remove(from, r); mark != 0 {
			t.usage.add(to, r, mark)
		}
	}
	if hash := Hash([]byte(r.Key)); t.byHash[hash] == from {
		t.byHash[hash] = to
	} else {
		t.collided[r.Key] = to
	}
	t.order.ReplaceOrInsert(t.item(to))
	if d := (Deadline{r.Due(), r}); d.At != 0 && t.deadlines.Has(d) { // a suspended deadline is not in the index
		t.deadlines.ReplaceOrInsert(d)
	}
}
