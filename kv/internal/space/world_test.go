package space

import (
	"container/heap"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A world runs actors in virtual time. Unlike the simulator, it never encodes or copies a message, so a long entry costs no
// more than a short entry.
type world struct {
	chance  *rand.Rand
	now     time.Duration
	events  eventQueue
	serial  int
	running map[actors.Ref]*process

	mailboxDelay time.Duration // the longest delay of a message within a node
	links        [nodes + 1][nodes + 1]link
}

// A link carries the messages from one node to another in order.
type link struct{ latency, lastArrival time.Duration }

type event struct {
	at     time.Duration
	serial int
	run    func()
}

type eventQueue []*event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(*event)) }

func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || (q[i].at == q[j].at && q[i].serial < q[j].serial)
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

func (w *world) after(d time.Duration, run func()) {
	w.serial++
	heap.Push(&w.events, &event{w.now + d, w.serial, run})
}

// upTo draws a duration between zero and limit.
func (w *world) upTo(limit time.Duration) time.Duration {
	return time.Duration(w.chance.Int64N(int64(limit) + 1))
}

// runUntil reports whether done, which is called after each event, has returned true within the time limit.
func (w *world) runUntil(done func() bool, limit time.Duration) bool {
	for end := w.now + limit; !done(); {
		e := heap.Pop(&w.events).(*event)
		w.now = e.at
		e.run()
		if w.now > end {
			return false
		}
	}
	return true
}

// A process is a running actor, and that actor's context.
type process struct {
	actors.Context // nil, because the model's actors call no other methods

	world       *world
	self        actors.Ref
	actor       actors.Actor
	disk        actors.Disk
	lastArrival time.Duration // of a message from its own node
	stopped     bool
}

func (w *world) spawn(self actors.Ref, a actors.Actor) *process {
	p := &process{world: w, self: self, actor: a}
	w.running[self] = p
	p.post(self, actors.Started{})
	return p
}

// stop ends all actors of a node.
func (w *world) stop(node actors.NodeID) {
	for ref, p := range w.running { // any order
		if ref.Node == node {
			p.stopped = true
			delete(w.running, ref)
		}
	}
}

// post delivers a message after a random delay, behind the earlier messages that took the same way.
func (p *process) post(from actors.Ref, m actors.Message) {
	w := p.world
	last, delay := &p.lastArrival, w.upTo(w.mailboxDelay)
	if from.Node != p.self.Node {
		l := &w.links[from.Node][p.self.Node]
		last, delay = &l.lastArrival, delay+l.latency
	}
	*last = max(*last, w.now+delay)
	w.after(*last-w.now, func() { p.receive(from, m) })
}

func (p *process) receive(from actors.Ref, m actors.Message) {
	if p.stopped {
		return
	}
	p.actor.Receive(p, from, m)
	if f, ok := p.actor.(actors.Flusher); ok {
		f.Flush(p)
	}
}

func (p *process) Send(to actors.Ref, m actors.Message) {
	if receiver := p.world.running[to]; receiver != nil {
		receiver.post(p.self, m)
	}
}

func (p *process) After(d time.Duration, m actors.Message) (cancel func()) {
	cancelled := false
	p.world.after(d, func() {
		if !cancelled {
			p.receive(p.self, m)
		}
	})
	return func() { cancelled = true }
}

func (p *process) Self() actors.Ref   { return p.self }
func (p *process) Now() time.Duration { return p.world.now }
func (p *process) Wall() time.Time    { return time.Unix(1e9, 0).Add(p.world.now) }
func (p *process) Rand() uint64       { return p.world.chance.Uint64() }
func (p *process) Disk() actors.Disk  { return p.disk }
func (p *process) Log() *slog.Logger  { return slog.New(slog.DiscardHandler) }
func (p *process) Mark(string)        {}
