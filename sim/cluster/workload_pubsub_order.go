package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Announcers increment counters and publish messages, with single calls or in pipelines, in one partition or in
// several. The counters show in which order their commands took effect, and what a subscriber must be able to read.

const (
	// counterDB is used by no other workload.
	counterDB = firstCachedDB + 2
	// announcerStream is the call stream that models each client's single announcing connection.
	announcerStream = publisherStream + 1
	// messagesPerCall is more messages than any call publishes.
	messagesPerCall = 4
	// timeTolerance is the error of the wall clocks up to which TIME must rise.
	timeTolerance = store.MaxTimeLead * time.Microsecond / 3
)

var counters = []string{"counter-0", "counter-1", "counter-2", "counter-3"}

// announcers is the state of the announcers' workload.
type announcers struct {
	calls     int64
	delivered uint64                   // the announcements of all hubs together, because a router needs a single counter
	lives     map[actors.NodeID]int    // how often each client has crashed
	levels    map[actors.NodeID]uint64 // the highest feature level that the process of each client has been sent
	preceding map[string]counterValue  // keyed by the payload of the message that was published after the value was reached
}

// A counterValue is the value that a counter has reached, with the number of flushes before it.
type counterValue struct {
	key     string
	number  int64
	flushes int
}

// An announcement is one call of an announcer.
type announcement struct {
	run     *run
	client  actors.Ref
	number  int64 // in the order of submission
	sent    time.Duration
	flushes int
	// keepsOrder is the result of [run.keepsMessageOrder] when the call was submitted.
	keepsOrder bool
	counters   []string
	payloads   []string
}

// countScript increments its keys, runs the command that is given in its arguments, and returns TIME and the counters.
var countScript = store.NewScript([]byte(`local now = redis.call('time')
local results = {now[1] * 1000000 + now[2]}
for i, key in ipairs(KEYS) do results[i + 1] = redis.call('incr', key) end
redis.call(unpack(ARGV))
return results`))

func (r *run) startAnnouncers() {
	r.pushes.announcers = announcers{lives: map[actors.NodeID]int{}, levels: map[actors.NodeID]uint64{}, preceding: map[string]counterValue{}}
	r.world.Observe(sim.KindsOf(sim.Crashed), func(e *sim.Event) {
		r.pushes.lives[e.Node]++
		delete(r.pushes.levels, e.Node)
	})
	r.world.Observe(sim.KindsOf(sim.Received), func(e *sim.Event) {
		if m, isMap := e.Message.(wire.ClusterMap); isMap && e.To.Name == clientName {
			r.pushes.levels[e.Node] = max(r.pushes.levels[e.Node], m.Level)
		}
	})
	r.repeat("announcer", r.plan.Work.Publishing/2, r.announceAtRandom)
	r.repeat("write and announce", r.plan.Work.Publishing/4, r.writeAndAnnounce)
}

func (r *run) announceAtRandom(chance *sim.Stream) {
	client := r.clients[chance.IntN(len(r.clients))]
	var calls []*router.Call
	for range 1 + chance.IntN(2)*chance.IntN(4) {
		r.pushes.calls++
		a := &announcement{run: r, client: client, number: r.pushes.calls, sent: r.world.Now(), flushes: r.pushes.messages.Flushes()}
		a.keepsOrder = r.keepsMessageOrder(client.Node)
		ops := a.draw(chance)
		store.SetDB(ops, counterDB)
		calls = append(calls, &router.Call{Ops: ops, Stream: announcerStream, Pipelined: true, Ordered: true, Timeout: usualTimeout, Done: a.done})
	}
	r.world.Send(client, router.Submit{Calls: calls})
}

// keepsMessageOrder reports whether a client and all servers know of the feature level at which rounds order their messages.
func (r *run) keepsMessageOrder(client actors.NodeID) bool {
	if r.level >= store.CorrectionLevel {
		return true
	}
	isBehind := func(n actors.NodeID) bool { return r.fleet.probes.processes[n].m.Level < store.CorrectionLevel }
	return r.pushes.levels[client] >= store.CorrectionLevel && r.allPartitionsHave(store.CorrectionLevel) && !slices.ContainsFunc(r.servers, isBehind)
}

// draw returns a single message, a script or a transaction.
func (a *announcement) draw(chance *sim.Stream) []store.Op {
	form := chance.IntN(5)
	if form == 0 {
		return []store.Op{a.drawMessage(chance)}
	}
	first := chance.IntN(len(counters))
	a.counters = counters[first:min(first+1+chance.IntN(2), len(counters))]
	if form < 3 {
		var args [][]byte
		for _, key := range a.counters {
			args = append(args, []byte(key))
		}
		return []store.Op{countScript.Op(append(args, a.drawMessage(chance).Args...), len(a.counters), false)}
	}
	ops := []store.Op{{Kind: store.Begin, Key: []byte(a.counters[0])}}
	for _, key := range a.counters {
		ops = append(ops, store.Op{Kind: store.Add, Key: []byte(key), Delta: 1})
	}
	for range 1 + chance.IntN(2)*chance.IntN(messagesPerCall-1) {
		ops = append(ops, a.drawMessage(chance))
	}
	return ops
}

