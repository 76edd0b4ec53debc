// Package feed is the actor that keeps the recent events of a node's replicas. For the partitions that the node leads,
// it sends the events to followers. In this package, a follower is an actor of package pubsub that reads a feed, not a
// Raft follower.
//
// Each partition has two feeds. Every replica keeps the feed of messages, so a follower can continue at a new leader.
// The feed of changed keys exists only at the leader, and only while somebody follows it.
//
// A node follows all messages, and a Go client only its own topics: see selection.go. The clients of users are restricted:
// see users.go and quota.go.
//
// A follower has at most one batch on its way, so batches grow with the load, and a lost or repeated message costs only
// time.
package feed

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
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
	index        *topicIndex
	relays       map[relayKey]relay
	users        Users
	accounts     map[wire.UserID]*account
	tickAt       time.Duration
	stopTick     func() // nil unless a tick is due
}

type partition struct {
	number            int
	leading           bool
	published         raft.Stamp // the answer to a [wire.Follow.Probe]
	messages, changes feed
	demand            peer.FeedDemand // the demand that was last sent to the peer
	backlog           int             // as that demand has counted it: see [Actor.publishingCredit]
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
	index     *topicIndex
	id        wire.FeedID
	open      bool // the peer is emitting the events of this feed
	followers []*follower
	dirty     bool
}

type follower struct {
	feed    *feed // nil once the follower is forgotten
	ref     actors.Ref
	id      uint64
	cursor  wire.Cursor
	heardAt time.Duration
	sent    bool // a batch that begins at cursor is in flight
	renew   bool // the follower has asked for an immediate batch, even an empty one
	late    bool // the follower has missed the deadline of a held result, and has not caught up since

	advancedAt time.Duration   // when it last acknowledged a batch
	selection  wire.Selection  // only the version and the patterns
	exact      *exactSelection // or nil
	transit    actors.Transit  // of the last batch

	account    *account    // nil unless the follower belongs to a user
	sentTo     wire.Cursor // the furthest end of its batches
	countsFrom wire.Cursor // see [feed.countForUser]
}

// A heldResult is the result of an entry with events. It waits until their followers have acknowledged them, so that a
// publisher learns its number of receivers, and a writer does not find its own cache outdated.
type heldResult struct {
	stamp     raft.Stamp
	result    []byte
	events    *store.Events
	receivers []uint64 // the number of receivers of each message
	deadline  time.Duration
	audience  []*follower // the followers with exact selections that get a message
	awaited   *account    // the user for whom the result waits, or nil
}

type tick struct{}

