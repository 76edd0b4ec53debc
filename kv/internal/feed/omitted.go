package feed

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
)

// A follower with an exact selection still depends on two facts about the events that it does not get. Its messages in
// other partitions may wait for those events, and it must know that none of the dropped events was meant for it.

const (
	// maxRoundMarks keeps a summary shorter than a quarter of a batch.
	maxRoundMarks = 1000
	// roundMarkBytes and droppedNameBytes are the approximate memory of one item, without its name.
	roundMarkBytes, droppedNameBytes = 64, 64
	// minDroppedBytes is the memory that even an empty feed may use for the names of dropped channels.
	minDroppedBytes = 4 << 10
	// maxDroppedSteps limits a user's search among those names. Beyond it, the follower is assumed to have lost an event.
	maxDroppedSteps = 4 * batchSteps
)

// A summary describes all events of a feed before some entry. Its lists are shared, and never changed.
type summary struct {
	ends   raft.Stamp  // the last entry with an ordered event
	rounds []roundMark // oldest first
}

// A roundMark names the last round that the feed's partition has shared with some partitions.
type roundMark struct {
	stamp      raft.Stamp
	round      store.StepID
	partitions []int
}

// addRound records a [store.OrderEnd].
func (s *summary) addRound(stamp raft.Stamp, order *store.MessageOrder) {
	partitions := slices.Sorted(slices.Values(order.Partitions))
	isSuperseded := func(partition int) bool {
		_, found := slices.BinarySearch(partitions, partition)
		return found
	}
	rounds := make([]roundMark, 0, len(s.rounds)+1)
	for _, mark := range s.rounds[max(len(s.rounds)+1-maxRoundMarks, 0):] {
		if slices.ContainsFunc(mark.partitions, isSuperseded) {
			mark.partitions = slices.DeleteFunc(slices.Clone(mark.partitions), isSuperseded)
		}
		if len(mark.partitions) > 0 {
			rounds = append(rounds, mark)
		}
	}
	s.rounds = append(rounds, roundMark{stamp, order.Round, partitions})
}

// appendTo appends the [store.Omitted] events that stand for the entries from a stamp on.
func (s *summary) appendTo(events []store.Event, from raft.Stamp) []store.Event {
	if s.ends < from {
		return events
	}
	for _, mark := range s.rounds {
		if mark.stamp >= from {
			events = append(events, omittedRound(mark.round, mark.partitions))
		}
	}
	return append(events, store.Event{Kind: store.Omitted, Ends: uint64(s.ends)})
}

func omittedRound(round store.StepID, partitions []int) store.Event {
	return store.Event{Kind: store.Omitted, Order: &store.MessageOrder{Round: round, Partitions: partitions}}
}

// droppedChannels remembers the channels of the events that a full buffer has dropped. A follower of other channels can
// then continue from before the floor, as it has to after a failover.
type droppedChannels struct {
	from  raft.Stamp                    // nothing is known about earlier entries
	first raft.Stamp                    // the first entry that was recorded
	last  map[droppedChannel]raft.Stamp // the last dropped entry of each channel
	bytes int
}

type droppedChannel struct {
	kind store.EventKind
	name string
}

// add records a dropped event. Beyond maxBytes, it forgets the older half of the period that it covers.
func (d *droppedChannels) add(stamp raft.Stamp, e *store.Event, maxBytes int) {
	if stamp < d.from {
		return
	}
	if d.last == nil {
		d.first, d.last = stamp, map[droppedChannel]raft.Stamp{}
	}
	known := len(d.last)
	d.last[droppedChannel{e.Kind, e.Name}] = stamp
	if len(d.last) > known {
		d.bytes += droppedNameBytes + len(e.Name)
	}
	for d.bytes > maxBytes {
		d.from = max(d.from, d.first)
		d.from += (stamp-d.from)/2 + 1
		maps.DeleteFunc(d.last, func(channel droppedChannel, last raft.Stamp) bool {
			if last < d.from {
				d.bytes -= droppedNameBytes + len(channel.name)
			}
			return last < d.from
		})
	}
}

// forgetThrough gives up all knowledge of the entries up to a stamp, which is at least the stamp of every recorded event.
func (d *droppedChannels) forgetThrough(stamp raft.Stamp) {
	*d = droppedChannels{from: max(d.from, stamp+1)}
}

// noteDropped records the events of an entry that has left the buffer.
func (b *buffer) noteDropped(dropped *entry) {
	maxBytes := minDroppedBytes + b.bytes/16
	for i := range dropped.events {
		switch e := &dropped.events[i]; {
		case e.Notification:
			b.droppedNotifications.add(dropped.stamp, e, maxBytes)
		case e.Kind == store.Published || e.Kind == store.ShardPublished:
			b.droppedMessages.add(dropped.stamp, e, maxBytes)
		case movesKeys(e):
			b.droppedMessages.forgetThrough(dropped.stamp)
		}
	}
}

// forgetDropped frees the names of all dropped channels.
func (b *buffer) forgetDropped() {
	if b.floor != (wire.Cursor{}) {
		b.droppedMessages.forgetThrough(b.floor.Stamp - 1)
		b.droppedNotifications.forgetThrough(b.floor.Stamp - 1)
	}
}

// losses reports whether the buffer may have lost notifications or other events that a follower has yet to receive.
func (f *feed) losses(r *follower) (notifications, others bool) {
	incomplete := r.cursor.Before(f.completeFrom)
	if r.exact == nil {
		return incomplete, r.cursor.Before(f.floor) || (incomplete && r.selection.Version == 0)
	}
	if incomplete && r.cursor.Before(r.exact.matchedFrom) {
		notifications, others = f.hasDropped(r, &f.droppedNotifications), f.hasDropped(r, &f.droppedMessages)
	}
	for _, due := range r.exact.due {
		if due.stamp >= f.completeFrom.Stamp {
			break
		}
		notifications = notifications || due.notifications
		others = others || (due.ordered && due.stamp < f.floor.Stamp)
	}
	return notifications, others
}

// hasDropped reports whether d may include an event that a follower has yet to receive.
func (f *feed) hasDropped(r *follower, d *droppedChannels) bool {
	lastStep := f.index.steps + maxDroppedSteps
	for channel, last := range d.last { // any order: one match decides, and always costs all steps
		f.index.steps++
		isSelected := last >= r.cursor.Stamp && f.selects(r, &store.Event{Kind: channel.kind, Name: channel.name})
		if isSelected || (!isTrusted(r) && f.index.steps > lastStep) {
			f.index.steps = lastStep
			return true
		}
	}
	return r.cursor.Stamp < d.from
}
