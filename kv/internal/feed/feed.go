// Package feed is the actor that keeps the recent events of a node's replicas. For the partitions that the node leads,
// it sends the events to followers. In this package, a follower is an actor of package pubsub that reads a feed, not a
// Raft follower.
//
// Each partition has two feeds. Every replica keeps the feed of messages, so a follower can continue at a new leader.
// The feed of changed keys exists only at the leader, and only while somebody follows it.
//
// A follower has at most one batch on its way, so batches grow with the load, and a lost or repeated message costs only
// time.
package feed

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
)

const (
	// retention is how long an event is kept if memory allows.
	retention = time.Minute
	// notificationRetention is shorter, so that a follower that lags behind a burst can skip it before other messages expire.
	notificationRetention = 45 * time.Second
	// followerTimeout is how long a follower may be silent before it is forgotten.
	followerTimeout = 3 * time.Second
	// holdTime is how long a response waits for the followers.
	holdTime = 500 * time.Millisecond
	// How often timeouts are checked while there are followers, and while there are only events.
	busyTick, idleTick = 100 * time.Millisecond, 10 * time.Second
)

// Leads tells the actor whether its node leads a partition.
type Leads struct {
	Partition int
	Leading   bool
}

// An Actor serves the feeds of a node. Spawn it under [wire.FeedName].
type Actor struct {
	scale        scale.Percent // reduces the batch size in simulations
	limit, bytes int
	backlog      int          // the sum over the partitions
	partitions   []*partition // sorted by number
	dirty        []*feed      // to be served in Flush
	relays       map[relayKey]relay
	tickAt       time.Duration
	stopTick     func() // nil unless a tick is due
}

type partition struct {
	number            int
	leading           bool
	messages, changes feed
	demand            peer.FeedDemand // the demand that was last sent to the peer
	backlog           int             // as that demand has counted it: see [Actor.publishingRoom]
	held              []heldResult    // in the order of the log
	reports           []report        // the last report of each follower, while it may concern a held result
}

// A report records that a follower's receivers have been added for the messages before a position. It outlasts the
// registration, because a follower that starts or stops using a relay registers again and repeats its last counts.
type report struct {
	follower uint64
	until    wire.Cursor
}

type feed struct {
	buffer
	partition *partition
	id        wire.FeedID
	open      bool // the peer is emitting the events of this feed
	followers []*follower
	dirty     bool
}

type follower struct {
	ref     actors.Ref
	id      uint64
	cursor  wire.Cursor
	heardAt time.Duration
	sent    bool // a batch that begins at cursor is in flight
	renew   bool // the follower has asked for an immediate batch, even an empty one
	late    bool // the follower has missed the deadline of a held result, and has not caught up since

	advancedAt time.Duration // when it last acknowledged a batch
	selection  wire.Selection
	transit    actors.Transit // of the last batch
}

// A heldResult is the result of an entry with events. It waits until all followers have acknowledged them, so that a
// publisher learns its number of receivers, and a writer does not find its own cache outdated.
type heldResult struct {
	stamp     raft.Stamp
	result    []byte
	events    *kv.Events
	receivers []uint64 // the number of receivers of each message
	deadline  time.Duration
}

type tick struct{}

// New returns an actor whose feeds share a memory limit, in bytes.
func New(limit int, s scale.Percent) *Actor {
	return &Actor{limit: limit, scale: s, relays: map[relayKey]relay{}}
}

// Receive handles one message. Batches are sent by Flush.
func (a *Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case peer.Emitted:
		a.add(ctx.Now(), m)
	case peer.FeedSkips:
		a.skip(m)
	case Leads:
		a.setLeading(ctx, a.partition(m.Partition), m.Leading)
	case wire.Follow:
		if m.RelayTo == 0 || m.RelayTo == ctx.Self().Node {
			a.follow(ctx, from, m)
		} else {
			a.relayFollow(ctx, from, m)
		}
	case wire.FeedBatch:
		a.relayBatch(ctx, from, m)
	case tick:
		a.stopTick = nil
		a.expire(ctx.Now())
	}
}

// Flush sends batches, releases results, and keeps the feeds within their memory.
func (a *Actor) Flush(ctx actors.Context) {
	for _, f := range a.dirty {
		f.dirty = false
		a.sendDemand(ctx, f.partition) // before serve, so that it reaches the peer before the commands of a newly confirmed subscriber
		f.serve(ctx, a.scale)
		f.partition.release(ctx)
		f.partition.forgetReports()
		if len(f.followers) > 0 || len(f.partition.held) > 0 {
			a.tickWithin(ctx, busyTick)
		}
	}
	a.dirty = a.dirty[:0]
	a.makeRoom()
	if a.bytes > 0 || len(a.relays) > 0 {
		a.tickWithin(ctx, idleTick)
	}
}

func (a *Actor) find(number int) (int, bool) {
	return slices.BinarySearchFunc(a.partitions, number, func(p *partition, n int) int { return cmp.Compare(p.number, n) })
}