// New returns an actor whose feeds share a memory limit, in bytes.
func New(limit int, s scale.Percent) *Actor {
	return &Actor{limit: limit, scale: s, index: newTopicIndex(), relays: map[relayKey]relay{}, accounts: map[wire.UserID]*account{}}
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
	case Users:
		a.setUsers(ctx, m)
	case wire.Follow:
		switch u, ok := a.admit(ctx, from, m); {
		case !ok:
		case m.Probe:
			ctx.Send(from, wire.FeedBatch{Feed: m.Feed, First: a.partition(m.Feed.Partition).published})
		case m.RelayTo == 0 || m.RelayTo == ctx.Self().Node:
			a.follow(ctx, from, u, m)
		default:
			a.relayFollow(ctx, from, u, m)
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
		a.serve(ctx, f)
		a.release(ctx, f.partition)
		f.partition.forgetReports()
		if len(f.followers) > 0 || len(f.partition.held) > 0 {
			a.tickWithin(ctx, busyTick)
		}
	}
	a.dirty = a.dirty[:0]
	a.limitMemory()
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
		p.messages = feed{partition: p, index: a.index, id: wire.FeedID{Partition: number}, open: true}
		p.changes = feed{partition: p, index: a.index, id: wire.FeedID{Partition: number, Changes: true}}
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
	p, events := a.partition(wire.Partition(m.Group)), m.Events.(*store.Events)
	var audience []*follower
	if bytes := p.messages.add(m.Stamp, events.Messages, now); bytes > 0 {
		a.bytes += bytes
		p.published = max(p.published, p.messages.summary.ends)
		audience = p.messages.match(m.Stamp, events.Messages)
	}
	if m.Result != nil {
		p.held = append(p.held, heldResult{
			stamp: m.Stamp, result: m.Result, events: events, receivers: make([]uint64, len(events.Messages)),
			deadline: now + holdTime, audience: audience,
		})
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
	p.published = max(p.published, m.LastOrdered)
	f.open = true
	a.touch(f)
}

func (a *Actor) restart(f *feed, floor wire.Cursor) {
	a.bytes -= f.bytes
	f.buffer = buffer{floor: floor, completeFrom: floor, events: f.events}
	f.forgetDropped()
	for _, r := range f.followers {
		if r.exact != nil {
			r.exact.matchFrom(floor)
		}
	}
}

// forget removes the followers for which gone returns true.
func (f *feed) forget(gone func(*follower) bool) {
	f.followers = slices.DeleteFunc(f.followers, func(r *follower) bool {
		if !gone(r) {
			return false
		}
		f.index.removeAll(r)
		r.account.chargeFollower(-1)
		r.feed = nil
		return true
	})
}

// setLeading records whether the node leads a partition. If it does not, the followers are told to find the new leader.
func (a *Actor) setLeading(ctx actors.Context, p *partition, leading bool) {
	p.leading = leading
	if leading {
		return
	}
	for _, f := range p.feeds() {
		for _, r := range f.followers {
			ctx.Send(r.ref, wire.FeedBatch{Feed: f.id, ID: r.id, User: r.account.user(), NotLeader: true})
		}
		f.forget(func(*follower) bool { return true })
		a.touch(f)
	}
	a.sendDemand(ctx, p) // at once, because the next leader on this node may be a new peer
}

func (a *Actor) follow(ctx actors.Context, from actors.Ref, u *account, q wire.Follow) {
	notLeader := wire.FeedBatch{Feed: q.Feed, ID: q.ID, User: q.User, NotLeader: true}
	at, found := a.find(q.Feed.Partition)
	if !found || !a.partitions[at].leading {
		if !q.Leave || q.Renew {
			ctx.Send(from, notLeader)
		}
		return
	}
	f := a.partitions[at].feed(q.Feed.Changes)
	a.touch(f)
	if q.Leave {
		f.forget(func(r *follower) bool { return r.id == q.ID && r.ref == from && r.account == u })
		if q.Renew {
			ctx.Send(from, notLeader)
		}
		return
	}
	r := f.register(from, u, q)
	if u != nil {
		f.countForUser(r, q)
	}
	f.updateSelection(r, q)
	if why := r.excess(); why != 0 {
		r.refuse(ctx, why)
		f.forget(func(other *follower) bool { return other == r })
		return
	}
	if q.Cursor.Before(r.cursor) || (q.Cursor == r.cursor && r.sent && !q.Renew) {
		return // the request is outdated or a duplicate
	}
	if q.Cursor == r.cursor && r.sent && r.awaitsBatch(ctx) {
		return
	}
	if u == nil && r.cursor == q.Counted && r.cursor != q.Cursor && !f.id.Changes {
		f.partition.count(q)
	}
	if r.cursor != q.Cursor {
		r.advancedAt = ctx.Now()
	}
	r.cursor, r.heardAt, r.sent, r.renew = q.Cursor, ctx.Now(), false, r.renew || q.Renew
	r.late = r.late && r.isBehind(f.end())
}

// register returns the follower that has sent a request, which may be new. A user's follower is registered on only one route, so
// that its receivers count once.
func (f *feed) register(from actors.Ref, u *account, q wire.Follow) *follower {
	isSender := func(r *follower) bool { return r.id == q.ID && r.account == u && (r.ref == from || u != nil) }
	isExact := (q.Selection.Base != 0 && !f.id.Changes) || u != nil
	if i := slices.IndexFunc(f.followers, isSender); i >= 0 {
		if r := f.followers[i]; (r.exact != nil) == isExact && r.ref == from {
			return r
		}
		f.forget(isSender) // its route has changed, or its relay now runs another release
	}
	if u != nil && from.Node.IsClient() { // each copy of a message needs its own connection, as at a Redis port
		f.forget(func(r *follower) bool { return r.ref == from && r.account == u })
	}
	r := &follower{feed: f, ref: from, id: q.ID, cursor: q.Cursor, account: u, countsFrom: f.end()}
	u.chargeFollower(1)
	if isExact {
		r.exact = &exactSelection{topics: map[*topic]int{}}
	}
	f.followers = append(f.followers, r)
	return r
}

// awaitsBatch reports whether the last batch is still in transit, so that a second copy would only queue behind it. If
// the link is making progress, it sends the follower an empty batch to show that the leader is alive.
func (r *follower) awaitsBatch(ctx actors.Context) bool {
	if r.transit.Moves(actors.BulkLane(ctx, r.ref.Node)) {
		r.heardAt = ctx.Now()
		r.keepAlive(ctx)
	}
	return !r.transit.Ended()
}

// keepAlive sends an empty batch, unless that would have to repeat many denied topics.
func (r *follower) keepAlive(ctx actors.Context) {
	const fewDeniedBytes = 1 << 10
	if r.exact == nil || r.exact.deniedBytes <= fewDeniedBytes {
		ctx.Send(r.ref, r.emptyBatch())
		r.renew = false
	}
}

// count adds the numbers of receivers that a follower reports to the held results of those messages, at most once.
func (p *partition) count(q wire.Follow) {
	countsNotifications := q.Selection.Version == 0
	isDropped := q.Counted.Before(p.messages.floor) || (countsNotifications && q.Counted.Before(p.messages.completeFrom))
	if isDropped && len(q.Positions) == 0 {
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
	if len(q.Positions) > 0 {
		p.countAt(q.Positions, q.Receivers)
		return
	}
	held, counts := p.held, q.Receivers
	p.messages.each(q.Counted, func(at wire.Cursor, e *store.Event) bool {
		if e.Kind == store.OrderEnd || (e.Notification && !countsNotifications) { // the follower reports no count for this event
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

// countAt adds numbers of receivers to the held results of the messages at some positions.
func (p *partition) countAt(positions []wire.Cursor, counts []uint64) {
	for i, at := range positions[:min(len(positions), len(counts))] {
		if h := p.heldAt(at); h != nil {
			h.receivers[at.Ordinal] += counts[i]
		}
	}
}

// heldAt returns the held result that has a message at a position, or nil.
func (p *partition) heldAt(at wire.Cursor) *heldResult {
	i, found := slices.BinarySearchFunc(p.held, at.Stamp, func(h heldResult, s raft.Stamp) int { return cmp.Compare(h.stamp, s) })
	if !found || at.Ordinal >= len(p.held[i].receivers) {
		return nil
	}
	return &p.held[i]
}

// serve sends a batch to each follower that can take one.
func (a *Actor) serve(ctx actors.Context, f *feed) {
	if !f.open {
		return
	}
	end, maxOmitted := f.end(), int64(a.limit/8/eventOverhead)
	for _, r := range f.followers {
		r.limitDue(end)
		switch {
		case r.sent || !(r.renew || f.wantsBatch(r, end, maxOmitted)):
		case r.account != nil && !a.users.Confirmed:
		case !r.costsWork() || !r.account.work.isEmpty(ctx.Now()):
			a.sendBatch(ctx, r)
		case r.renew:
			r.keepAlive(ctx)
		}
	}
}

func (a *Actor) sendBatch(ctx actors.Context, r *follower) {
	f, stepsBefore := r.feed, a.index.steps
	m, bytes := f.nextBatch(r, a.scale)
	if r.costsWork() {
		searchTime := time.Duration(a.index.steps-stepsBefore) * stepTime
		r.account.work.spend(ctx.Now(), searchTime+sendTime+time.Duration(bytes+r.exact.deniedBytes)*byteTime)
	}
	if r.sentTo.Before(m.To) {
		r.sentTo = m.To
	}
	r.sent, r.renew = m.To != m.From, false
	ctx.Send(r.ref, m)
	r.transit = actors.TransitOf(ctx, r.ref.Node, bytes)
	if r.exact == nil {
		return
	}
	r.exact.servedAt = f.events
	if (m.Gap || m.NotificationsLost) && ctx.Now()-r.advancedAt > retention {
		r.exact.matchFrom(f.end()) // the due entries of a follower that never acknowledges must not pile up
	}
}

// release sends the peer the held results that no longer wait for any follower. A result that waits for its own audience
// does not hold up later results.
func (a *Actor) release(ctx actors.Context, p *partition) {
	now, kept, next := ctx.Now(), 0, 0
	for ; next < len(p.held); next++ {
		h := &p.held[next]
		if h.awaitsAudience(now) {
			if h.awaited.mustBePrompt(now) {
				a.tickWithin(ctx, h.promptDeadline()-now)
			}
			p.held[kept] = *h
			kept++
			continue
		}
		if (len(h.events.Messages) > 0 && p.messages.awaits(h, now)) || (len(h.events.Changes) > 0 && p.changes.awaits(h, now)) {
			break
		}
		ctx.Send(p.peer(ctx), peer.Delivered{Stamp: h.stamp, Result: store.WithReceivers(h.result, h.events.Messages, h.receivers)})
	}
	p.held = slices.Delete(p.held, kept, next)
}

// awaitsAudience reports whether a result has to wait for a follower with an exact selection. It charges a user for the wait
// since the last call.
func (h *heldResult) awaitsAudience(now time.Duration) bool {
	if h.awaited != nil {
		h.awaited.chargeDelay(h, now)
		h.awaited = nil
	}
	for _, r := range h.audience {
		if r.feed != nil && r.delays(h, now) {
			h.awaited = r.account
			return true
		}
	}
	return false
}

// forgetReports drops the reports that cover no held result.
func (p *partition) forgetReports() {
	p.reports = slices.DeleteFunc(p.reports, func(r report) bool {
		return len(p.held) == 0 || !(wire.Cursor{Stamp: p.held[0].stamp}).Before(r.until)
	})
}

// awaits reports whether a result has to wait for a follower without an exact selection.
func (f *feed) awaits(h *heldResult, now time.Duration) bool {
	return h.stamp < f.end().Stamp && slices.ContainsFunc(f.followers, func(r *follower) bool { return r.exact == nil && r.delays(h, now) })
}

// delays reports whether a result has to wait for r. A follower that misses the deadline is ignored until it has caught
// up, so a failed follower delays clients only once.
func (r *follower) delays(h *heldResult, now time.Duration) bool {
	if r.late || r.cursor.Stamp > h.stamp {
		return false
	}
	r.late = now >= h.deadline
	if r.account.mustBePrompt(now) {
		r.late = now >= h.promptDeadline()
	}
	return !r.late
}

// sendDemand tells the peer when a feed has gained its first follower or lost its last one, and when the credit for
// messages has changed.
func (a *Actor) sendDemand(ctx actors.Context, p *partition) {
	d := peer.FeedDemand{Followed: len(p.messages.followers)+len(p.changes.followers) > 0, Changes: len(p.changes.followers) > 0}
	credit := a.publishingCredit(p, ctx.Now())
	if len(p.messages.followers) > 0 {
		d.Paced, d.Room = true, credit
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
				f.forget(func(r *follower) bool { return now-r.heardAt > followerTimeout })
				a.touch(f)
			}
			for f.notificationBytes > 0 && now-f.complete[0].added > notificationRetention {
				a.bytes -= f.thinOldest()
			}
			for f.oldest() != nil && now-f.oldest().added > retention {
				a.bytes -= f.dropOldest()
				f.forgetDropped()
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
