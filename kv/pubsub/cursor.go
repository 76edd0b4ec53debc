package pubsub

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// renewAfter is how long a leader may be quiet before it is asked for a batch.
	renewAfter = 500 * time.Millisecond
	// searchAfter is how long a request for a batch may go unanswered before the cursor asks all replicas for the
	// leader.
	searchAfter = 200 * time.Millisecond
	// relayAfter is how long a cursor goes without a batch before it lets replicas relay its search to the leader. This
	// node may be the only one that cannot reach the leader.
	relayAfter = time.Second
	// directInterval is how often a relayed cursor tries to reach its leader directly.
	directInterval = 2 * time.Second
	// guessAfter is how long the first subscription waits for a batch of a partition other than 0, before the cursor
	// guesses its position. It is longer than a failover.
	guessAfter = 3500 * time.Millisecond
	// maxSilence is how long connections are kept without any batch from a partition that they depend on.
	maxSilence = 5 * time.Second
	// maxCatchUp is how long a message waits for a partition whose feed is behind, but advancing. Waiting longer would
	// be useless, because feeds drop events of that age.
	maxCatchUp = time.Minute
	// linger is how long a feed is followed after its last use, so that short subscriptions are cheap.
	linger = 10 * time.Second
)

// A cursor follows one feed. It finds the leader with a linearizable read, which also gives the first position.
// It keeps its position when the leader changes.
type cursor struct {
	feed  wire.FeedID
	state cursorState
	id    uint64 // identifies the cursor's requests
	at    wire.Cursor

	leader    actors.NodeID // the node that last answered a read, or zero
	relayTo   actors.NodeID // the real leader if the node in leader only relays, and otherwise zero
	triedAt   time.Duration // when the real leader was last tried
	foundAt   raft.Stamp    // the stamp of the read that has found the leader
	searching bool
	askedAt   time.Duration // when the leader was asked for a batch, if asked is set
	asked     bool
	roundTrip time.Duration // the time that the last answer took; it extends searchAfter for a distant leader
	heardAt   time.Duration // when the last batch arrived, or when the cursor started
	usedAt    time.Duration

	// counted is where the last batch began, and receivers holds the number of receivers of each of its messages. The
	// next request reports both to the leader, where the publishers wait for these counts.
	counted   wire.Cursor
	receivers []uint64
	positions []wire.Cursor // the [wire.FeedBatch.Positions] of that batch

	// doubtful is the stamp of the first read that a leader has answered after a guess. A message up to that stamp may
	// be older or newer than the subscriptions.
	doubtful raft.Stamp

	// These fields are for a feed of messages: see order.go.
	pending      []store.Event // the rest of the last batch
	pendingSince time.Duration // when it last took a batch or delivered an event
	loggedBy     actors.NodeID // the [Message.LoggedBy] of that batch
	selection    uint64        // the [wire.FeedBatch.Selection] of that batch
	delivered    raft.Stamp    // no message up to this stamp is still to be delivered
	nextRound    store.StepID  // no message of a round before this one is still to be delivered
	layout       uint64        // the number of the layout under which its next message was published

	// These fields are for an exact selection.
	known         uint64       // the version that the leader has
	eager         bool         // a message of another cursor waits for the next batch
	expectedRound store.StepID // other feeds have shown that nextRound will reach this round

	// The remaining fields are for a feed of changes. The cursor has reported every key that has changed since the mark
	// namedSince.
	namedSince Mark
	// layoutAfter, unless zero, is the end of a gap in the feed, during which the layout may have changed. It is
	// cleared when a later read has shown the layout.
	layoutAfter raft.Stamp
	late        bool // the cursor started after connections began to track prefixes, so they may have missed changes
}

type cursorState uint8

const (
	idle       cursorState = iota
	starting               // the cursor has no position yet
	guessed                // no leader has sent a batch, and the position may be too early
	confirming             // the position comes from the leader, but its feed has not answered yet
	following
)

// use starts a cursor if it is idle, and keeps it running for the time linger.
func (a *Actor) use(ctx actors.Context, c *cursor) {
	if c.state == idle {
		*c = cursor{feed: c.feed, state: starting, id: ctx.Rand(), heardAt: a.now}
		a.search(ctx, c)
		a.setTimer(ctx)
	}
	c.usedAt = a.now
}