func (a *Actor) partition(number int) *partition {
	i, found := a.find(number)
	if !found {
		p := &partition{number: number}
		p.messages = feed{partition: p, id: wire.FeedID{Partition: number}, open: true}
		p.changes = feed{partition: p, id: wire.FeedID{Partition: number, Changes: true}}
		a.partitions = slices.Insert(a.partitions, i, p)
	}
	return a.partitions[i]
}

func (p *partition) feed(changes bool) *feed {
	if changes {
		return &p.changes
	}
	return &p.messages
}

func (p *partition) feeds() [2]*feed { return [2]*feed{&p.messages, &p.changes} }

func (p *partition) peer(ctx actors.Context) actors.Ref {
	return actors.Ref{Node: ctx.Self().Node, Name: message.PeerName(wire.Group(p.number))}
}

func (a *Actor) touch(f *feed) {
	if !f.dirty {
		f.dirty, a.dirty = true, append(a.dirty, f)
	}
}

func (a *Actor) add(now time.Duration, m peer.Emitted) {
	p, events := a.partition(wire.Partition(m.Group)), m.Events.(*kv.Events)
	a.bytes += p.messages.add(m.Stamp, events.Messages, now)
	if m.Result != nil {
		p.held = append(p.held, heldResult{m.Stamp, m.Result, events, make([]uint64, len(events.Messages)), now + holdTime})
	}
	a.touch(&p.messages)
	if p.changes.open {
		a.bytes += p.changes.add(m.Stamp, events.Changes, now)
		a.touch(&p.changes)
	}
}

// skip raises the floor of a feed past events that the peer will never emit.
func (a *Actor) skip(m peer.FeedSkips) {
	p := a.partition(wire.Partition(m.Group))
	f, floor := p.feed(m.Changes), wire.CursorAfter(m.Through)
	if m.Changes && !p.demand.Changes {
		return
	}
	if f.end().Before(floor) {
		a.restart(f, floor)
	}
	f.open = true
	a.touch(f)
}

func (a *Actor) restart(f *feed, floor wire.Cursor) {
	a.bytes -= f.bytes
	f.buffer = buffer{floor: floor, completeFrom: floor}
}

// setLeading records whether the node leads a partition. If it does not, the followers are told to find the new leader.
func (a *Actor) setLeading(ctx actors.Context, p *partition, leading bool) {
	p.leading = leading
	if leading {
		return
	}
	for _, f := range p.feeds() {
		for _, r := range f.followers {
			ctx.Send(r.ref, wire.FeedBatch{Feed: f.id, ID: r.id, NotLeader: true})
		}
		f.followers = nil
		a.touch(f)
	}
	a.sendDemand(ctx, p) // at once, because the next leader on this node may be a new peer
}

func (a *Actor) follow(ctx actors.Context, from actors.Ref, q wire.Follow) {
	at, found := a.find(q.Feed.Partition)
	if !found || !a.partitions[at].leading {
		if !q.Leave {
			ctx.Send(from, wire.FeedBatch{Feed: q.Feed, ID: q.ID, NotLeader: true})
		}
		return
	}
	f := a.partitions[at].feed(q.Feed.Changes)
	a.touch(f)
	i := slices.IndexFunc(f.followers, func(r *follower) bool { return r.ref == from && r.id == q.ID })
	if q.Leave {
		if i >= 0 {
			f.followers = slices.Delete(f.followers, i, i+1)
		}
		return
	}
	if i < 0 {
		i, f.followers = len(f.followers), append(f.followers, &follower{ref: from, id: q.ID, cursor: q.Cursor})
	}
	r := f.followers[i]
	if q.Selection.Version >= r.selection.Version {
		r.selection = q.Selection
	}
	if q.Cursor.Before(r.cursor) || (q.Cursor == r.cursor && r.sent && !q.Renew) {
		return // the request is outdated or a duplicate
	}
	if q.Cursor == r.cursor && r.sent && r.awaitsBatch(ctx, f.id) {
		return
	}
	if r.cursor == q.Counted && r.cursor != q.Cursor && !f.id.Changes {
		f.partition.count(q)
	}
	if r.cursor != q.Cursor {
		r.advancedAt = ctx.Now()
	}
	r.cursor, r.heardAt, r.sent, r.renew = q.Cursor, ctx.Now(), false, r.renew || q.Renew
	r.late = r.late && r.cursor.Before(f.end())
}

// awaitsBatch reports whether the last batch is still in transit, so that a second copy would only queue behind it. If
// the link is making progress, it sends the follower an empty batch to show that the leader is alive.
func (r *follower) awaitsBatch(ctx actors.Context, id wire.FeedID) bool {
	if r.transit.Moves(actors.BulkLane(ctx, r.ref.Node)) {
		r.heardAt = ctx.Now()
		ctx.Send(r.ref, wire.FeedBatch{Feed: id, ID: r.id, From: r.cursor, To: r.cursor, Selection: r.selection.Version})
	}
	return !r.transit.Ended()
}

