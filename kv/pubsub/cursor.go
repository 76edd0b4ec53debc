package pubsub

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// renewAfter is how long a leader may be quiet before it is asked for a batch.
	renewAfter = 500 * time.Millisecond
	// searchAfter is how long a leader may leave that unanswered before all replicas are asked who leads.
	searchAfter = 200 * time.Millisecond
	// relayAfter is how long a cursor goes without a batch before it lets replicas relay its search. The link to the leader
	// may be cut for this node alone.
	relayAfter = time.Second
	// directInterval is how often a relayed cursor tries to reach its leader directly.
	directInterval = 2 * time.Second
	// guessAfter is how long the first subscription waits for a partition other than 0. It is longer than a failover.
	guessAfter = 3500 * time.Millisecond
	// maxSilence is how long connections are kept without news from a partition that they depend on.
	maxSilence = 5 * time.Second
	// maxCatchUp is how long a message waits for a partition whose feed is behind, but advances. Feeds keep no event longer.
	maxCatchUp = time.Minute
	// linger is how long a feed is followed after its last use, so that short subscriptions are cheap.
	linger = 10 * time.Second
)

// A cursor follows one feed. It finds the leader with a linearizable read, which also gives the first position.
// It keeps its position when the leader changes.
type cursor struct {
	feed  wire.FeedID
	state cursorState
	id    uint64 // of its requests
	at    wire.Cursor

	leader    actors.NodeID // that last answered a read, or zero
	relayTo   actors.NodeID // the real leader if that node only relays, and otherwise zero
	triedAt   time.Duration // when the real leader was last tried
	searching bool
	askedAt   time.Duration // when the leader was asked for a batch, if asked is set
	asked     bool
	roundTrip time.Duration // of the last answer; a distant leader must not be searched for again and again
	heardAt   time.Duration // of the last batch, or when the cursor started
	usedAt    time.Duration

	// The last batch, for the publishers that wait for its counts.
	counted   wire.Cursor
	receivers []uint64

	// After a guess, a message up to the stamp of the first read may be older or newer than the subscriptions.
	doubtful raft.Stamp

	// Of a feed of messages: see order.go.
	pending      []kv.Event    // the rest of the last batch
	pendingSince time.Duration // when it last took a batch or delivered an event
	selection    uint64        // the [wire.FeedBatch.Selection] of that batch
	delivered    raft.Stamp    // no message up to this stamp is still to be delivered
	nextRound    kv.StepID     // and no message of an earlier round
	layout       uint64        // the number of the layout under which its next message was published

	// Of a feed of changes: the first mark after which the cursor has named all changed keys.
	namedSince Mark
	// layoutAfter is the end of a gap in which the layout may have changed, until a later read has shown the layout.
	layoutAfter raft.Stamp
	late        bool // it has started after the prefixes that need it
}

type cursorState uint8

const (
	idle       cursorState = iota
	starting               // it has no position
	guessed                // no leader has sent a batch, and it has the position of a replica, which may be too early
	confirming             // it has the leader's position, and the feed has not answered yet
	following
)

// use starts a cursor unless it runs, and keeps it running for a while.
func (a *Actor) use(ctx actors.Context, c *cursor) {
	if c.state == idle {
		*c = cursor{feed: c.feed, state: starting, id: ctx.Rand(), heardAt: a.now}
		a.search(ctx, c)
		a.setTimer(ctx)
	}
	c.usedAt = a.now
}

func (a *Actor) stop(ctx actors.Context, c *cursor) {
	c.leave(ctx)
	*c = cursor{feed: c.feed}
	a.pending = slices.DeleteFunc(a.pending, func(other *cursor) bool { return other == c })
}

// leave ends the following at the cursor's leader, so that no publisher waits for it there.
func (c *cursor) leave(ctx actors.Context) {
	if c.leader != 0 {
		ctx.Send(actors.Ref{Node: c.leader, Name: wire.FeedName}, wire.Follow{Feed: c.feed, ID: c.id, Leave: true, RelayTo: c.relayTo})
	}
}

func (a *Actor) silent(c *cursor) bool { return a.now-c.heardAt > maxSilence }