func (a *Actor) stop(ctx actors.Context, c *cursor) {
	c.leave(ctx, false)
	*c = cursor{feed: c.feed}
	a.pending = slices.DeleteFunc(a.pending, func(other *cursor) bool { return other == c })
}

// leave unregisters the cursor at its leader, so that no publisher waits for it there.
func (c *cursor) leave(ctx actors.Context, confirm bool) {
	if c.leader != 0 {
		q := wire.Follow{Feed: c.feed, ID: c.id, Leave: true, Renew: confirm, RelayTo: c.relayTo}
		ctx.Send(actors.Ref{Node: c.leader, Name: wire.FeedName}, q)
	}
}

func (a *Actor) silent(c *cursor) bool { return a.now-c.heardAt > maxSilence }

// maintain handles the timeouts of a cursor. It is called at each tick.
func (a *Actor) maintain(ctx actors.Context, c *cursor, needed bool) {
	if c.state == idle {
		return
	}
	if needed {
		c.usedAt = a.now
	}
	if len(c.pending) > 0 {
		c.heardAt = a.now // the leader sends nothing until the batch is acknowledged
		if a.hasWaitedTooLong(c) {
			a.giveUpBlocker(ctx, c)
		}
	}
	if a.now-c.usedAt > linger || (a.silent(c) && !a.outwaits(c)) {
		a.stop(ctx, c)
		return
	}
	a.setTimer(ctx)
	if !c.feed.Changes && c.feed.Partition != 0 && a.now-c.heardAt > guessAfter {
		c.guess(ctx)
	}
	switch {
	case c.searching || c.layoutAfter != 0 || (c.asked && a.now-c.askedAt >= searchAfter+c.roundTrip):
		if a.maySearch(c) {
			a.askForMap(ctx, mapInterval)
			a.search(ctx, c)
		}
	case !c.asked && a.shouldRenew(c):
		a.follow(ctx, c, true)
	}
	if c.relayTo != 0 && a.now-c.triedAt >= directInterval {
		c.triedAt = a.now
		a.read(ctx, c, c.relayTo)
	}
}

// guess lets subscriptions continue without a cursor's first batch. A cursor that has found its leader forgets that leader,
// because only a new read shows which messages may be older than those subscriptions.
func (c *cursor) guess(ctx actors.Context) {
	if c.state == starting || c.state == confirming {
		c.leave(ctx, false)
		c.state, c.leader, c.relayTo, c.searching = guessed, 0, 0, true
	}
}

// maySearch reports whether a cursor may search at this tick. The searches of many clients would overload a leader that
// is only slow, so a client searches at every tick only just after it has started or its leader has stepped down.
func (a *Actor) maySearch(c *cursor) bool {
	const clientSearchTicks = 4
	isUrgent := c.leader == 0 && a.now-c.heardAt < relayAfter
	return !a.config.Exact || isUrgent || a.ticks%clientSearchTicks == 0
}

// shouldRenew reports whether a cursor should ask its quiet leader for a batch. A client renews all its cursors at the
// same tick, so that the requests to one node share a packet.
func (a *Actor) shouldRenew(c *cursor) bool {
	quiet := a.now - c.heardAt
	if a.config.Exact && quiet < 2*renewAfter {
		return quiet >= tickInterval && a.ticks%int(renewAfter/tickInterval) == 0
	}
	return quiet >= renewAfter
}

// outwaits handles a partition that has been silent for too long, and reports whether its cursor keeps waiting. It
// closes the connections that depend on that partition, and invalidates its tracked keys. Subscribers of channels and
// patterns are closed only if it is partition 0, through which PUBLISH goes.
func (a *Actor) outwaits(c *cursor) bool {
	p := c.feed.Partition
	err := fmt.Errorf("%w: no contact with the leader of partition %d for %v", ErrLost, p, maxSilence)
	if c.feed.Changes {
		a.tracking.invalidatePartition(p)
		a.lose(a.tracking.prefixes.conns(), err)
		return false
	}
	a.loseShardSubscribers(p, err)
	if p == 0 {
		a.loseSubscribers(err)
	}
	return p != 0
}

