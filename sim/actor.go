package sim

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// An actor is one actor of one incarnation of a node.
type actor struct {
	node    *node
	code    actors.Actor
	flusher actors.Flusher // the same value as code, if that is a Flusher
	address
	mail      mailbox
	queued    bool // it is in node.ready
	started   bool // it has received a message
	answering bool // it is in a call of Answer
	stopped   bool
	timers    int // how many of its timers are in the queue
	context   context
}

// An address is the reference of an actor, with its hash for the trace.
type address struct {
	ref  actors.Ref
	hash uint64
}

func addressOf(r actors.Ref) address { return address{r, hashRef(r)} }

// An envelope is a message in a mailbox. A timer's message stays in the timer instead, so that the timer can still be
// cancelled. Envelopes are filled and read in place, because copying them would cost more than most steps do.
type envelope struct {
	from    *address
	message actors.Message
	timer   uint64 // the timer's ID, or 0
	slot    uint32 // the timer's slot
	packet  uint64 // the packet's number, or 0
}

// spawn starts an actor, which receives Started from the given spawner.
func (n *node) spawn(from *address, name string, code actors.Actor) actors.Ref {
	self := actors.Ref{Node: n.id, Name: name}
	if n.actors[name] != nil {
		panic(fmt.Sprintf("the actor name %v is already in use", self))
	}
	a := &actor{node: n, code: code, address: addressOf(self)}
	a.flusher, _ = code.(actors.Flusher)
	if r, holds := code.(actors.Releaser); holds {
		n.releasers = append(n.releasers, r)
	}
	if n.random[name] == nil {
		n.random[name] = n.world.Stream("rand", uint64(n.id), n.incarnation, mixString(0, name))
	}
	a.context = context{actor: a, self: self, rand: n.random[name]}
	n.actors[name] = a
	n.order = append(n.order, a)
	n.world.recordActor(Spawned, a)
	a.post(from, actors.Started{})
	return self
}

// post puts m into the mailbox. It returns the envelope, or nil if the actor has stopped.
func (a *actor) post(from *address, m actors.Message) *envelope {
	if a.stopped {
		return nil // an observer of m crashed the node
	}
	e := a.mail.push()
	e.from, e.message, e.timer, e.packet = from, m, 0, 0
	if a.node.current != a {
		a.ready()
	}
	a.node.wake()
	return e
}

// ready queues the actor for a run if it has mail.
func (a *actor) ready() {
	if a.queued || a.stopped || a.mail.len() == 0 {
		return
	}
	a.queued = true
	a.node.ready = append(a.node.ready, a)
}

// stop ends the actor. Its pending timers and its mail are discarded.
func (a *actor) stop() {
	for a.mail.len() > 0 {
		a.node.world.open(a.mail.pop()) // this frees the slots of timers
	}
	a.stopped = true
	a.node.world.cancelled += a.timers
	a.timers = 0
}

// A mailbox is a queue of envelopes in a ring buffer.
type mailbox struct {
	ring []envelope // its length is a power of two
	head uint32
	tail uint32
}

func (m *mailbox) len() int { return int(m.tail - m.head) }

// push adds an envelope for the caller to fill.
func (m *mailbox) push() *envelope {
	if m.len() == len(m.ring) {
		m.grow()
	}
	e := &m.ring[m.tail&uint32(len(m.ring)-1)]
	m.tail++
	return e
}

// pop removes the oldest envelope, which is valid until the next push.
func (m *mailbox) pop() *envelope {
	e := &m.ring[m.head&uint32(len(m.ring)-1)]
	m.head++
	return e
}

func (m *mailbox) grow() {
	ring := make([]envelope, max(8, 2*len(m.ring)))
	n := uint32(m.len())
	for i := range n {
		ring[i] = m.ring[(m.head+i)&uint32(len(m.ring)-1)]
	}
	m.ring, m.head, m.tail = ring, 0, n
}

