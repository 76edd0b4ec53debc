package feed

import (
	"sort"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
)

const (
	// batchBytes limits the size of a batch. The event that exceeds the limit is still included.
	batchBytes = 1 << 20
	// minBatchBytes is the least to which a simulation reduces batchBytes. A follower gets one batch per round trip, so a
	// distant node would otherwise receive fewer than ten short messages per second.
	minBatchBytes = 2 << 10
	// batchSteps limits the work for a batch, which matters if the follower's selection excludes many events. Each
	// event costs one step, plus one step for each pattern that is tried.
	batchSteps = 1 << 17
)

// A batch is a [wire.FeedBatch] that is being filled. To is the position up to which the feed has been read.
type batch struct {
	wire.FeedBatch
	size                sizer
	maxBytes, maxEvents int
	lastStep            int64      // the [topicIndex.steps] at which the batch ends
	omittedFrom         raft.Stamp // the first entry that the events may not account for
}

// emptyBatch returns a batch that does not advance the follower's cursor.
func (r *follower) emptyBatch() wire.FeedBatch {
	m := wire.FeedBatch{Feed: r.feed.id, ID: r.id, User: r.account.user(), From: r.cursor, To: r.cursor, Selection: r.selection.Version}
	if r.exact != nil {
		m.Selection, m.Known, m.Denied = r.exact.matchedWith, r.exact.version, r.exact.deniedTopics()
	}
	return m
}

// nextBatch returns the batch that begins at a follower's cursor, and its size.
func (f *feed) nextBatch(r *follower, s scale.Percent) (m wire.FeedBatch, bytes int) {
	m = r.emptyBatch()
	if r.exact != nil && r.exact.version < r.exact.required {
		return m, 0
	}
	notificationsLost, gap := f.losses(r)
	if gap {
		m.Gap, m.To = true, f.end()
		return m, 0
	}
	m.NotificationsLost = notificationsLost
	b := batch{
		FeedBatch: m, omittedFrom: m.From.Stamp,
		maxBytes: max(s.Bytes(batchBytes), minBatchBytes), maxEvents: s.Count(wire.MaxBatchEvents),
		lastStep: f.index.steps + int64(s.Count(batchSteps)),
	}
	if r.exact != nil {
		b.maxEvents = min(b.maxEvents, wire.MaxBatchEvents-2*(maxRoundMarks+1)) // a summary may precede and follow the last event
	}
	next := f.nextEntry(r, b.To)
	for next != nil && b.addEntry(r, next) {
		next = f.nextEntry(r, b.To)
	}
	passed := &f.summary
	if next != nil {
		passed = &next.before
	} else if b.To.Before(f.end()) {
		b.To = f.end()
	}
	if r.exact != nil {
		b.Events = passed.appendTo(b.Events, b.omittedFrom)
	}
	return b.FeedBatch, b.size.bytes
}

// nextEntry returns the first entry from a position on that may have events for a follower, or nil.
func (f *feed) nextEntry(r *follower, from wire.Cursor) *entry {
	if r.exact == nil || from.Before(r.exact.matchedFrom) {
		return f.firstFrom(from.Stamp)
	}
	due := r.exact.due
	i := sort.Search(len(due), func(i int) bool { return due[i].stamp >= from.Stamp })
	if i == len(due) {
		return nil
	}
	return f.firstFrom(due[i].stamp)
}

// addEntry adds the selected events of an entry, and reports whether all of them have fit.
func (b *batch) addEntry(r *follower, in *entry) bool {
	for i := in.search(b.To); i < len(in.events); i++ {
		if b.size.bytes >= b.maxBytes || len(b.Events) >= b.maxEvents || r.feed.index.steps >= b.lastStep {
			if r.exact != nil {
				b.To = in.position(i) // the final summary covers all earlier entries
			}
			return false
		}
		r.feed.index.steps += int64(1 + len(r.selection.Patterns))
		b.To = in.position(i + 1)
		switch e := &in.events[i]; {
		case !r.feed.selects(r, e):
			b.omit(in, e)
		case r.exact == nil:
			b.add(in, *e)
		default:
			b.addAfterOmissions(in, i)
		}
	}
	b.To = wire.CursorAfter(in.stamp)
	return true
}

func (b *batch) add(in *entry, e store.Event) {
	if b.First == 0 {
		b.First = in.stamp
	}
	b.Events = append(b.Events, e)
	b.size.add(&e)
}

// addAfterOmissions adds an event together with what the follower has to know about the omitted events before it.
func (b *batch) addAfterOmissions(in *entry, i int) {
	b.summarizeBefore(in)
	e := in.events[i]
	if e.IsOrdered() && e.Kind != store.OrderEnd {
		b.Positions = append(b.Positions, in.position(i))
		if e.Order == nil {
			e.Order = in.order
		}
	}
	if e.Ends != 0 {
		b.omittedFrom = in.stamp + 1
	}
	b.add(in, e)
}

// omit leaves an event out. Summaries cover only whole entries, so it reports the end of a round within an entry.
func (b *batch) omit(in *entry, e *store.Event) {
	if e.Kind == store.OrderEnd && e.Order != nil && e.Ends == 0 {
		b.summarizeBefore(in)
		b.Events = append(b.Events, omittedRound(e.Order.Round, e.Order.Partitions))
	}
}

func (b *batch) summarizeBefore(in *entry) {
	b.Events = in.before.appendTo(b.Events, b.omittedFrom)
	b.omittedFrom = max(b.omittedFrom, in.stamp)
}
