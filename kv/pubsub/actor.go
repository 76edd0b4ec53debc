package pubsub

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

// A Config describes an [Actor].
type Config struct {
	// Maps is the actor that answers a [wire.MapRequest].
	Maps actors.Ref
	// Exact makes the leaders send only the messages that have subscribers here. In return, each new channel costs a
	// round trip to the leaders. Go clients set it, because there may be many of them.
	Exact bool
	// TrackingBytes limits the memory for tracked keys. The default is 128 MiB.
	TrackingBytes int
	// Scale reduces the table of recent changes, and the size from which sets are indexed. It is for simulations.
	Scale scale.Percent
}

const (
	tickInterval = 100 * time.Millisecond
	// requestTimeout is how long a request waits for its cursors.
	requestTimeout = 5 * time.Second
	// mapInterval is the shortest time between two requests for the map while a cursor searches for its leader.
	mapInterval = 500 * time.Millisecond
)

// An Actor serves the requests of a [Hub]. It sets no timer and sends nothing while it has no subscribers, unless
// it is counting the subscribers of other nodes.
type Actor struct {
	config      Config
	now         time.Duration
	clusterMap  wire.ClusterMap
	layout      ring.Layout // the newest layout that any feed or map has shown
	firstLayout ring.Layout // the layout at the time when the first of the current channel or pattern subscriptions began
	nextMap     time.Duration
	lockedOut   bool   // see [LockedOut]
	onStop      func() // see [Actor.OnStop]
	ticking     bool
	ticks       int

	messages, changes []*cursor // by partition; empty until there is a map
	waiting           []*Conn   // the connections whose first request is not finished
	progress          bool      // a waiting request may be able to finish
	pending           []*cursor // the cursors that have messages to deliver

	subscriptions [Shard + 1]subscriptions
	shardChannels []int // the number of subscribed shard channels in each partition
	selection     wire.Selection
	topics        topicList
	narrowAt      time.Duration // when the selection may shrink again
	tracking      tracking
	recent        recentChanges
	censuses      []*census
	clients       clientServer
	late          []actors.NodeID // see audiences.go
	leaving       []uint64        // after [Shut], the IDs of the cursors whose leaders have yet to answer
}

// A connState is the part of a [Conn] that belongs to the actor.
type connState struct {
	requests []*request
	names    [Shard + 1]map[string]uint64 // the subscribed names, each with the number of the layout at its subscription
	tracker  *tracker                     // or nil
	ignored  uint64                       // see [Conn.IgnoreWriter]
	err      error                        // why the connection has ended, or nil
}

type request struct {
	conn     *Conn
	verb     verb
	kind     Kind
	names    []string
	mark     Mark // the result of a mark request, or the argument of a trackSince request
	done     func(error)
	deadline time.Duration

	selection uint64 // the version of an exact selection that has the names, once they are retained
	err       error  // why a leader has denied the request, or nil

	partitions []int // of the names, under the layout with that number
	layout     uint64
}

type tick struct{}

// NewActor returns an actor without subscribers.
func NewActor(c Config) *Actor {
	c.TrackingBytes = cmp.Or(c.TrackingBytes, 128<<20)
	a := &Actor{config: c, selection: wire.Selection{Version: 1}, tracking: tracking{scale: c.Scale}}
	if c.Exact {
		a.selection.Base, a.selection.Required = 1, 1
		a.topics.uses = map[wire.Topic]topicUse{}
	}
	return a
}

