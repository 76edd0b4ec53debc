package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The workloads of pub/sub and client tracking run beside the threads. Their connections use a server's pubsub actor as
// its Redis front end would, and their commands go through the clients.

// pushes is the state of the pub/sub and tracking workloads.
type pushes struct {
	messages    *check.Messages
	connections []*connection // the open connections
	opened      int
	published   int
	notifying   bool          // keyspace notifications are on
	expiring    int           // how many watched or rising keys were written with a TTL
	disturbedAt time.Duration // see [run.watchDisturbances]
	electedAt   time.Duration // when a group last applied the first entry after a change of leader
	layouts     []committedLayout
	announcers
}

// A committedLayout is a layout, with the time at which it was committed.
type committedLayout struct {
	ring.Layout
	at time.Duration
}

// A connection is a subscriber or a cache on one server, or a subscriber on a client. It implements [pubsub.Receiver].
type connection struct {
	run *run
	*pubsub.Conn
	hub    *pubsub.Hub
	name   string
	server actors.NodeID
	ended  bool // it is closed, or its server has stopped
	lost   bool

	openedAt      time.Duration
	shardChannels []string // all that it has asked for

	subscriber *check.Subscriber // nil unless it has a subscription
	shards     *check.Subscriber // nil unless it has subscribed to shard channels as well
	watcher    *check.KeyWatcher // nil unless it has subscribed to keyspace notifications
	inbox      *check.Inbox
	received   int
	counted    uint64 // how many of the hub's announcements are included in announcers.delivered
	cache      *cache // nil unless it tracks keys
}

const (
	connectionsPerServer = 2
	// meanConnectionLife is long enough for most connections to meet a fault.
	meanConnectionLife = 10 * time.Second
	anyChannel         = "channel-*"
	// publisherStream is the call stream of publishers. It is above the streams of the threads.
	publisherStream = 100
	// settlePushes is longer than a server keeps following a feed that it no longer needs.
	settlePushes = 11 * time.Second
)

var channels = []string{"channel-0", "channel-1", "channel-2", "channel-3"}

func (r *run) newHub(n actors.NodeID) *pubsub.Hub {
	to := actors.Ref{Node: n, Name: pubsub.Name}
	if u := r.userOn(n); u != nil {
		to = u.subscriptions()
	}
	return pubsub.NewHub(func(m actors.Message) { r.world.Send(to, m) }, nil)
}

func (r *run) connect(n actors.NodeID) *connection {
	r.pushes.opened++
	c := &connection{run: r, name: fmt.Sprintf("connection %d on node %v", r.pushes.opened, n), server: n, hub: r.newHub(n)}
	c.openedAt = r.world.Now()
	c.Conn = c.hub.Open(c)
	r.pushes.connections = append(r.pushes.connections, c)
	return c
}

func (c *connection) close() {
	if !c.ended {
		c.end()
		c.Close()
	}
}

func (c *connection) end() {
	c.ended = true
	c.run.pushes.connections = slices.DeleteFunc(c.run.pushes.connections, func(other *connection) bool { return other == c })
}

// endConnections ends the connections of a server whose process has exited.
func (r *run) endConnections(server actors.NodeID) {
	for _, c := range slices.Clone(r.pushes.connections) {
		if c.server == server {
			c.end()
		}
	}
}

// Message checks a message, even while the connection is being closed.
func (c *connection) Message(m pubsub.Message) {
	c.received++
	if c.watcher != nil && !c.lost {
		c.watcher.Received(strings.TrimPrefix(string(m.Channel), keyChannelPrefix), string(m.Payload))
		return
	}
	if c.subscriber == nil || c.lost {
		c.run.failf(check.MessagesGapless, "%s received %q without a confirmed subscription", c.name, m.Payload)
		return
	}
	subscriber := c.subscriber
	if m.Kind == pubsub.Shard && c.shards != nil {
		subscriber = c.shards
	}
	subscriber.Received(m.Kind == pubsub.Shard, string(m.Channel), string(m.Payload))
	c.inbox.Add(string(m.Payload))
	c.readAnnounced(string(m.Payload))
}

// Lost ends all guarantees for the connection, so it checks that the loss has a valid reason.
func (c *connection) Lost(err error) {
	if !c.mayFail(err) {
		c.run.failf(check.SubscribersStay, "%s was closed without a recent fault: %v", c.name, err)
	}
	c.lost = true
	c.end()
}