// maintain does what time has made due for a cursor.
func (a *Actor) maintain(ctx actors.Context, c *cursor, needed bool) {
	if c.state == idle {
		return
	}
	if needed {
		c.usedAt = a.now
	}
	if len(c.pending) > 0 {
		c.heardAt = a.now // the leader has nothing to say before the batch is acknowledged
		if a.hasWaitedTooLong(c) {
			a.giveUpBlocker(ctx, c)
		}
	}
	if a.now-c.usedAt > linger || (a.silent(c) && !a.outwaits(c)) {
		a.stop(ctx, c)
		return
	}
	a.setTimer(ctx)
	if c.state == starting && !c.feed.Changes && c.feed.Partition != 0 && a.now-c.heardAt > guessAfter {
		c.state = guessed
	}
	switch {
	case c.searching || c.layoutAfter != 0 || (c.asked && a.now-c.askedAt >= searchAfter+c.roundTrip):
		a.askForMap(ctx, mapInterval)
		a.search(ctx, c)
	case !c.asked && a.now-c.heardAt >= renewAfter:
		a.follow(ctx, c, true)
	}
	if c.relayTo != 0 && a.now-c.triedAt >= directInterval {
		c.triedAt = a.now
		a.read(ctx, c, c.relayTo)
	}
}

// outwaits gives up what depends on a silent partition, and reports whether the cursor is still needed. Subscribers of
// channels and patterns wait for all partitions except 0, through which PUBLISH goes.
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
	q := message.Request{ID: c.id, Read: true, Relay: c.searching && a.now-c.heardAt >= relayAfter}
	if a.clusterMap.Level >= kv.KeyspaceLevel {
		q.Body = fenceQuery
	}
	ctx.Send(actors.Ref{Node: node, Name: message.PeerName(wire.Group(c.feed.Partition))}, q)
}

// fenceQuery asks a store which rounds are over, and for its layout.
var fenceQuery = kv.Command{Ops: []kv.Op{kv.StepHeader{}.Op(kv.Try)}}.AppendTo(nil)

// decodeFence returns the first round that is not over and the layout, from the answer to [fenceQuery].
func decodeFence(answer []byte) (kv.StepID, ring.Layout) {
	reply, err := kv.DecodeReply(answer)
	if err != nil || len(reply.Results) == 0 {
		return kv.StepID{}, ring.Layout{}
	}
	round := reply.Results[0].Fence()
	round.Attempt = 0
	return round, reply.Results[0].Layout()
}

func (a *Actor) receiveSearch(ctx actors.Context, from actors.Ref, r message.Response) {
	group, _ := message.GroupOf(from.Name)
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
			c.at = wire.CursorAfter(r.Stamp) // for a guess: a replica applies only what is committed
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
		c.leave(ctx)
	}
	c.leader, c.relayTo, c.searching = from.Node, 0, false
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
	c.asked, c.askedAt = renew, a.now
	q := wire.Follow{Feed: c.feed, ID: c.id, Cursor: c.at, Renew: renew, Counted: c.counted, Receivers: c.receivers, RelayTo: c.relayTo}
	if !c.feed.Changes {
		q.Selection = a.selection
	}
	ctx.Send(actors.Ref{Node: c.leader, Name: wire.FeedName}, q)
}

func (a *Actor) receiveBatch(ctx actors.Context, from actors.NodeID, m wire.FeedBatch) {
	c := a.find(m.Feed, m.ID)
	switch {
	case c == nil || from != c.leader:
		return
	case m.NotLeader:
		c.leader, c.relayTo = 0, 0
		if !c.asked { // otherwise at the next tick, or the two could ask each other without pause
			a.search(ctx, c)
		}
		c.searching = true
		return
	case m.From != c.at:
		return // a repeat
	case a.isOutdated(m.Selection):
		c.heardAt = a.now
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
		a.receiveMessages(ctx, c, m, confirmed)
	}
}

// receiveMessages takes the next batch of a cursor. Nobody has relied on the cursor unless it was confirmed before.
func (a *Actor) receiveMessages(ctx actors.Context, c *cursor, m wire.FeedBatch, confirmed bool) {
	switch {
	case m.Gap && !confirmed:
		a.stop(ctx, c) // and start again, because it is not known which rounds lie in the gap
		a.use(ctx, c)
	case m.Gap || (len(m.Events) > 0 && m.First <= c.doubtful):
		a.abandon(ctx, c, fmt.Errorf("%w: partition %d cannot continue where the subscriber left off", ErrLost, c.feed.Partition))
	case m.To != m.From:
		if m.NotificationsLost {
			a.loseNotifications(c.feed.Partition)
		}
		c.counted, c.selection = m.From, m.Selection
		a.accept(ctx, c, m.Events)
	}
}

func (a *Actor) receiveChanges(ctx actors.Context, c *cursor, m wire.FeedBatch, confirmed bool) {
	if !a.recent.note(m.Events) || m.Gap || !confirmed {
		c.namedSince = a.recent.now
	}
	a.learnMoves(m.Events)
	if m.Gap && a.clusterMap.Level >= kv.LayoutLevel {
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