// A context implements [actors.Context] for one actor.
type context struct {
	actor *actor
	self  actors.Ref
	rand  *Stream
	disk  actors.Disk
	log   *slog.Logger
}

var _ actors.Context = (*context)(nil)

// Self implements [actors.Context].
func (c *context) Self() actors.Ref { return c.self }

// Now implements [actors.Context].
func (c *context) Now() time.Duration { return c.actor.node.clock.Now() }

// Wall implements [actors.Context].
func (c *context) Wall() time.Time { return c.actor.node.clock.Wall() }

// Rand implements [actors.Context].
func (c *context) Rand() uint64 { return c.rand.Uint64() }

// BulkLane implements [actors.LaneMeter]. Without [Lanes], data counts as arrived once it is sent, as in a transport that
// cannot ask its kernel.
func (c *context) BulkLane(to actors.NodeID) actors.Lane {
	if lanes := c.actor.node.world.lanes; lanes != nil {
		return lanes.BulkLane(c.self.Node, to)
	}
	sent := c.actor.node.bulkBytes[to]
	return actors.Lane{Queued: sent, Carried: sent}
}

// Send implements [actors.Context].
func (c *context) Send(to actors.Ref, m actors.Message) {
	if !c.effect() {
		return
	}
	a := c.actor
	n := a.node
	if to.Node == n.id {
		a.sendLocal(to, m)
	} else if receiver := n.world.node(to.Node); receiver != nil {
		a.sendRemote(receiver, to, m)
	} else {
		n.world.recordSent(n, c.self, a.hash, to, hashRef(to), m) // the destination does not exist, so the message is dropped
	}
}

// After implements [actors.Context].
func (c *context) After(d time.Duration, m actors.Message) (cancel func()) {
	if !c.effect() || c.actor.stopped {
		return func() {}
	}
	a := c.actor
	slot, id := a.after(d, m)
	return func() { a.cancel(slot, id) }
}

// Spawn implements [actors.Context].
func (c *context) Spawn(name string, code actors.Actor) actors.Ref {
	if !c.effect() {
		return actors.Ref{Node: c.self.Node, Name: name}
	}
	return c.actor.node.spawn(&c.actor.address, name, code)
}

// Stop implements [actors.Context].
func (c *context) Stop(ref actors.Ref) {
	if c.effect() {
		c.actor.node.stop(ref)
	}
}

// Disk implements [actors.Context].
func (c *context) Disk() actors.Disk {
	if c.disk == nil {
		c.disk = c.actor.openDisk()
	}
	return c.disk
}

// Halt implements [actors.Context].
func (c *context) Halt(err error) {
	if c.effect() {
		c.actor.node.halt(c.actor, err)
	}
}

// Log implements [actors.Context].
func (c *context) Log() *slog.Logger {
	if c.log == nil {
		c.log = c.actor.node.world.config.Log.With("node", c.self.Node, "actor", c.self.Name)
	}
	return c.log
}

// Mark implements [actors.Context]. A mark does not count as an effect, so that adding marks to code does not move the
// point at which a node crashes.
func (c *context) Mark(name string) {
	if c.alive() {
		c.actor.node.world.recordMark(c.actor, name)
	}
}

// alive reports whether the actor's next action still takes effect. The node may have crashed in the middle of this
// call.
func (c *context) alive() bool {
	n := c.actor.node
	if n.world.acting != c.actor {
		panic(fmt.Sprintf("%v used its context after the call that received it had returned", c.self))
	}
	return !n.dying
}

// effect is like alive, for an action that counts toward a planned crash; see [World.CrashAfter].
func (c *context) effect() bool {
	n := c.actor.node
	if !c.alive() {
		return false
	}
	if c.actor.answering {
		panic(fmt.Sprintf("%v sent a message, set a timer or used its disk while it answered a question", c.self))
	}
	if n.crash.effects > 0 {
		n.crash.effects--
		n.dying = n.crash.effects == 0
	}
	return true
}
