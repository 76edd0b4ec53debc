package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A caller models a part of an application that uses one service repeatedly while servers are absent. It retries a call
// that fails. Its keys and channels are separate from the workload's. Half of the callers have their own router, so
// that no other kind of call can find the new leader for them.
type caller struct {
	run    *run
	wait   *wait
	period *servicePeriod // in which it runs
	client actors.Ref     // the client on whose machine it runs
	router actors.Ref     // the client's router, or the caller's own router
	chance *sim.Stream
	think  time.Duration // the longest time between two uses of the service
}

const (
	// busyThink is the think time of most callers.
	busyThink = 600 * time.Millisecond
	// idleThink is the think time in a quarter of the plans. It lets groups quiesce between calls.
	idleThink = 4 * time.Second
	// callerTimeout leaves the retries to the router for as long as the guarantee allows.
	callerTimeout = serviceLimit + time.Second
	// callerPrefix is the prefix of the keys and channels of the callers.
	callerPrefix = "caller-"
)

// startCallers lets every client use each partition, and each feature that the workload uses.
func (r *run) startCallers() {
	w := &r.plan.Work
	hasFeatures := r.allPartitionsHave(store.Level)
	mayRefuseData := r.plan.Limits.Memory+r.plan.Volume() > 0
	r.excuses(exempt.NewCluster, !hasFeatures)
	for _, client := range r.clients {
		for p := range r.partitions() {
			// The write is a deletion, which even a full node accepts.
			write, read := store.Op{Kind: store.Delete, Key: r.keyIn(p)}, store.Op{Kind: store.Get, Key: r.keyIn(p)}
			r.newCaller(client, fmt.Sprint("writing to partition ", p)).cycle(nil, write)
			r.newCaller(client, fmt.Sprint("reading partition ", p)).cycle(nil, read)
			if hasFeatures && mayRefuseData {
				r.newCaller(client, fmt.Sprint("adding data to partition ", p)).cycle(nil, store.Op{Kind: store.Put, Key: r.keyIn(p), Value: []byte("x")})
			}
			if w.Sessions > 0 {
				r.newCaller(client, fmt.Sprint("using a session in partition ", p)).cycle(router.NewSession(router.SessionConfig{}), read, write)
			}
		}
		if hasFeatures && r.partitions() > 1 {
			r.newCaller(client, "writing across partitions").writeAcross()
		}
		if hasFeatures && w.Blocking > 0 {
			r.newCaller(client, "waiting for a job").consume()
		}
		if hasFeatures && w.Publishing > 0 {
			r.newCaller(client, "waiting for a message").listen()
		}
	}
}

func (r *run) newCaller(client actors.Ref, activity string) *caller {
	c := &caller{
		run: r, client: client, router: client, think: busyThink, period: r.service.period,
		wait:   r.service.newWait("client %d, %s,", clientOf(client.Node), activity),
		chance: r.world.Stream("caller", uint64(r.service.started)),
	}
	if r.plan.Seed.Stream("idle callers").Chance(0.25) {
		c.think = idleThink
	}
	if c.chance.Chance(0.5) {
		c.router = r.world.Spawn(client.Node, fmt.Sprint("client/caller-", r.service.started), router.NewActor(r.drawClientConfig(c.chance)))
	}
	return c
}

func (c *caller) stopped() bool { return c.run.service.period != c.period }

// later calls f after the think time, unless the callers have stopped by then.
func (c *caller) later(f func()) {
	c.run.world.After(c.chance.Between(0, c.think), func() {
		if !c.stopped() {
			f()
		}
	})
}

// insist repeats a call until it is answered or the callers stop.
func (c *caller) insist(session *router.Session, ops []store.Op, answered func()) {
	if c.stopped() {
		return
	}
	c.run.service.calls++
	done := func(call *router.Call) {
		c.run.service.calls--
		if c.isService(call) {
			answered()
		} else {
			c.run.world.After(probeAgain, func() { c.insist(session, ops, answered) })
		}
	}
	c.run.world.Send(c.router, router.Submit{Calls: []*router.Call{{Ops: ops, Session: session, Timeout: callerTimeout, Done: done}}})
}

// deliver is [caller.insist] for the partner's job or message. If there is no room for it, the caller has nothing to wait for.
func (c *caller) deliver(op store.Op, ended func(isRefused bool)) {
	if c.stopped() {
		return
	}
	c.run.service.calls++
	c.wait.writer = c.partner()
	done := func(call *router.Call) {
		c.run.service.calls--
		lacksRoom := refusedForSpace(call) || (call.Err == nil && outcomeOf(call.Results) == store.OutOfMemory)
		switch {
		case c.run.excuses(exempt.CallersWithoutRoom, lacksRoom && c.run.plan.Limits.Memory+c.run.plan.Volume() > 0):
			c.wait.served()
			ended(true)
		case c.isService(call):
			ended(false)
		default:
			c.run.world.After(probeAgain, func() { c.deliver(op, ended) })
		}
	}
	c.run.world.Send(c.partner(), router.Submit{Calls: []*router.Call{{Ops: []store.Op{op}, Timeout: callerTimeout, Done: done}}})
}

