package table

import "github.com/google/btree"

// A Snapshot reads the records of a table as they were when [Table.Freeze] was called.
type Snapshot struct {
	table   *Table
	version uint64 // no record had a higher version at that moment
	next    string // all records before this key have been read
	passed  bool   // all records have been read
	// kept holds the original content of the records that were changed before they were read.
	kept      map[*Record]Record
	preserved Preserved
	// held has the deleted records that the frozen index still refers to.
	held *btree.BTreeG[orderItem]
}

// Freeze begins a snapshot in constant time. No record may have a higher version than the given one, and every later
// change must give its record a higher version. A table has at most one snapshot, which lasts until [Table.Thaw].
func (t *Table) Freeze(version uint64) *Snapshot {
	t.completeOrder()
	t.frozen = t.order.Clone()
	t.snapshot = &Snapshot{table: t, version: version, kept: make(map[*Record]Record), held: btree.NewG(degree, t.less)}
	return t.snapshot
}

// Thaw ends the table's snapshot, if it has one, and frees the deleted records that it has not read.
func (t *Table) Thaw() {
	if t.snapshot == nil {
		return
	}
	t.snapshot.held.Ascend(func(item orderItem) bool {
		t.release(item.id)
		return true
	})
	t.frozen, t.snapshot = nil, nil
}

// Preserve must be called before a record is changed. A deletion does not need it, because a deleted record keeps its
// content until the snapshot has read it.
func (t *Table) Preserve(r *Record) {
	if t.snapshot != nil {
		t.snapshot.keep(r)
	}
}

func (s *Snapshot) keep(r *Record) {
	if s.awaits(r) {
		s.setKept(r, r.Frozen())
	}
	s.preserved.Copied += r.Value.copiedByChange()
}

// Preserved returns how many copies of changed records the snapshot holds.
func (s *Snapshot) Preserved() int { return len(s.kept) }

// Continue offers the unread records to take, in the order of their keys. If take returns false, Continue returns, and
// the next call offers that record again.
func (s *Snapshot) Continue(take func(Record) bool) {
	if s.passed {
		return
	}
	s.passed = true
	s.table.ascendFrozen(s.next, func(now *Record) bool {
		original, hasChanged := *now, now.Version > s.version
		if hasChanged {
			original = s.kept[now]
		}
		if !take(original) {
			s.next, s.passed = now.Key, false
			return false
		}
		if hasChanged {
			delete(s.kept, now)
			s.preserved.count(&original, -1)
		}
		return true
	})
	s.releaseRead()
}

// releaseRead frees the deleted records that the snapshot has read. Freeing a million of them at its end would make
// commands wait for tens of milliseconds.
func (s *Snapshot) releaseRead() {
	t := s.table
	for s.held.Len() > 0 {
		item, _ := s.held.Min()
		r := t.at(item.id)
		if !s.passed && r.Key >= s.next {
			return
		}
		s.held.DeleteMin()
		t.frozen.Delete(item)
		s.preserved.Own -= r.MemoryBytes()
		t.release(item.id)
	}
}

// ascendFrozen is [Table.Ascend] for the records that existed when the snapshot began.
func (t *Table) ascendFrozen(from string, visit func(*Record) bool) { t.walk(t.frozen, from, visit) }