// mayFail reports whether a connection has a valid reason to be closed or refused now.
func (c *connection) mayFail(err error) bool {
	r, since := c.run, max(c.run.world.Now()-serviceLimit, 0)
	cutOwnLink := func(s *plan.Strike) bool {
		return s.Kind == plan.CutClient && c.server == actors.ClientBit|actors.NodeID(s.Struck) && s.At+s.For >= since
	}
	wasDisturbed := r.wasDisturbed(since) || slices.ContainsFunc(r.struck, cutOwnLink)
	missesMessages := errors.Is(err, pubsub.ErrLost) && r.newLeaderMayLackMessages()
	return c.isDenied(err) || r.excuses(exempt.MovedShardChannel, c.hasMovedChannel()) ||
		r.excuses(exempt.SubscriberAfterFault, wasDisturbed) || r.excuses(exempt.SmallFeed, missesMessages)
}

// newLeaderMayLackMessages reports whether a leader has just been elected, and had little memory for messages as a follower.
func (r *run) newLeaderMayLackMessages() bool {
	const smallFeedBytes = 32 << 10
	isSmall := r.plan.Limits.Feed > 0 && r.plan.Limits.Feed < smallFeedBytes
	return isSmall && r.pushes.electedAt > 0 && r.world.Now()-r.pushes.electedAt < time.Second
}

// wasDisturbed reports whether the servers have been disturbed since a time. A change of leader is no disturbance.
func (r *run) wasDisturbed(since time.Duration) bool {
	strikeLasted := func(s *plan.Strike) bool {
		return s.At+s.For >= since && disturbsServers(s.Kind) && s.Kind != plan.Transfer
	}
	absenceLasted := func(a plan.Absence) bool { return a.From > 0 && (a.To == 0 || a.To >= since) }
	return r.pushes.disturbedAt > since || slices.ContainsFunc(r.struck, strikeLasted) || slices.ContainsFunc(r.plan.Absent, absenceLasted)
}

// watchDisturbances records the events after which subscribers may be disconnected. Each lasts until the running replicas have
// caught up.
func (r *run) watchDisturbances() {
	r.world.Observe(sim.KindsOf(sim.Crashed, sim.Halted, sim.Panicked, sim.Restarted), func(e *sim.Event) {
		if !e.Node.IsClient() {
			r.pushes.disturbedAt = e.At
		}
	})
	terms := map[check.Group]raft.Term{}
	r.world.Observe(sim.KindsOf(sim.Shown, sim.Sent), func(e *sim.Event) {
		applied, _ := e.Message.(Applied)
		if g := check.Group(applied.Group); applied.Entry.Term > terms[g] {
			if terms[g] > 0 { // a group's first leader has no earlier messages to lack
				r.pushes.electedAt = e.At
			}
			terms[g] = applied.Entry.Term
		}
		if _, hasFetched := e.Message.(snapshot.Fetched); !e.Node.IsClient() && (hasFetched || applied.Entry.Kind == raft.Membership) {
			r.pushes.disturbedAt = e.At
		}
	})
	consensus, committed := r.monitor.consensus, map[int]int{}
	r.monitor.polls = append(r.monitor.polls, func() {
		for p := range r.partitions() {
			isBehind := func(n actors.NodeID) bool {
				return r.world.Up(n) && consensus.AppliedBy(groupAt(p), check.Node(n)) < committed[p]
			}
			if slices.ContainsFunc(r.holdersOf(p), isBehind) && r.wasDisturbed(max(r.world.Now()-electionTimeout, 0)) {
				r.pushes.disturbedAt = r.world.Now()
			}
			committed[p] = consensus.Committed(groupAt(p))
		}
	})
}

// hasMovedChannel reports whether a shard channel of the connection has moved. Its node may know of a change of the layout
// only some time after that change has ended.
func (c *connection) hasMovedChannel() bool {
	newest, first := c.run.layout(), committedLayout{Layout: c.run.places.Placement()}
	for _, l := range slices.Backward(slices.Concat([]committedLayout{first}, c.run.pushes.layouts)) {
		if slices.ContainsFunc(c.shardChannels, func(name string) bool { return l.Locate([]byte(name)) != newest.Locate([]byte(name)) }) {
			return true
		}
		if !l.Changing() && l.at < c.openedAt-serviceLimit {
			break
		}
	}
	return false
}

