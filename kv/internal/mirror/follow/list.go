package follow

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A List holds the recent changes of the keys with one prefix in one database. All mirrors of that prefix share it.
type List struct {
	prefix string
	parent *List  // the nearest earlier list whose prefix begins this prefix, in any database
	id     uint64 // unique within its [Lists]
	user   uint64 // who has created it

	changes []change // in the order of their stamps; the first sorted of them also in the order of their keys
	sorted  int
	bytes   int    // the memory of changes
	since   uint64 // every later change is listed

	nextTurn time.Duration // see [List.Pace]
	lockedAt uint64        // the stamp of the last step that may write one of its keys
	db       uint8
	idle     uint8 // the number of sweeps since its last read
	awaited  bool  // it has not changed since a quiet page
}

// A change says that an entry has changed a key.
type change struct {
	key            string
	stamp          uint64
	unchangedUntil uint64
}

// The memory of a list and of a change, without their keys. It includes the unused capacity of slices.
const listBytes, changeBytes = 152, 56

// ID identifies the list in [Lists.TakeChanged]. It is never zero.
func (l *List) ID() uint64 { return l.id }

// IsLocked reports whether the step with the given stamp may write a key of the list. It must be the newest step.
func (l *List) IsLocked(step uint64) bool { return l.lockedAt >= step }

// reaches reports whether the list has every change that follows a cursor.
func (l *List) reaches(c *cursor) bool {
	return l.since < c.stamp || (l.since == c.stamp && !c.isBehind)
}

// after returns the changes that follow a cursor, ordered by stamp and key. The entry of the last change must be completely applied.
func (l *List) after(c *cursor) []change {
	slices.SortFunc(l.changes[l.sorted:], func(a, b change) int {
		if a.stamp != b.stamp {
			return cmp.Compare(a.stamp, b.stamp)
		}
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.unchangedUntil, b.unchangedUntil))
	})
	l.sorted = len(l.changes)
	first, _ := slices.BinarySearchFunc(l.changes, c, func(e change, c *cursor) int {
		if e.stamp > c.stamp || (e.stamp == c.stamp && c.isBehind && e.key > c.lastChanged) {
			return 1
		}
		return -1
	})
	return l.changes[first:]
}

// merge keeps only the last change of each key.
func (l *List) merge() {
	last := make(map[string]int, len(l.changes))
	for i := range l.changes {
		e := &l.changes[i]
		if earlier, isRepeated := last[e.key]; isRepeated {
			e.unchangedUntil = min(e.unchangedUntil, l.changes[earlier].unchangedUntil)
			l.changes[earlier].stamp = 0
			l.bytes -= changeBytes + len(e.key)
		}
		last[e.key] = i
	}
	l.changes, l.sorted = slices.DeleteFunc(l.changes, func(e change) bool { return e.stamp == 0 }), 0
}

// shorten reduces the memory of the changes to a limit. It drops the oldest changes only if merging is not enough.
func (l *List) shorten(limit int) {
	l.merge()
	kept := l.changes
	for len(kept) > 0 && (l.bytes > limit || kept[0].stamp <= l.since) {
		l.since = kept[0].stamp
		l.bytes -= changeBytes + len(kept[0].key)
		kept = kept[1:]
	}
	l.changes = append([]change(nil), kept...)
}