func (a *announcement) drawMessage(chance *sim.Stream) store.Op {
	command := "PUBLISH"
	if chance.Chance(0.3) {
		command = "SPUBLISH"
	}
	op := a.run.newMessage(command, channels[chance.IntN(len(channels))])
	a.payloads = append(a.payloads, string(op.Args[2]))
	return op
}

// done reports the sequence numbers of a finished call's messages to the checks.
func (a *announcement) done(c *router.Call) {
	failed := slices.ContainsFunc(c.Results, func(r store.Result) bool { return r.Code != store.OK })
	if c.Err != nil || failed || a.run.excuses(exempt.BelowFeatureLevel, !a.keepsOrder) {
		return
	}
	connection := fmt.Sprintf("client %v with a crash count of %d", a.client.Node, a.run.pushes.lives[a.client.Node])
	places := []check.Place{{Sequence: connection, Number: a.number}}
	microseconds, numbers := a.parse(c)
	for i, key := range a.counters {
		if a.flushes != a.run.pushes.messages.Flushes() || i >= len(numbers) {
			break
		}
		at := check.Place{Sequence: fmt.Sprintf("%s with a flush count of %d", key, a.flushes), Number: numbers[i]}
		places = append(places, at)
		if microseconds != 0 && !a.run.excuses(exempt.UnequalClocks, !a.run.clocksWithin(timeTolerance, a.sent)) {
			a.run.pushes.messages.TimeRead(at, microseconds)
		}
	}
	for i, payload := range a.payloads {
		own := slices.Clone(places)
		for j := range own {
			own[j].Number = own[j].Number*messagesPerCall + int64(i)
		}
		a.run.pushes.messages.Placed(payload, a.sent, own...)
	}
}

// parse returns the TIME of a call, if it is a script, and the numbers of its counters.
func (a *announcement) parse(c *router.Call) (microseconds int64, numbers []int64) {
	if !c.Ops[0].IsScript() {
		for i := range a.counters {
			numbers = append(numbers, c.Results[1+i].Number)
		}
		return 0, numbers
	}
	results, _, _ := reply.Parse(c.Results[0].Value)
	for _, item := range results.Items {
		n, _ := redis.ParseInt(item.Text)
		numbers = append(numbers, n)
	}
	if len(numbers) == 0 { // the script failed after its first write
		return 0, nil
	}
	return numbers[0], numbers[1:]
}

// writeAndAnnounce increments a counter, and publishes through any client when that is acknowledged.
func (r *run) writeAndAnnounce(chance *sim.Stream) {
	value := counterValue{key: counters[chance.IntN(len(counters))], flushes: r.pushes.messages.Flushes()}
	message := r.newMessage("PUBLISH", channels[chance.IntN(len(channels))])
	submit := func(op store.Op, done func(*router.Call)) {
		client := r.clients[chance.IntN(len(r.clients))]
		r.world.Send(client, router.Submit{Calls: []*router.Call{{Ops: []store.Op{op}, Timeout: usualTimeout, Done: done}}})
	}
	submit(store.Op{Kind: store.Add, DB: counterDB, Key: []byte(value.key), Delta: 1}, func(c *router.Call) {
		if c.Err != nil || c.Results[0].Code != store.OK {
			return
		}
		value.number = c.Results[0].Number
		r.pushes.preceding[string(message.Args[2])] = value
		submit(message, func(*router.Call) {})
	})
}

// replicaSession returns a session like the session of a new connection to the replica port of the connection's node.
func (c *connection) replicaSession() *router.Session {
	c.run.pushes.delivered += c.hub.Announcements() - c.counted
	c.counted = c.hub.Announcements()
	session := router.NewSession(router.SessionConfig{Pooled: true})
	session.CatchUp(c.run.pushes.delivered)
	return session
}

// readAnnounced reads the counter that a message announces, as a connection to the subscriber's replica port would.
func (c *connection) readAnnounced(payload string) {
	want, announces := c.run.pushes.preceding[payload]
	if !announces || c.run.world.Now() >= c.run.plan.Duration {
		return
	}
	get := store.Op{Kind: store.Get, DB: counterDB, Key: []byte(want.key)}
	read := &router.Call{Ops: []store.Op{get}, Session: c.replicaSession(), Timeout: usualTimeout, Done: func(read *router.Call) {
		if read.Err != nil {
			return
		}
		got, _ := redis.ParseInt(read.Results[0].Value)
		if got < want.number && !c.run.excuses(exempt.FlushedCounter, want.flushes != c.run.pushes.messages.Flushes()) {
			c.run.failf(check.AnnouncedWritesVisible, "%s read %d from %s after %q, which was published after it became %d",
				c.name, got, want.key, payload, want.number)
		}
	}}
	c.run.world.Send(c.run.clients[c.received%len(c.run.clients)], router.Submit{Calls: []*router.Call{read}})
}