// startPushes starts the workloads that the plan has.
func (r *run) startPushes() {
	w := &r.plan.Work
	if w.Publishing+w.Tracking+w.Notifications == 0 {
		return
	}
	r.world.Observe(sim.KindsOf(sim.Crashed, sim.Halted, sim.Panicked), func(e *sim.Event) { r.endConnections(e.Node) })
	r.watchDisturbances()
	if w.Publishing+w.Notifications > 0 {
		r.watchMessages()
	}
	if w.Notifications > 0 {
		r.keepConnected("watcher", (*connection).watchKeys)
		r.keepClientsConnected("watching client", (*connection).watchKeys)
		r.repeat("watched write", w.Notifications, r.writeWatchedKeys)
		r.repeat("burst", burstShare*w.Notifications, r.writeBurst)
	}
	if w.Publishing > 0 {
		r.keepConnected("subscriber", (*connection).subscribeAtRandom)
		r.keepClientsConnected("subscribing client", (*connection).subscribeAtRandom)
		r.repeat("brief subscriber", w.Publishing/20, r.subscribeBriefly)
		r.repeat("publisher", w.Publishing, r.publishAtRandom)
		r.startAnnouncers()
	}
	if w.Tracking > 0 {
		r.keepConnected("cache", (*connection).cacheAtRandom)
		r.repeat("cached write", w.Tracking, r.writeCachedKey)
		r.repeat("cached read", 2*w.Tracking, r.readCachedKey)
	}
}

func (r *run) watchMessages() {
	r.pushes.messages = check.NewMessages(r.world.Now, r.addViolation)
	r.monitor.contract.Messages, r.pushes.messages.Exemptions = r.pushes.messages, &r.exemptions
}

// repeat calls f until the faults end. The rate is the given fraction of the rate of the threads' operations.
func (r *run) repeat(purpose string, share float64, f func(*sim.Stream)) {
	chance, mean := r.world.Stream(purpose), time.Duration(float64(r.plan.Work.Pause)/share)/time.Duration(len(r.threads))
	var turn func()
	turn = func() {
		if r.world.Now() < r.plan.Duration {
			f(chance)
			r.world.After(1+chance.Exp(mean), turn)
		}
	}
	turn()
}

// keepConnected opens connections to random servers, and replaces each after a while or when it has ended. Some plans
// have only one connection, so that servers also stop and start following the feeds.
func (r *run) keepConnected(purpose string, begin func(*connection, *sim.Stream)) {
	count := connectionsPerServer * len(r.servers)
	if r.world.Stream(purpose + " count").Chance(0.25) {
		count = 1
	}
	r.keepConnectedTo(&r.servers, count, purpose, begin)
}

// keepConnectedTo keeps a number of connections to a list of nodes, which may change.
func (r *run) keepConnectedTo(nodes *[]actors.NodeID, count int, purpose string, begin func(*connection, *sim.Stream)) {
	for i := range count {
		chance := r.world.Stream(purpose, uint64(i))
		var c *connection
		var until time.Duration
		var turn func()
		turn = func() {
			if r.world.Now() >= r.plan.Duration {
				return
			}
			if n := (*nodes)[chance.IntN(len(*nodes))]; (c == nil || c.ended || r.world.Now() > until) && r.world.Up(n) {
				if c != nil {
					c.leave(chance)
				}
				c, until = r.connect(n), r.world.Now()+chance.Exp(meanConnectionLife)
				begin(c, chance)
			}
			r.world.After(chance.Between(time.Millisecond, time.Second), turn)
		}
		r.world.After(chance.Between(time.Millisecond, time.Second), turn)
	}
}

// leave closes a connection, or ends its subscription and leaves it open.
func (c *connection) leave(chance *sim.Stream) {
	if c.ended || c.subscriber == nil || chance.Chance(0.5) {
		c.close()
		return
	}
	c.Unsubscribe(pubsub.Pattern, []string{anyChannel}, nil)
	c.Unsubscribe(pubsub.Shard, channels, nil)
	c.Unsubscribe(pubsub.Channel, channels, func(error) { c.subscriber, c.shards = nil, nil })
}

func (c *connection) subscribeAtRandom(chance *sim.Stream) {
	names := channels[chance.IntN(len(channels)):]
	kind, names := pubsub.Kind(chance.IntN(3)), names[:1+chance.IntN(len(names))]
	if kind == pubsub.Pattern {
		names = []string{anyChannel}
	}
	c.subscribe(kind, names...)
	if kind != pubsub.Shard && chance.Chance(0.5) {
		c.subscribe(pubsub.Shard, channels...)
	}
}

func (c *connection) subscribe(kind pubsub.Kind, names ...string) {
	matches := func(shard bool, channel string) bool {
		return shard == (kind == pubsub.Shard) &&
			(slices.Contains(names, channel) || (kind == pubsub.Pattern && slices.Contains(channels, channel)))
	}
	c.request(kind, names, func(err error) {
		switch {
		case err != nil:
			c.refused(err)
		case c.subscriber != nil:
			c.shards = c.run.pushes.messages.Subscribed(c.name, matches)
		default:
			c.subscriber = c.run.pushes.messages.Subscribed(c.name, matches)
			c.inbox = c.run.pushes.messages.NewInbox(c.name)
		}
	})
}