// search asks all replicas for a read, which only a leader serves. Without a directory group, the map may never
// learn that a partition has moved, so a search that has failed once asks all members.
func (a *Actor) search(ctx actors.Context, c *cursor) {
	if q := a.searchRequest(c); q.Relay {
		detour.AskHolders(ctx, &a.clusterMap.Map, c.feed.Partition, q)
	}
	if c.searching && !a.clusterMap.Elastic() {
		for _, m := range a.clusterMap.Members {
			a.read(ctx, c, actors.NodeID(m.ID))
		}
		return
	}
	c.searching = true
	for _, node := range a.clusterMap.Holders(c.feed.Partition) {
		a.read(ctx, c, actors.NodeID(node))
	}
}

func (a *Actor) read(ctx actors.Context, c *cursor, node actors.NodeID) {
	ctx.Send(actors.Ref{Node: node, Name: message.PeerName(wire.Group(c.feed.Partition))}, a.searchRequest(c))
}

func (a *Actor) searchRequest(c *cursor) message.Request {
	q := message.Request{ID: c.id, Read: true, Relay: c.searching && a.now-c.heardAt >= relayAfter}
	if a.clusterMap.Level >= store.KeyspaceLevel {
		q.Body = fenceQuery
	}
	return q
}

// fenceQuery asks a store which rounds are over, and for its layout.
var fenceQuery = store.Command{Ops: []store.Op{store.StepHeader{}.Op(store.Try)}}.AppendTo(nil)

// decodeFence returns the first round that is not over and the layout, from the answer to [fenceQuery].
func decodeFence(answer []byte) (store.StepID, ring.Layout) {
	reply, err := store.DecodeReply(answer)
	if err != nil || len(reply.Results) == 0 {
		return store.StepID{}, ring.Layout{}
	}
	round := reply.Results[0].Fence()
	round.Attempt = 0
	return round, reply.Results[0].Layout()
}

func (a *Actor) receiveSearch(ctx actors.Context, from actors.Ref, r message.Response) {
	group, _ := message.GroupOf(detour.RouteOf(from, &r).To.Name)
	c := a.find(wire.FeedID{Partition: wire.Partition(group)}, r.ID)
	if c == nil {
		c = a.find(wire.FeedID{Partition: wire.Partition(group), Changes: true}, r.ID)
	}
	if c == nil {
		return
	}
	relayed := r.Leader != 0 && actors.NodeID(r.Leader) != from.Node // a leader names itself
	isShortcut := from.Node == c.relayTo && r.Outcome == message.Done && !relayed
	if !c.searching && c.layoutAfter == 0 && !isShortcut {
		return
	}
	if r.Outcome != message.Done {
		if c.state == starting && c.at.Stamp <= r.Stamp {
			c.at = wire.CursorAfter(r.Stamp) // the position for a guess; it is safe because a replica applies only committed entries
		}
		holders := a.clusterMap.Holders(c.feed.Partition)
		if leader := ring.NodeID(r.Leader); leader != 0 && !slices.Contains(holders, leader) && slices.Contains(holders, ring.NodeID(from.Node)) {
			a.read(ctx, c, actors.NodeID(leader)) // the partition has moved since the map was made
		}
		return
	}
	round, layout := decodeFence(r.Body)
	a.learnLayout(layout)
	if c.layoutAfter != 0 && r.Stamp >= c.layoutAfter {
		c.layoutAfter, a.progress = 0, true
	}
	if c.state == starting || c.state == guessed {
		c.delivered, c.nextRound = r.Stamp, round
		a.reachLayout(c, layout)
	}
	switch c.state {
	case starting:
		c.state, c.at = confirming, wire.CursorAfter(r.Stamp)
	case guessed:
		c.doubtful = r.Stamp // the first batch shows whether the guess has missed a message
	}
	if c.relayTo != 0 && from.Node != c.leader {
		c.leave(ctx, false)
	}
	if from.Node != c.leader {
		c.known = 0
	}
	c.leader, c.relayTo, c.foundAt, c.searching = from.Node, 0, r.Stamp, false
	if relayed {
		c.relayTo, c.triedAt = actors.NodeID(r.Leader), a.now
	}
	a.follow(ctx, c, true)
}