// Receive handles one message.
func (a *Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if len(a.leaving) > 0 {
		a.receiveWhileLeaving(ctx, m)
		return
	}
	a.now = ctx.Now()
	switch m := m.(type) {
	case *request:
		a.submit(ctx, m)
	case wire.FeedBatch:
		a.receiveBatch(ctx, from.Node, m)
	case message.Response:
		a.receiveSearch(ctx, from, m)
	case wire.ClusterMap:
		a.lockedOut = false
		a.adopt(ctx, m)
		a.sendCensuses(ctx)
	case LockedOut:
		a.lockedOut, a.nextMap = true, 0
		a.startOver(ctx, m.Err)
	case *census:
		a.beginCensus(ctx, m)
	case wire.CensusRequest:
		if m.Kind == wire.NodeClients {
			a.answerAboutClients(ctx, from, m)
		} else if m.Kind == wire.ClusterAudiences {
			a.countEverywhere(ctx, from, m)
		} else {
			ctx.Send(from, a.answer(m, nil))
		}
	case wire.Census:
		a.receiveCensus(ctx, from.Node, m)
	case clientServer:
		a.clients = m
	case clientQuestion:
		a.askAboutClients(ctx, m)
	case clientAnswer:
		ctx.Send(m.asker, m.census)
	case statsRequest:
		s, t := &a.subscriptions, &a.tracking
		m.done(Stats{len(s[Channel].list), len(s[Pattern].list), len(s[Shard].list), t.keys, t.items, len(t.prefixes.list)})
	case localMessage:
		a.deliverToChannel(m.channel, Message{Payload: m.payload, Local: true})
	case ignoredWriter:
		m.conn.ignored = m.writer
	case trackingLimit:
		a.tracking.maxKeys = int(m)
		a.tracking.evict(a.config.TrackingBytes)
	case tick:
		a.ticking, a.progress = false, true
		a.tick(ctx)
	case Shut:
		a.shut(ctx)
		return
	}
	if a.lacksGroups() && !a.lockedOut {
		a.askForMap(ctx, tickInterval)
		a.setTimer(ctx)
	}
	if a.progress {
		a.progress = false
		a.waiting = slices.DeleteFunc(a.waiting, func(c *Conn) bool { return a.advance(ctx, c) })
	}
	a.sendTopics(ctx)
	if len(a.waiting)+len(a.censuses)+len(a.late) > 0 {
		a.setTimer(ctx)
	}
}

func (a *Actor) setTimer(ctx actors.Context) {
	if !a.ticking {
		a.ticking = true
		ctx.After(tickInterval, tick{})
	}
}

func (a *Actor) tick(ctx actors.Context) {
	a.ticks++
	for p := range a.messages {
		a.maintain(ctx, a.messages[p], a.needsMessages(p))
		a.maintain(ctx, a.changes[p], a.tracking.follows(p))
	}
	a.deliverPending(ctx) // a cursor that blocked pending messages may have been stopped
	a.finishCensuses(ctx)
	a.probeLateNodes(ctx)
	a.narrowSelection()
	if a.config.Exact {
		a.compactTopics()
	}
}

func (a *Actor) askForMap(ctx actors.Context, pause time.Duration) {
	if a.now >= a.nextMap {
		a.nextMap = a.now + pause
		ctx.Send(a.config.Maps, wire.MapRequest{})
	}
}

func (a *Actor) adopt(ctx actors.Context, m wire.ClusterMap) {
	if m.Epoch < a.clusterMap.Epoch {
		return
	}
	a.clusterMap, a.progress = m, true
	a.learnLayout(m.Placement())
	a.addGroups(ctx, len(m.Owners))
}

// enabled reports whether all nodes are known to understand the messages of this package.
func (a *Actor) enabled() bool { return a.clusterMap.Level >= store.ApplicationLevel }

func (a *Actor) partitionOf(name string) int { return a.layout.Locate([]byte(name)) }

// partitionsOf returns the partitions of a request's names. It keeps them, because a request with many names is prepared again
// after each of its round trips.
func (a *Actor) partitionsOf(r *request) []int {
	if r.partitions == nil || r.layout != a.layout.Number {
		var distinct members[int]
		for _, name := range r.names {
			if p := a.partitionOf(name); !distinct.has(p) {
				distinct.add(p, a.config.Scale)
			}
		}
		r.partitions, r.layout = distinct.list, a.layout.Number
	}
	return r.partitions
}

func (a *Actor) submit(ctx actors.Context, r *request) {
	c := r.conn
	if r.verb == closeConn {
		a.end(c, ErrClosed)
		return
	}
	r.deadline = a.now + requestTimeout
	if c.requests = append(c.requests, r); len(c.requests) == 1 && !a.advance(ctx, c) {
		a.waiting = append(a.waiting, c)
	}
}