// request asks for subscriptions.
func (c *connection) request(kind pubsub.Kind, names []string, done func(error)) {
	if kind == pubsub.Shard {
		c.shardChannels = append(c.shardChannels, names...)
	}
	c.Subscribe(kind, names, done)
}

// refused closes a connection whose request has failed.
func (c *connection) refused(err error) {
	lacksLevel := errors.Is(err, pubsub.ErrLevel) && c.run.elastic()
	if !c.ended && !c.run.excuses(exempt.BelowFeatureLevel, lacksLevel) && (errors.Is(err, pubsub.ErrLevel) || !c.mayFail(err)) {
		c.run.failf(check.SubscribersStay, "%s was refused without a recent fault: %v", c.name, err)
	}
	c.close()
}

func (r *run) newMessage(command, channel string) store.Op {
	r.pushes.published++
	return doOp(command, channel, fmt.Sprint("message-", r.pushes.published))
}

// publishScript runs the command that is given in its arguments, which is what [check.Messages] expects of a script.
var publishScript = store.NewScript([]byte("return redis.call(unpack(ARGV))"))

// publishAtRandom publishes with a single command, in a pipeline, or in a script or transaction of any partition. Some
// transactions are undone.
func (r *run) publishAtRandom(chance *sim.Stream) {
	channel := func() string { return channels[chance.IntN(len(channels))] }
	var calls []*router.Call
	for range 1 + chance.IntN(2)*chance.IntN(3) {
		key := []byte(channel())
		ops := []store.Op{{Kind: store.Begin, Key: key}, r.newMessage("PUBLISH", channel()), r.newMessage("SPUBLISH", string(key))}
		switch chance.IntN(6) {
		case 0, 1:
			ops = ops[1:2]
		case 2:
			ops = ops[2:]
		case 3:
			ops = append(ops, store.Op{Kind: store.Require, Key: key, Version: 1})
		case 4:
			ops = []store.Op{publishScript.Op(append([][]byte{key}, ops[1].Args...), 1, false)}
		}
		calls = append(calls, &router.Call{Ops: ops, Stream: publisherStream, Pipelined: true, Timeout: usualTimeout, Done: r.checkCounts})
	}
	hasScript := slices.ContainsFunc(calls, func(c *router.Call) bool { return store.HasScript(c.Ops) })
	if r.logins != nil && !hasScript && chance.Chance(r.plan.Work.Users) {
		r.logins.users[chance.IntN(len(r.logins.users))].publish(calls)
	} else {
		r.submitAnywhere(chance, calls...)
	}
}

func (r *run) submitAnywhere(chance *sim.Stream, calls ...*router.Call) {
	r.world.Send(r.clients[chance.IntN(len(r.clients))], router.Submit{Calls: calls})
}

func (r *run) checkCounts(c *router.Call) {
	for i, result := range c.Results {
		if c.Ops[i].Kind == store.Do && result.Code == store.OK {
			r.pushes.messages.Counted(string(c.Ops[i].Args[2]), receivers(result))
		}
	}
}

func receivers(r store.Result) int {
	n, _ := redis.ParseInt(strings.Trim(string(r.Value), ":\r\n"))
	return int(n)
}

// checkPushes waits until every connection that is still open has caught up, and closes it.
func (r *run) checkPushes() {
	var rule string
	var behind error
	earliest, latest, isKnown := r.clockRange(0, r.world.Now())
	clockError := latest - earliest - r.world.Now()
	awaitsFlush := r.excuses(exempt.ClockErrors, r.pushes.notifying && !isKnown)
	caughtUp := func() bool {
		behind = nil
		for _, c := range r.pushes.connections {
			for _, s := range []*check.Subscriber{c.subscriber, c.shards} {
				if s != nil && behind == nil {
					rule, behind = check.SubscribersCatchUp, s.Missing()
				}
			}
			if c.watcher != nil && behind == nil && !awaitsFlush {
				rule, behind = check.SubscribersCatchUp, c.watcher.Missing()
			}
			if c.cache != nil && behind == nil {
				rule, behind = check.CachesCoherent, c.findStale()
			}
		}
		return behind == nil
	}
	if r.plan.Work.Tracking > 0 {
		r.world.RunUntil(r.over, longestCachedTTL)
	}
	if r.pushes.expiring > 0 {
		r.world.RunUntil(r.over, longestWatchedTTL*time.Millisecond+clockError)
	}
	catchUp := func() {
		if limit := healLimit + r.extraTime(); !r.eventually(limit, caughtUp) {
			r.failf(rule, "%v, %v after healing", behind, limit)
		}
	}
	catchUp()
	if awaitsFlush { // a flush empties the caches, so they were checked first
		r.insist(check.Progress, router.Everywhere, store.Op{Kind: store.Clear, OnlyDB: true}, store.OK)
		awaitsFlush = false
		catchUp()
	}
	for _, c := range slices.Clone(r.pushes.connections) {
		c.close()
	}
	if r.pushes.messages != nil {
		r.pushes.messages.CheckOrder()
	}
	if r.plan.Work.Tracking > 0 || r.pushes.expiring > 0 { // a leader removes an expired key that nobody reads up to a second late
		r.world.RunUntil(r.over, time.Second)
	}
}

