package removals

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// In a move of keys, each partition calls [Set.Export], the coordinator calls [Distribute], and each partition calls
// [Set.Import]. The range is locked meanwhile, so it has no further removals.

// A Transfer holds the removals that leave or reach one partition in a move.
type Transfer struct {
	// Stamp is the stamp of the entry that has exported the transfer.
	Stamp uint64
	// KnownSince is the stamp before which keys may have moved without a record.
	KnownSince uint64

	removals []removal
	history  history
}

// trim sorts the removals by version, and forgets the oldest until at most limit bytes are left.
func (t *Transfer) trim(limit int) {
	slices.SortStableFunc(t.removals, func(a, b removal) int { return cmp.Compare(a.version(), b.version()) })
	var dropped []removal
	dropped, t.removals = splitNewest(t.removals, limit)
	for _, r := range dropped {
		origin, _ := r.origin()
		t.history.forgotten.raise(origin, r.version())
	}
}

// splitNewest returns the longest end of a list that has at most limit bytes, and the removals before it.
func splitNewest(list []removal, limit int) (older, newest []removal) {
	n := 0
	for bytes := totalBytes(list); bytes > limit; n++ {
		bytes -= list[n].bytes()
	}
	return list[:n], list[n:]
}

// Export returns up to limit bytes of the removals whose keys leave a partition. Swapped holds the stamp of each
// database's last swap. The set does not change.
func (s *Set) Export(partition int, leaves func(Key) bool, swapped []uint64, limit int) Transfer {
	t := Transfer{history: s.history.clone()}
	for db, stamp := range swapped {
		if stamp != 0 {
			t.history.swapped.raise(partition, stamp)
			t.history.swappedDBs |= 1 << db
		}
	}
	if s.forgotten != nil {
		t.history.forgotten.raise(partition, slices.Max(s.forgotten[:]))
	}
	for _, r := range s.all() {
		if leaves(Key{r}) {
			t.removals = append(t.removals, r.leaving(partition))
		}
	}
	t.trim(limit)
	return t
}

// A Move is the step from one layout to the next.
type Move struct {
	Before, After ring.Layout
	// Reversal says that the keys return to their places before the change.
	Reversal bool
}

// Distribute takes the export of each partition, and returns what each partition has to import.
func Distribute(m Move, exports []Transfer) []Transfer {
	// A partition that joins has missed earlier moves, but partition 0 takes part in all of them.
	merged, knownSince := exports[0].history.clone(), exports[0].KnownSince
	for _, export := range exports[:m.Before.Span()] {
		knownSince = min(knownSince, export.KnownSince) // each has its own stamp for the same move
	}
	imports := make([]Transfer, len(exports))
	var stamp uint64
	for source, export := range exports {
		stamp = max(stamp, export.Stamp)
		merged.mergeBounds(export.history)
		for _, r := range export.removals {
			if p := (Key{r}).Locate(&m.After); p != source { // the range may have been shortened since the export
				imports[p].removals = append(imports[p].removals, r)
			}
		}
	}
	knownSince = max(knownSince, merged.addMove(m, stamp))
	for p := range imports {
		imports[p].KnownSince, imports[p].history = knownSince, merged.clone()
		imports[p].trim(Limit(m.After.Span()))
	}
	return imports
}

// Import completes a move: it drops the removals whose keys have left, and adds a result of [Distribute]. It merges them by
// version, so that old removals from elsewhere do not displace newer removals.
func (s *Set) Import(t Transfer, hasLeft func(Key) bool, limit int) {
	s.history.changes = t.history.changes
	s.history.mergeBounds(t.history)
	affected := len(t.removals) > 0 || cap(s.recent) > capacity(limit)
	for _, r := range s.all() {
		affected = affected || hasLeft(Key{r})
	}
	if !affected {
		return
	}
	merged, arriving := make([]removal, 0, s.count+len(t.removals)), t.removals
	for _, r := range s.all() {
		for len(arriving) > 0 && arriving[0].version() < r.version() {
			merged, arriving = append(merged, arriving[0]), arriving[1:]
		}
		if !hasLeft(Key{r}) {
			merged = append(merged, r)
		}
	}
	dropped, kept := splitNewest(append(merged, arriving...), capacity(limit))
	for _, r := range dropped {
		s.forget(bucketOf(r.db(), r.key()), r)
	}
	s.replace(kept)
}

// ForgetMoves is called for each new layout. Unless [Set.Import] follows, the recorded moves no longer lead to that layout.
func (s *Set) ForgetMoves() { s.history.changes = nil }