// count adds the numbers of receivers that a follower reports to the held results of those messages, at most once.
func (p *partition) count(q wire.Follow) {
	countsNotifications := q.Selection.Version == 0
	if q.Counted.Before(p.messages.floor) || (countsNotifications && q.Counted.Before(p.messages.completeFrom)) {
		return // the counts can no longer be matched with their messages
	}
	i := slices.IndexFunc(p.reports, func(r report) bool { return r.follower == q.ID })
	if i < 0 {
		i, p.reports = len(p.reports), append(p.reports, report{follower: q.ID})
	}
	if q.Counted.Before(p.reports[i].until) {
		return
	}
	p.reports[i].until = q.Cursor
	held, counts := p.held, q.Receivers
	p.messages.each(q.Counted, func(at wire.Cursor, e *kv.Event) bool {
		if e.Kind == kv.OrderEnd || (e.Notification && !countsNotifications) { // the follower reports no count for this event
			return len(counts) > 0
		}
		for len(held) > 0 && held[0].stamp < at.Stamp {
			held = held[1:]
		}
		if len(held) == 0 || len(counts) == 0 {
			return false
		}
		if held[0].stamp == at.Stamp {
			held[0].receivers[at.Ordinal] += counts[0]
		}
		counts = counts[1:]
		return true
	})
}

// serve sends a batch to each follower that can take one.
func (f *feed) serve(ctx actors.Context, s scale.Percent) {
	if !f.open {
		return
	}
	for _, r := range f.followers {
		if !r.sent && (r.renew || r.cursor.Before(f.end())) {
			m := wire.FeedBatch{Feed: f.id, ID: r.id, From: r.cursor}
			bytes := f.fill(&m, r.selection, s)
			r.sent, r.renew = m.To != m.From, false
			ctx.Send(r.ref, m)
			r.transit = actors.TransitOf(ctx, r.ref.Node, bytes)
		}
	}
}

// release sends the peer the held results that no longer wait for any follower.
func (p *partition) release(ctx actors.Context) {
	for len(p.held) > 0 {
		h := &p.held[0]
		if (len(h.events.Messages) > 0 && p.messages.awaits(h, ctx.Now())) || (len(h.events.Changes) > 0 && p.changes.awaits(h, ctx.Now())) {
			return
		}
		ctx.Send(p.peer(ctx), peer.Delivered{Stamp: h.stamp, Result: kv.WithReceivers(h.result, h.events.Messages, h.receivers)})
		*h = heldResult{}
		p.held = p.held[1:]
	}
}

// forgetReports drops the reports that cover no held result.
func (p *partition) forgetReports() {
	p.reports = slices.DeleteFunc(p.reports, func(r report) bool {
		return len(p.held) == 0 || !(wire.Cursor{Stamp: p.held[0].stamp}).Before(r.until)
	})
}

// awaits reports whether a result has to wait for a follower. A follower that misses the deadline is ignored until it
// has caught up, so a failed node delays clients only once.
func (f *feed) awaits(h *heldResult, now time.Duration) bool {
	for _, r := range f.followers {
		if !r.late && r.cursor.Stamp <= h.stamp && h.stamp < f.end().Stamp {
			if now < h.deadline {
				return true
			}
			r.late = true
		}
	}
	return false
}

// sendDemand tells the peer when a feed has gained its first follower or lost its last one, and when the room for
// messages has changed.
func (a *Actor) sendDemand(ctx actors.Context, p *partition) {
	d := peer.FeedDemand{Followed: len(p.messages.followers)+len(p.changes.followers) > 0, Changes: len(p.changes.followers) > 0}
	room := a.publishingRoom(p, ctx.Now())
	if len(p.messages.followers) > 0 {
		d.Paced, d.Room = true, room
	}
	if d == p.demand {
		return
	}
	p.demand = d
	if !d.Changes {
		p.changes.open = false
		a.restart(&p.changes, wire.Cursor{})
	}
	ctx.Send(p.peer(ctx), d)
}

// expire forgets silent followers and old events.
func (a *Actor) expire(now time.Duration) {
	a.expireRelays(now)
	for _, p := range a.partitions {
		for _, f := range p.feeds() {
			if len(f.followers) > 0 || len(p.held) > 0 {
				f.followers = slices.DeleteFunc(f.followers, func(r *follower) bool { return now-r.heardAt > followerTimeout })
				a.touch(f)
			}
			for f.notificationBytes > 0 && now-f.complete[0].added > notificationRetention {
				a.bytes -= f.thinOldest()
			}
			for f.oldest() != nil && now-f.oldest().added > retention {
				a.bytes -= f.dropOldest()
			}
		}
	}
}

func (a *Actor) tickWithin(ctx actors.Context, d time.Duration) {
	at := ctx.Now() + d
	if a.stopTick != nil {
		if a.tickAt <= at {
			return
		}
		a.stopTick()
	}
	a.tickAt, a.stopTick = at, ctx.After(d, tick{})
}