// advance finishes the requests of a connection in order, and reports whether none is left.
func (a *Actor) advance(ctx actors.Context, c *Conn) bool {
	for ; len(c.requests) > 0; c.requests = c.requests[1:] {
		r, err := c.requests[0], cmp.Or(c.err, c.requests[0].err)
		switch {
		case err != nil:
		case a.prepare(ctx, r):
			a.carryOut(r)
		case a.now < r.deadline:
			return false
		case a.messages != nil && !a.enabled():
			err = ErrLevel
		default:
			err = ErrUnavailable
		}
		a.releaseTopics(r)
		if r.done != nil {
			c.hub.tell(func() { r.done(err) })
		}
	}
	c.requests = nil
	return true
}

// prepare starts the cursors that a request needs, and reports whether all of them are ready.
func (a *Actor) prepare(ctx actors.Context, r *request) bool {
	if r.verb == unsubscribe || r.verb == untrack || r.verb == trackSince {
		return true
	}
	if !a.enabled() || a.lockedOut {
		a.askForMap(ctx, tickInterval)
		return false
	}
	if a.lacksGroups() {
		return false
	}
	if r.verb == mark {
		return a.prepareMark(ctx)
	}
	cursors, ready := a.changes, true
	if r.verb == subscribe {
		cursors, ready = a.messages, a.widenSelection(ctx, r)
	}
	if r.verb == track || r.kind == Shard {
		for _, p := range a.partitionsOf(r) {
			c := cursors[p]
			a.use(ctx, c)
			ready = ready && c.state == following && !a.silent(c) && c.layoutAfter == 0
		}
		return ready
	}
	// A transaction or a script can publish in any partition, so the request needs all cursors. A guessed position is
	// enough, because a partition without a leader must not block all subscriptions.
	for p := range cursors {
		c := cursors[p]
		a.use(ctx, c)
		ready = ready && (c.state == following || c.state == guessed)
	}
	return ready
}

func (a *Actor) carryOut(r *request) {
	switch r.verb {
	case subscribe:
		for _, name := range r.names {
			a.subscribe(r.conn, r.kind, name)
		}
		a.selection.Required = max(a.selection.Required, r.selection)
		r.conn.hub.announce() // the subscriber has missed the earlier messages
	case unsubscribe:
		for _, name := range r.names {
			a.unsubscribe(r.conn, r.kind, name)
		}
	case track:
		for _, key := range r.names {
			a.tracking.add(r.conn, a.partitionOf(key), key)
		}
		a.tracking.evict(a.config.TrackingBytes)
	case broadcast:
		a.tracking.addPrefixes(r.conn, r.names)
		r.conn.hub.announce()
	case mark:
		r.mark = a.recent.take(a.config.Scale.Count(changeBuckets))
	case trackSince:
		a.trackSince(r.conn, r.mark, r.names)
	case untrack:
		a.tracking.remove(r.conn)
	}
}

// end releases what a connection holds. Its remaining requests fail.
func (a *Actor) end(c *Conn, err error) {
	if c.err != nil {
		return
	}
	c.err, a.progress = err, a.progress || len(c.requests) > 0
	for kind := range c.names {
		for _, name := range sorted(c.names[kind]) {
			a.unsubscribe(c, Kind(kind), name)
		}
	}
	a.tracking.remove(c)
}

// lose ends connections and notifies their receivers. The list may contain duplicates.
func (a *Actor) lose(conns []*Conn, err error) {
	for _, c := range conns {
		if c.err == nil {
			a.end(c, err)
			c.hub.tell(func() { c.receiver.Lost(err) })
		}
	}
}

// loseAll ends all connections, and fails their requests.
func (a *Actor) loseAll(ctx actors.Context, err error) {
	s := &a.subscriptions
	a.lose(slices.Concat(s[Channel].conns(), s[Pattern].conns(), s[Shard].conns(), a.tracking.conns.list, a.waiting), err)
	for _, c := range a.waiting {
		a.advance(ctx, c)
	}
	a.waiting = nil
}

func sorted[V any](set map[string]V) []string {
	names := make([]string, 0, len(set))
	for name := range set { // any order: sorted below
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