// find returns the running cursor of a feed if it has that id, or nil.
func (a *Actor) find(feed wire.FeedID, id uint64) *cursor {
	cursors := a.messages
	if feed.Changes {
		cursors = a.changes
	}
	if p := feed.Partition; p >= 0 && p < len(cursors) && cursors[p].state != idle && cursors[p].id == id {
		return cursors[p]
	}
	return nil
}

// follow asks the leader for the next batch, unless the last batch is still being delivered. With renew, the leader
// answers at once.
func (a *Actor) follow(ctx actors.Context, c *cursor, renew bool) {
	if len(c.pending) > 0 || c.leader == 0 {
		return
	}
	renew = renew || a.lacksTopics(c)
	c.asked, c.askedAt = renew, a.now
	q := wire.Follow{Feed: c.feed, ID: c.id, Cursor: c.at, Renew: renew, Counted: c.counted, Receivers: c.receivers, RelayTo: c.relayTo}
	if !c.feed.Changes {
		q.Selection, q.Positions, q.Eager = a.selectionFor(c), c.positions, c.eager
	}
	ctx.Send(actors.Ref{Node: c.leader, Name: wire.FeedName}, q)
}

func (a *Actor) receiveBatch(ctx actors.Context, from actors.NodeID, m wire.FeedBatch) {
	c := a.find(m.Feed, m.ID)
	if c == nil || from != c.leader {
		return
	}
	a.receiveDenials(m)
	switch {
	case m.Refusal != 0:
		a.startOver(ctx, refusalError(m.Refusal))
		return
	case m.NotLeader:
		c.leader, c.relayTo = 0, 0
		if !c.asked { // otherwise search at the next tick, to avoid a busy loop of searches and refusals
			a.search(ctx, c)
		}
		c.searching = true
		return
	case m.From != c.at:
		return // a duplicate batch
	case a.isOutdated(m.Selection):
		c.heardAt = a.now
		a.noteKnownTopics(c, m)
		a.follow(ctx, c, true)
		return
	}
	if c.asked {
		c.roundTrip = min(a.now-c.askedAt, time.Second)
	}
	confirmed := c.state == following || c.state == guessed
	a.progress = a.progress || c.state != following || a.silent(c)
	c.state, c.at, c.heardAt, c.asked, c.searching = following, m.To, a.now, false, false
	if c.feed.Changes {
		a.receiveChanges(ctx, c, m, confirmed)
	} else {
		a.noteKnownTopics(c, m)
		a.receiveMessages(ctx, c, m, confirmed)
	}
}

// receiveMessages handles the next batch of a feed of messages. If confirmed is false, no subscription relies on the
// cursor yet.
func (a *Actor) receiveMessages(ctx actors.Context, c *cursor, m wire.FeedBatch, confirmed bool) {
	switch {
	case m.Gap && !confirmed:
		a.stop(ctx, c) // restart the cursor, because it is not known which rounds lie in the gap
		a.use(ctx, c)
	case m.Gap || (m.First != 0 && m.First <= c.doubtful):
		a.abandon(ctx, c, fmt.Errorf("%w: partition %d cannot continue where the subscriber left off", ErrLost, c.feed.Partition))
	case m.To != m.From:
		if m.NotificationsLost {
			a.loseNotifications(c.feed.Partition)
		}
		c.counted, c.positions, c.selection = m.From, m.Positions, m.Selection
		c.loggedBy = 0
		if m.First > c.foundAt {
			c.loggedBy = cmp.Or(c.relayTo, c.leader)
		}
		a.accept(ctx, c, m.Events)
	}
}

func (a *Actor) receiveChanges(ctx actors.Context, c *cursor, m wire.FeedBatch, confirmed bool) {
	if !a.recent.note(m.Events) || m.Gap || !confirmed {
		c.namedSince = a.recent.now
	}
	a.learnMoves(m.Events)
	if m.Gap && a.clusterMap.Level >= store.LayoutLevel {
		c.layoutAfter = m.To.Stamp - 1
		a.search(ctx, c)
	}
	if c.late {
		c.late = false
		a.tracking.flushPrefixes()
	}
	p := c.feed.Partition
	switch {
	case m.Gap && !confirmed:
	case m.Gap:
		a.tracking.invalidatePartition(p)
		a.tracking.flushPrefixes()
	case m.To == m.From:
		return
	default:
		a.tracking.apply(p, m.Events)
	}
	a.follow(ctx, c, false)
}
