package feed

import (
	"slices"
	"sort"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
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

// sizer adds up the sizes of consecutive events. Those of one entry share their order.
type sizer struct {
	bytes int
	order *kv.MessageOrder // of the last event
}

func (s *sizer) add(e *kv.Event) {
	const overhead = 96
	s.bytes += overhead + len(e.Name) + len(e.Payload)
	if e.Order != nil && e.Order != s.order {
		s.bytes += e.Order.Bytes()
	}
	s.order = e.Order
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
	var size sizer
	for i := range events {
		size.add(&events[i])
	}
	if slices.ContainsFunc(events, kv.Event.IsOrdered) {
		events[len(events)-1].Ends = uint64(stamp)
	}
	b.entries = append(b.entries, entry{stamp, events, size.bytes, now})
	b.bytes += size.bytes
	return size.bytes
}

// dropOldest removes one entry and returns its size.
func (b *buffer) dropOldest() (bytes int) {
	bytes, b.floor = b.entries[0].bytes, wire.CursorAfter(b.entries[0].stamp)
	b.entries[0] = entry{}
	b.entries, b.bytes = b.entries[1:], b.bytes-bytes
	if len(b.entries) == 0 {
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
func (b *buffer) fill(m *wire.FeedBatch, s scale.Percent) {
	if m.From.Before(b.floor) {
		m.Gap, m.To = true, b.end()
		return
	}
	var size sizer
	m.To = b.each(m.From, func(at wire.Cursor, e *kv.Event) bool {
		if size.bytes >= s.Bytes(batchBytes) || len(m.Events) == s.Count(wire.MaxBatchEvents) {
			return false
		}
		if m.Events == nil {
			m.First = at.Stamp
		}
		m.Events = append(m.Events, *e)
		size.add(e)
		return true
	})
}