// checkPushDrills checks the guarantees that hold only without faults, and that a leader change by itself disconnects
// no subscriber.
func (r *run) checkPushDrills() {
	const enoughBytes = 1000 // for the few messages and keys of a drill
	l, w := r.plan.Limits, r.plan.Work
	isTiny := min(cmp.Or(l.Feed, enoughBytes), cmp.Or(l.Tracked, enoughBytes)) < enoughBytes
	if w.Publishing+w.Tracking+w.Notifications == 0 || !r.runsDrills() || r.excuses(exempt.DrillExceedsLimits, isTiny) {
		return
	}
	var steps []step
	if r.plan.Work.Publishing > 0 {
		steps = append(steps, step{"quiet client", (*drill).quietClient})
		steps = append(steps, step{"counted receivers", (*drill).countedReceivers}, step{"subscribed failover", (*drill).subscribedFailover})
	}
	if r.plan.Work.Tracking > 0 {
		steps = append(steps, step{"invalidations", (*drill).invalidations})
	}
	if r.pushes.notifying {
		steps = append(steps, step{"outlasted burst", (*drill).outlastedBurst}, step{"announced expiry", (*drill).announcedExpiry})
	}
	if steps != nil {
		r.world.RunUntil(r.over, settlePushes)
		r.play(steps)
	}
}

// open returns a connection that is closed when the drill ends.
func (d *drill) open(n actors.NodeID) *connection {
	c := d.run.connect(n)
	d.cleanup = append(d.cleanup, c.close)
	return c
}

// subscribeEverywhere gives each server a subscriber of the drill's channel.
func (d *drill) subscribeEverywhere() (all []*connection) {
	for _, n := range d.run.servers {
		c := d.open(n)
		c.subscribe(pubsub.Channel, d.tag)
		d.run.waitFor(func() bool { return c.subscriber != nil || c.ended }, healLimit)
		d.require(c.subscriber != nil, check.SubscribersStay, "%s could not subscribe", c.name)
		all = append(all, c)
	}
	return all
}

// publish publishes in the drill's partition, and returns the number of receivers.
func (d *drill) publish() int {
	return receivers(d.do(store.Op{Kind: store.Begin, Key: d.key("")}, d.run.newMessage("PUBLISH", d.tag))[1])
}

func (d *drill) countedReceivers() {
	d.publish()
	all := d.subscribeEverywhere()
	began := d.run.world.Now()
	count := d.publish()
	d.require(count == len(all), check.ReceiversCounted, "a message had a receiver count of %d instead of %d", count, len(all))
	d.require(d.run.world.Now()-began < promptly, check.ReceiversCounted, "a publisher waited for %v", d.run.world.Now()-began)
	for _, c := range all {
		d.require(c.received == 1, check.MessagesGapless, "%s received %d messages; one was published after it had subscribed", c.name, c.received)
	}
	var answer pubsub.Answer
	d.run.newHub(d.run.servers[0]).Ask(pubsub.Question{About: pubsub.Counts, Names: []string{d.tag}}, func(a pubsub.Answer) { answer = a })
	d.run.waitFor(func() bool { return answer.Counts != nil }, healLimit)
	d.require(slices.Equal(answer.Counts, []int{len(all)}), check.ReceiversCounted, "the nodes reported %v subscribers instead of %d", answer.Counts, len(all))
}

func (d *drill) subscribedFailover() {
	if d.lacks(len(d.followers()) < 2) {
		return
	}
	all := d.subscribeEverywhere()
	d.publish()
	d.changeLeader(d.followers()[0])
	d.publish()
	d.changeLeader(0)
	d.publish()
	for _, c := range all {
		d.run.waitFor(func() bool { return c.received == 3 || c.ended }, healLimit)
		d.require(c.received == 3 || (c.ended && !c.lost), check.SubscribersStay, "%s received %d of 3 messages around leader changes", c.name, c.received)
	}
}
