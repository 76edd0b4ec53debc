package feed

import (
	"sort"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// batchBytes ends a batch. The event that crosses it is included.
const batchBytes = 1 << 20

// A buffer holds all events of a feed from its floor on.
type buffer struct {
	floor   wire.Cursor
	entries []entry
	bytes   int
}

// An entry holds the events of one log entry. There is at least one.
type entry struct {
	stamp  raft.Stamp
	events []kv.Event
	bytes  int
	added  time.Duration
}

func eventBytes(e *kv.Event) int {
	const overhead = 96
	return overhead + len(e.Name) + len(e.Payload)
}

// end returns the position after the newest event.
func (b *buffer) end() wire.Cursor {
	if len(b.entries) == 0 {
		return b.floor
	}
	return wire.CursorAfter(b.entries[len(b.entries)-1].stamp)
}

// add appends the events of an entry and returns their size. It ignores an entry that is not new: a replica that was
// removed and added again may apply it a second time.
func (b *buffer) add(stamp raft.Stamp, events []kv.Event, now time.Duration) (bytes int) {
	if len(events) == 0 || stamp < b.end().Stamp {
		return 0
	}
	for i := range events {
		bytes += eventBytes(&events[i])
	}
	b.entries, b.bytes = append(b.entries, entry{stamp, events, bytes, now}), b.bytes+bytes
	return bytes
}

// dropOldest removes one entry and returns its size.
func (b *buffer) dropOldest() (bytes int) {
	bytes, b.floor = b.entries[0].bytes, wire.CursorAfter(b.entries[0].stamp)
	b.entries[0] = entry{}
	if b.entries, b.bytes = b.entries[1:], b.bytes-bytes; len(b.entries) == 0 {
		b.entries = nil
	}
	return bytes
}

// each calls f with the events from a position on, until f returns false. It also passes the position of each event.
// It returns the position after the last event for which f returned true.
func (b *buffer) each(from wire.Cursor, f func(at wire.Cursor, e *kv.Event) bool) wire.Cursor {
	first := sort.Search(len(b.entries), func(i int) bool { return b.entries[i].stamp >= from.Stamp })
	for _, e := range b.entries[first:] {
		at := wire.Cursor{Stamp: e.stamp}
		if e.stamp == from.Stamp {
			at = from
		}
		for ; at.Ordinal < len(e.events); at.Ordinal++ {
			if !f(at, &e.events[at.Ordinal]) {
				return from
			}
			from = wire.Cursor{Stamp: e.stamp, Ordinal: at.Ordinal + 1}
		}
		from = wire.CursorAfter(e.stamp)
	}
	return from
}

// fill completes a batch that begins at m.From.
func (b *buffer) fill(m *wire.FeedBatch) {
	if m.From.Before(b.floor) {
		m.Gap, m.To = true, b.end()
		return
	}
	bytes := 0
	m.To = b.each(m.From, func(at wire.Cursor, e *kv.Event) bool {
		if bytes >= batchBytes || len(m.Events) == wire.MaxBatchEvents {
			return false
		}
		if m.Events == nil {
			m.First = at.Stamp
		}
		m.Events, bytes = append(m.Events, *e), bytes+eventBytes(e)
		return true
	})
}
