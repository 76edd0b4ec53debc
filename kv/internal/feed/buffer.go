package feed

import (
	"sort"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// A buffer holds the events of a feed from the position floor on. When memory is short, its oldest entries are thinned:
// they lose their keyspace notifications but keep their other messages. So a burst of notifications displaces no other
// message.
type buffer struct {
	floor wire.Cursor
	// completeFrom is the position from which the buffer also has all notifications. It is never before the floor.
	completeFrom wire.Cursor
	thinned      []entry // the entries before completeFrom
	complete     []entry // the entries from completeFrom on

	bytes             int
	notificationBytes int   // the part of bytes that notifications take
	published         int64 // the size of all events that were ever added, without notifications
	events            int64 // the number of events that were ever added

	// See omitted.go.
	summary                               summary
	droppedMessages, droppedNotifications droppedChannels

	// burstStamp and burstBytes describe the largest complete entry. After that entry is removed, only the entries that
	// are added later are considered.
	burstStamp raft.Stamp
	burstBytes int
}

// An entry holds the events of one log entry. There is at least one.
type entry struct {
	stamp             raft.Stamp
	events            []store.Event
	ordinals          []int // the original index of each event if the entry is thinned, and otherwise nil
	bytes             int
	notificationBytes int
	added             time.Duration
	offset            int64               // [buffer.published] before this entry
	before            summary             // [buffer.summary] before this entry
	order             *store.MessageOrder // what a command outside a round waits for; only its first message carries that
}

// search returns the index of the first event from a position on.
func (e *entry) search(from wire.Cursor) int {
	return sort.Search(len(e.events), func(i int) bool { return !e.position(i).Before(from) })
}

// position returns the position of an event, or the position after the entry if i is the number of events.
func (e *entry) position(i int) wire.Cursor {
	switch {
	case i == len(e.events):
		return wire.CursorAfter(e.stamp)
	case e.ordinals != nil:
		return wire.Cursor{Stamp: e.stamp, Ordinal: e.ordinals[i]}
	}
	return wire.Cursor{Stamp: e.stamp, Ordinal: i}
}

// withoutNotifications returns a copy of a complete entry, which may have no events left.
func (e entry) withoutNotifications() entry {
	if e.notificationBytes == 0 {
		return e
	}
	rest := entry{stamp: e.stamp, bytes: e.bytes - e.notificationBytes, added: e.added, offset: e.offset, before: e.before, order: e.order}
	for i := 0; i < len(e.events) && rest.bytes > 0; i++ {
		if !e.events[i].Notification {
			rest.events = append(rest.events, e.events[i])
			rest.ordinals = append(rest.ordinals, i)
		}
	}
	return rest
}

// A sizer adds up the sizes of consecutive events. The events of one entry share a [store.MessageOrder], which it counts
// once.
type sizer struct {
	bytes             int
	notificationBytes int
	order             *store.MessageOrder // of the last event that is not a notification
}

// eventOverhead is the memory of an event without its name and payload.
const eventOverhead = 96

func eventBytes(e *store.Event) int { return eventOverhead + len(e.Name) + len(e.Payload) }

func (s *sizer) add(e *store.Event) {
	bytes := eventBytes(e)
	s.bytes += bytes
	if e.Notification {
		s.notificationBytes += bytes
		return
	}
	if e.Order != nil && e.Order != s.order {
		s.bytes += e.Order.Bytes()
	}
	s.order = e.Order
}

// end returns the position after the newest event.
func (b *buffer) end() wire.Cursor {
	if len(b.complete) == 0 {
		return b.completeFrom
	}
	return wire.CursorAfter(b.complete[len(b.complete)-1].stamp)
}

// add appends the events of an entry and returns their size. It ignores an entry that is not new: a replica that was
// removed and added again may apply it a second time.
func (b *buffer) add(stamp raft.Stamp, events []store.Event, now time.Duration) (bytes int) {
	if len(events) == 0 || stamp < b.end().Stamp {
		return 0
	}
	var size sizer
	var order *store.MessageOrder
	before, lastOrdered := b.summary, -1
	for i := range events {
		e := &events[i]
		size.add(e)
		if e.IsOrdered() {
			lastOrdered = i
		}
		switch {
		case e.Order == nil:
		case e.Kind == store.OrderEnd:
			b.summary.addRound(stamp, e.Order)
			size.bytes += roundMarkBytes * len(b.summary.rounds)
		case len(e.Order.Partitions) == 0:
			order = e.Order
		}
	}
	if lastOrdered >= 0 {
		events[lastOrdered].Ends = uint64(stamp)
		b.summary.ends = stamp
	}
	b.complete = append(b.complete, entry{
		stamp: stamp, events: events, bytes: size.bytes, notificationBytes: size.notificationBytes, added: now, offset: b.published,
		before: before, order: order,
	})
	b.events += int64(len(events))
	b.published += int64(size.bytes - size.notificationBytes)
	b.bytes += size.bytes
	b.notificationBytes += size.notificationBytes
	if size.bytes > b.burstBytes {
		b.burstStamp, b.burstBytes = stamp, size.bytes
	}
	return size.bytes
}

// oldest returns the oldest entry, or nil.
func (b *buffer) oldest() *entry {
	switch {
	case len(b.thinned) > 0:
		return &b.thinned[0]
	case len(b.complete) > 0:
		return &b.complete[0]
	}
	return nil
}

// firstFrom returns the first entry with at least the given stamp, or nil.
func (b *buffer) firstFrom(stamp raft.Stamp) *entry {
	for _, entries := range [][]entry{b.thinned, b.complete} {
		if i := sort.Search(len(entries), func(i int) bool { return entries[i].stamp >= stamp }); i < len(entries) {
			return &entries[i]
		}
	}
	return nil
}

// dropOldest removes one entry and returns its size.
func (b *buffer) dropOldest() (bytes int) {
	var e entry
	if len(b.thinned) > 0 {
		e = takeFirst(&b.thinned)
	} else {
		e = b.takeComplete()
	}
	b.floor = wire.CursorAfter(e.stamp)
	b.bytes -= e.bytes
	return e.bytes
}

// thinOldest removes the notifications of the oldest complete entry, and returns their size.
func (b *buffer) thinOldest() (bytes int) {
	e := b.takeComplete()
	if rest := e.withoutNotifications(); len(rest.events) > 0 {
		b.thinned = append(b.thinned, rest)
	}
	if e.notificationBytes > 0 {
		b.droppedNotifications.forgetThrough(e.stamp)
	}
	b.bytes -= e.notificationBytes
	return e.notificationBytes
}

func (b *buffer) takeComplete() entry {
	e := takeFirst(&b.complete)
	b.completeFrom = wire.CursorAfter(e.stamp)
	b.notificationBytes -= e.notificationBytes
	if e.stamp == b.burstStamp {
		b.burstBytes = 0
	}
	return e
}

func takeFirst(entries *[]entry) entry {
	first := (*entries)[0]
	(*entries)[0] = entry{}
	*entries = (*entries)[1:]
	if len(*entries) == 0 {
		*entries = nil
	}
	return first
}

// each calls f with the events from a position on, until f returns false. It also passes the position of each event.
func (b *buffer) each(from wire.Cursor, f func(at wire.Cursor, e *store.Event) bool) {
	for _, entries := range [][]entry{b.thinned, b.complete} {
		first := sort.Search(len(entries), func(i int) bool { return entries[i].stamp >= from.Stamp })
		for _, e := range entries[first:] {
			for i := e.search(from); i < len(e.events); i++ {
				if !f(e.position(i), &e.events[i]) {
					return
				}
			}
		}
	}
}
