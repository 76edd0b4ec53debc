// Package published remembers where recent messages were published. A router keeps such a list for its calls, and the
// coordinator keeps one for its rounds. Later messages name the positions on the list, so that subscribers receive the
// messages in order, whichever partitions they pass through.
package published

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

const (
	// maxPartitions limits the positions that one command names.
	maxPartitions = 64
	// lifetime is as long as feeds keep a message. A subscriber that lacks an older message is closed anyway.
	lifetime = time.Minute
)

// A List holds the position of the newest message in each of the partitions that have published most recently. The zero
// value is empty.
type List struct {
	entries []entry // the oldest first
}

type entry struct {
	store.MessagePosition
	noted time.Duration
}

// Note adds positions. A full list forgets the partition that was noted longest ago.
func (l *List) Note(positions []store.MessagePosition, now time.Duration) {
	for _, at := range positions {
		if i := slices.IndexFunc(l.entries, func(e entry) bool { return e.Partition == at.Partition }); i >= 0 {
			at.Stamp = max(at.Stamp, l.entries[i].Stamp)
			l.entries = slices.Delete(l.entries, i, i+1)
		} else if len(l.entries) == maxPartitions {
			l.entries = slices.Delete(l.entries, 0, 1)
		}
		l.entries = append(l.entries, entry{at, now})
	}
}

// Recent forgets the positions that are too old to matter, and returns the others in new memory, the oldest first.
func (l *List) Recent(now time.Duration) (positions []store.MessagePosition) {
	l.entries = slices.DeleteFunc(l.entries, func(e entry) bool { return now-e.noted > lifetime })
	for _, e := range l.entries {
		positions = append(positions, e.MessagePosition)
	}
	return positions
}

// IsEmpty reports whether the list has no position.
func (l *List) IsEmpty() bool { return len(l.entries) == 0 }

// Clone returns a copy that shares no memory with l.
func (l *List) Clone() List { return List{slices.Clone(l.entries)} }
