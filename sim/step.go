package sim

import (
	"fmt"
	"runtime/debug"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim/internal/stacktrace"
)

// wake schedules the next step of a node, if it has anything to do and none is scheduled.
func (n *node) wake() {
	if n.stepSeq != 0 || !n.up || n.paused || (n.current == nil && len(n.ready) == 0) {
		return
	}
	n.stepSeq = n.world.schedule(max(n.world.now, n.free), nodeSteps, n.index)
}

// step calls Receive or Flush of one actor once, and then keeps the node busy for a while. Anything may happen between
// two steps, including a crash.
func (n *node) step(seq uint64) {
	if seq != n.stepSeq {
		return // the step belongs to an earlier incarnation
	}
	n.stepSeq = 0
	if n.paused {
		return
	}
	if n.current == nil {
		n.beginRun()
	}
	n.free = n.world.now
	a := n.current
	if !n.receiveNext(a) {
		n.current = nil
		if a.flusher != nil && n.received && !a.stopped {
			n.call(a, nil, nil, 0)
		}
		if n.up {
			a.ready()
		}
	}
	if n.up {
		n.wake()
	}
}

// beginRun draws which actor runs next, and the maximum number of messages that it receives before it is flushed. Runs
// of a single message are made common, because they separate messages that are nearly always handled together.
func (n *node) beginRun() {
	last := len(n.ready) - 1
	i := n.schedule.IntN(last + 1)
	a := n.ready[i]
	n.ready[i] = n.ready[last]
	n.ready = n.ready[:last]
	n.current, n.received, a.queued = a, false, false
	n.runLeft = 1
	if !n.schedule.Chance(0.25) {
		n.runLeft += n.schedule.IntN(n.world.config.RunMax)
	}
	n.runLeft = min(n.runLeft, a.mail.len())
}

// receiveNext delivers the next message of the current run to the actor, and returns false if there is none.
func (n *node) receiveNext(a *actor) bool {
	for n.runLeft > 0 {
		n.runLeft--
		e := a.mail.pop()
		if m, ok := n.world.open(e); ok {
			n.received, a.started = true, true
			n.call(a, e.from, m, e.packet)
			return true
		}
	}
	return false
}

// call delivers m to the actor, or flushes the actor if from is nil. It charges the node for the time.
func (n *node) call(a *actor, from *address, m actors.Message, packet uint64) {
	w := n.world
	w.stats.Steps++
	cost := n.schedule.Between(n.cost/2, n.cost*3/2)
	n.free = w.now + cost
	w.stats.Busy += cost
	if from != nil {
		w.recordReceived(a, from, m, packet)
	} else {
		w.recordActor(Flushed, a)
	}
	w.acting = a
	a.handle(from, m)
	w.acting = nil
	if n.dying {
		n.end(n.free) // the messages that it sent before the crash count as having left
	}
}

// handle runs the code of the actor. A panic ends the node, not the world.
func (a *actor) handle(from *address, m actors.Message) {
	returned := false
	defer func() {
		if !returned { // calling recover after every step would take noticeable time
			a.node.recovered(a.ref.Name, recover())
		}
	}()
	if from != nil {
		a.code.Receive(&a.context, from.ref, m)
	} else {
		a.flusher.Flush(&a.context)
	}
	returned = true
}

// Ask makes an [actors.Answerer] answer a question now, and reports whether it did. An actor does not answer if it is
// in a turn, does not exist, or is on a paused node. Ask must not be called from within an actor.
func (w *World) Ask(to actors.Ref, question actors.Message) (answered bool) {
	n := w.mustNode(to.Node)
	a := n.actors[to.Name]
	if a == nil || !a.started || n.paused || n.current == a {
		return false
	}
	answerer, ok := a.code.(actors.Answerer)
	if !ok {
		return false
	}
	w.acting, a.answering = a, true
	n.runProtected(to.Name, func() { answered = answerer.Answer(&a.context, question) })
	w.acting, a.answering = nil, false
	if n.dying {
		n.end(w.now)
		return false
	}
	return answered
}

// runProtected runs f as code of the node outside any actor. A panic in f ends the node.
func (n *node) runProtected(what string, f func()) {
	defer func() { n.recovered(what, recover()) }()
	f()
}

// recovered ends the node because of the panic value v, unless v is nil.
func (n *node) recovered(name string, v any) {
	if v != nil && !n.dying { // a panic after the node has crashed does not count
		n.panicked(name, fmt.Sprint(v), stacktrace.Trim(debug.Stack()))
	}
}

// panicked ends the node because its code broke an invariant.
func (n *node) panicked(name, what string, stack []byte) {
	w := n.world
	w.stats.Panics++
	w.record(Panicked, n.id, mixString(0, name), 0)
	if w.observed(Panicked) {
		e := w.event(Panicked, n.id)
		e.From, e.Text, e.Stack = actors.Ref{Node: n.id, Name: name}, what, stack
		w.notify(e)
	}
	if n.up {
		n.end(w.now)
	}
}

// halt ends the node at the end of the current call.
func (n *node) halt(a *actor, err error) {
	w := n.world
	n.dying = true
	w.stats.Halts++
	w.record(Halted, n.id, a.hash, mixString(0, err.Error()))
	if w.observed(Halted) {
		e := w.event(Halted, n.id)
		e.From, e.Err = a.context.self, err
		w.notify(e)
	}
}

// recordReceived records that the actor handles m.
func (w *World) recordReceived(a *actor, from *address, m actors.Message, packet uint64) {
	w.record(Received, a.node.id, a.hash, mix(from.hash, packet))
	if w.observed(Received) {
		seen := w.event(Received, a.node.id)
		seen.From, seen.To, seen.Message, seen.Packet = from.ref, a.ref, m, packet
		w.notify(seen)
	}
}

// recordActor records an event whose only detail is the actor.
func (w *World) recordActor(kind Kind, a *actor) {
	w.record(kind, a.node.id, a.hash, 0)
	if w.observed(kind) {
		e := w.event(kind, a.node.id)
		e.To = a.context.self
		w.notify(e)
	}
}
