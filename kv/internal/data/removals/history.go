package removals

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// A history says in which partitions a key has been, and what those partitions have forgotten. A single bound for all
// partitions would not do: a WATCH in an idle partition gets an old stamp, which a busy partition has long passed.
type history struct {
	changes []change // oldest first
	// forgotten holds, for each partition, the highest version among its removals that a move may not have brought here.
	forgotten stamps
	// swapped holds the last swap of databases in each partition, and swappedDBs has a bit for each database that was ever swapped.
	swapped    stamps
	swappedDBs uint64
}

// A change is a series of moves in which no key moves twice.
type change struct {
	before ring.Layout
	// The writes to a moved key have stamps up to ended in its old partition, and above began in its new partition.
	began, ended uint64
}

// The limits on the changes of a history. The bytes count the prefixes and bounds of their layouts.
const (
	maxChanges     = 64
	maxChangeBytes = 16 << 10
)

// stamps holds a stamp for each partition. Missing stamps are zero.
type stamps []uint64

func (s stamps) exceeds(partition int, stamp uint64) bool {
	return partition < len(s) && s[partition] > stamp
}

func (s *stamps) raise(partition int, stamp uint64) {
	if stamp == 0 {
		return
	}
	for len(*s) <= partition {
		*s = append(*s, 0)
	}
	(*s)[partition] = max((*s)[partition], stamp)
}

func (h *history) clone() history {
	return history{slices.Clone(h.changes), slices.Clone(h.forgotten), slices.Clone(h.swapped), h.swappedDBs}
}

// mergeBounds adds what another history knows about forgotten removals and swaps.
func (h *history) mergeBounds(other history) {
	for p, version := range other.forgotten {
		h.forgotten.raise(p, version)
	}
	for p, stamp := range other.swapped {
		h.swapped.raise(p, stamp)
	}
	h.swappedDBs |= other.swappedDBs
}

// follow traces a key from a stamp to its partition in the current layout. It returns a stamp that any later write in that
// partition exceeds. It reports false if a write in an earlier partition may have been forgotten.
func (h *history) follow(db uint8, key []byte, since uint64, current ring.Layout) (hereSince uint64, certain bool) {
	for i := range h.changes {
		c, after := &h.changes[i], &current
		if c.ended <= since {
			continue
		}
		if i+1 < len(h.changes) {
			after = &h.changes[i+1].before
		}
		source := c.before.Locate(key)
		if source == after.Locate(key) {
			continue
		}
		wasSwapped := h.swappedDBs&(1<<db) != 0 && h.swapped.exceeds(source, since)
		if wasSwapped || h.forgotten.exceeds(source, since) {
			return 0, false
		}
		since = max(since, c.began)
	}
	return since, true
}

// PresentAt returns the version with which to [Set.Add] a key. A key that has moved here keeps an older version, which
// [history.follow] would take for a write before its arrival. The result is a stamp from its arrival on at which it was present.
func (s *Set) PresentAt(key []byte, version uint64, expired bool, current *ring.Layout) uint64 {
	after := current
	for i := len(s.history.changes) - 1; i >= 0 && s.history.changes[i].began >= version; i-- {
		c := &s.history.changes[i]
		if !expired || c.before.Locate(key) != after.Locate(key) { // keys do not move once they have expired
			return c.began + 1
		}
		after = &c.before
	}
	return version
}

// addMove records a move whose range was locked by a stamp. It returns the end of the newest change that no longer fits,
// or zero.
func (h *history) addMove(m Move, stamp uint64) (droppedUntil uint64) {
	beginsReversal := m.Reversal && m.Before.From == ""
	if len(h.changes) == 0 || !m.Before.Changing() || beginsReversal {
		h.changes = append(h.changes, change{before: m.Before, began: stamp})
	}
	h.changes[len(h.changes)-1].ended = stamp
	for len(h.changes) > maxChanges || (len(h.changes) > 1 && len(h.appendChanges(nil)) > maxChangeBytes) {
		droppedUntil, h.changes = h.changes[0].ended, h.changes[1:]
	}
	return droppedUntil
}