// isService reports whether an answer counts as service. Only new data may be refused, and only for lack of capacity.
// Refusals beside a disk that another program has filled are left to [check.MinorityContained].
func (c *caller) isService(call *router.Call) bool {
	isFull := func(a plan.Absence) bool { return a.Kind == plan.FullDisk }
	switch {
	case refusedForSpace(call) && c.run.excuses(exempt.RefusalBesideFullDisk, slices.ContainsFunc(c.run.currentAbsences(), isFull)):
		return true
	case call.Err != nil:
		return false
	case call.Ops[0].Kind == store.Put:
		return !c.run.refusedDespiteCapacity(call)
	}
	return call.Results[0].Code != store.DiskFull
}

// use makes one call after the think time, and measures the wait for its answer.
func (c *caller) use(session *router.Session, ops []store.Op, next func()) {
	c.later(func() {
		c.wait.begin()
		c.wait.writer = c.router
		if ops[0].Kind == store.Get {
			c.wait.writer = actors.Ref{}
		}
		c.insist(session, ops, func() {
			c.wait.served()
			next()
		})
	})
}

// cycle runs some operations in turn, repeatedly.
func (c *caller) cycle(session *router.Session, ops ...store.Op) {
	c.use(session, []store.Op{ops[0]}, func() { c.cycle(session, slices.Concat(ops[1:], ops[:1])...) })
}

// writeAcross writes to two partitions at once, which needs the coordinator.
func (c *caller) writeAcross() {
	first := c.chance.IntN(c.run.partitions())
	second := (first + 1) % c.run.partitions()
	c.use(nil, []store.Op{{Kind: store.Delete, Key: c.run.keyIn(first)}, {Kind: store.Delete, Key: c.run.keyIn(second)}}, c.writeAcross)
}

// partner returns the client that sends this caller its jobs and messages.
func (c *caller) partner() actors.Ref {
	return c.run.clients[(slices.Index(c.run.clients, c.client)+1)%len(c.run.clients)]
}

// consume blocks on a queue, and lets another client push a job later. The wait lasts from the push to the pop. A pop
// that fails may have taken its job, so the next pop gets a new job.
func (c *caller) consume() {
	queue := fmt.Sprint(callerPrefix, clientOf(c.client.Node))
	var pop *router.Call
	var block func()
	block = func() {
		if c.stopped() {
			return
		}
		pushed, popped := false, false
		pop = &router.Call{Ops: []store.Op{doOp("BLPOP", queue, "0")}, Block: true, Timeout: callerTimeout}
		pop.Done = func(call *router.Call) {
			popped = true
			if call.Err == nil && pushed {
				c.wait.served()
			}
			c.run.world.After(probeAgain, block)
		}
		c.run.world.Send(c.router, router.Submit{Calls: []*router.Call{pop}})
		c.later(func() {
			if pushed = !popped; pushed {
				c.wait.begin()
				c.deliver(doOp("RPUSH", queue, "job"), func(isRefused bool) {
					if isRefused && !popped {
						c.run.world.Send(c.router, router.Unblock{Call: pop})
					}
				})
			}
		})
	}
	block()
	c.run.service.stops = append(c.run.service.stops, func() { c.run.world.Send(c.router, router.Unblock{Call: pop}) })
}

// A listener is a caller that subscribes on one server. Like a client behind a load balancer, it moves to the next server
// only when its connection is closed. It implements [pubsub.Receiver].
type listener struct {
	*caller
	channel string
	servers []actors.NodeID
	next    int // the index of the next server
	conn    *pubsub.Conn
}

// listen subscribes, and lets another client publish. The wait lasts from the publication of a message until any
// message arrives.
func (c *caller) listen() {
	l := &listener{caller: c, channel: fmt.Sprint(callerPrefix, clientOf(c.client.Node)), servers: c.run.reachableServers()}
	for _, a := range c.run.currentAbsences() {
		l.servers = slices.DeleteFunc(l.servers, func(n actors.NodeID) bool {
			return c.run.excuses(exempt.FlappingSubscriber, a.Kind == plan.Flapping && a.Node == int(n))
		})
	}
	l.next = c.chance.IntN(len(l.servers))
	l.subscribe()
	c.later(l.publish)
	c.run.service.stops = append(c.run.service.stops, func() { l.conn.Close() })
}

func (l *listener) subscribe() {
	if l.stopped() {
		return
	}
	conn := l.run.newHub(l.servers[l.next%len(l.servers)]).Open(l)
	l.conn, l.next = conn, l.next+1
	conn.Subscribe(pubsub.Channel, []string{l.channel}, func(err error) {
		if err != nil && l.conn == conn {
			l.Lost(err)
		}
	})
}

// publish sends a message, and keeps sending more until one arrives, because a message is lost if there is no
// subscriber at that moment.
func (l *listener) publish() {
	l.wait.begin()
	l.deliver(l.run.newMessage("PUBLISH", l.channel), func(bool) {
		l.run.world.After(probeAgain, func() {
			if l.wait.waiting {
				l.publish()
			} else {
				l.later(l.publish)
			}
		})
	})
}

// Message ends the wait.
func (l *listener) Message(pubsub.Message) { l.wait.served() }

// Invalidate is never called, because a listener tracks no keys.
func (l *listener) Invalidate([][]byte) {}

// Lost moves the listener to the next server.
func (l *listener) Lost(error) {
	lost := l.conn
	l.run.world.After(probeAgain, func() {
		if l.conn == lost && !l.stopped() {
			lost.Close()
			l.subscribe()
		}
	})
}
