package router

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/waitable"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// Unblock asks an [Actor] to end the waiting of a call with [Call.Block], as its timeout would.
// If the call is done already nothing happens.
type Unblock struct{ Call *Call }

// String names the call.
func (u Unblock) String() string { return "Unblock " + u.Call.String() }

// A waiter runs a call that blocks. It stands in line at the leaders of its keys. When its turn comes, it sends the
// command as a separate call, the pop. It has one pop at a time, and does not end before that pop. So no element is
// taken twice, or for a caller that has timed out. The pop of a waiter for a lock is the write that creates the key.
type waiter struct {
	call    *Call
	link    link[*waiter]    // in Actor.waiters
	tickets []ticket         // one, or one for each key if the command is split
	pop     *Call            // or nil
	step    message.WaitStep // the step with which the pop is sent
	// resolved is nil, or the command of a waiter for streams after its first read: see waiter_streams.go.
	resolved [][]byte

	placeless int // tickets that have never had a place
	ready     int // tickets whose turn has come

	joinedAt  time.Duration // when it last asked for all its places
	timeoutAt time.Duration // from the command's own timeout
	failAt    time.Duration // it fails then, unless it is parked or its leaders are still placing others
	parked    bool          // each ticket has had a place
	unblocked bool
	spans     bool // its command has keys in several partitions, and the cluster has a coordinator
}

// A waitingLoad is what the waiters of an actor hold.
type waitingLoad struct {
	bytes   int
	tickets int    // tickets that may need a request ID
	sent    int    // tickets that leaders know of, or will
	held    uint64 // tickets that were ever held back
}

const (
	// waiterBytesShare limits the memory of an actor's waiters, as a multiple of ActorConfig.LimitBytes. The
	// default of 2 GiB is enough for 10,000 connections that each wait on the same 1,400 short keys.
	waiterBytesShare = 16
	// ticketBytes is what a ticket and its argument take, beside the bytes of the key.
	ticketBytes = 120
	// maxWaiterKeys limits the keys of one command.
	maxWaiterKeys = 1 << 16
	// maxTickets limits the tickets of an actor with their stand-ins, whatever their bytes.
	maxTickets = 1<<indexBits - 2*maxCalls
)

// A new waiter sends its pop without waiting for a turn only if the pops to its partition take less than one in
// triesShare of the session's window. That leaves slots for other calls when many waiters arrive at once.
const triesShare = 4

// block begins a call with Block, or reports false if its command cannot wait.
func (a *Actor) block(c *Call) bool {
	if len(c.Ops) > 1 || (waitable.IsLock(&c.Ops[0]) && a.maps.current.Level < store.LimitsLevel) {
		return false
	}
	wait := waitable.WaitOf(&c.Ops[0])
	if len(wait.Keys) == 0 {
		return false
	}
	p, err := a.locate(c)
	switch {
	case len(wait.Keys) > maxWaiterKeys:
		a.reject(c, errTooManyKeys)
	case checkStreams(wait, err) != nil:
		a.reject(c, checkStreams(wait, err))
	case err != nil && len(wait.Keys) == 1: // it moves an element to another partition
		a.reject(c, err)
	case a.isPremature(c):
		a.holdBack(c)
	default:
		a.startWaiter(c, wait, p)
	}
	return true
}

// takeTickets gives w a ticket for each line that it needs. The partition of its command is p, or nil if there is none.
func (w *waiter) takeTickets(wait redis.Wait, p *partition) {
	c, a := w.call, w.call.actor
	c.layout, w.spans = a.layout.Number, p == a.coordinator
	if p == nil || w.spans || len(wait.Keys) > a.config.Scale.Count(message.MaxWaitKeys) {
		w.tickets = make([]ticket, len(wait.Keys))
		for i, key := range wait.Keys {
			p, name := a.partitions[a.partitionOf(key)], store.QualifiedKey(c.Ops[0].DB, string(key))
			if wait.Type == collection.StreamType || len(wait.Keys) == 1 {
				w.tickets[i].line = &line{partition: p, keys: []string{name}, kind: uint8(wait.Type)}
			} else {
				w.tickets[i].line = p.sharedLine(name, uint8(wait.Type))
			}
		}
	} else {
		l := &line{partition: p, keys: make([]string, len(wait.Keys)), kind: uint8(wait.Type)}
		for i, key := range wait.Keys {
			l.keys[i] = store.QualifiedKey(c.Ops[0].DB, string(key))
		}
		w.tickets = []ticket{{line: l}}
	}
	w.placeless = len(w.tickets)
	a.waiting.bytes += w.bytes()
	for i := range w.tickets {
		t := &w.tickets[i]
		t.waiter, t.link.value, t.rank = w, t, c.Stream
		t.line.retain()
	}
}

// dropTickets undoes takeTickets.
func (w *waiter) dropTickets() {
	for i := range w.tickets {
		w.tickets[i].leave()
		w.tickets[i].line.release()
	}
	w.call.actor.waiting.bytes -= w.bytes()
}

func (a *Actor) startWaiter(c *Call, wait redis.Wait, at *partition) {
	w := &waiter{call: c, joinedAt: a.now, timeoutAt: never, failAt: a.deadlineAfter(c.Timeout)}
	if wait.Timeout > 0 {
		w.timeoutAt = a.now + min(wait.Timeout, never-a.now)
	}
	c.moveTo(blocking)
	c.deadline.remove() // advance sets it from now on
	c.waiter, w.link.value = w, w
	a.waiters.pushBack(&w.link)
	w.takeTickets(wait, at)
	tickets := w.tickets
	p := tickets[0].line.partition
	leaderIsFree := p.leader != 0 && p.tickets.unsent.count == 0 && p.tickets.pops < a.config.Scale.Count(window)/triesShare
	switch {
	case a.waiting.bytes/waiterBytesShare > a.config.LimitBytes || a.waiting.tickets > maxTickets:
		w.fail(Overloaded, errTooManyWaiters)
	case tickets[0].line.isForStreams():
		w.startFirstRead()
	// Where messages may be repeated, a pop that was turned away could still run.
	case a.config.Once && !w.spans && len(tickets) == 1 && leaderIsFree && !p.needsFence():
		w.startPop(&tickets[0], message.Try)
	default:
		for i := range tickets {
			tickets[i].line.admit(&tickets[i])
		}
		w.advance()
	}
}

// bytes returns the memory of w, without its lines.
func (w *waiter) bytes() int { return w.call.bytes + len(w.tickets)*ticketBytes }

// wholeOp returns the waiter's command.
func (w *waiter) wholeOp() store.Op {
	op := w.call.Ops[0]
	if w.resolved != nil {
		op.Args = w.resolved
	}
	return op
}

// popOp returns the waiter's command, for the keys of a line alone.
func (w *waiter) popOp(l *line) store.Op {
	op := w.wholeOp()
	if !l.shared {
		return op
	}
	// The command is NAME key... timeout, or NAME timeout numkeys key... and the options.
	_, name := store.SplitKey(l.keys[0])
	args, key := op.Args, []byte(name)
	part := [][]byte{args[0], key, args[len(args)-1]}
	if len(args) > len(w.tickets)+2 {
		part = append([][]byte{args[0], args[1], []byte("1"), key}, args[3+len(w.tickets):]...)
	}
	op.Args, op.Key = part, key
	return op
}

// rejoin sends all tickets to their leaders again. They keep their places.
func (w *waiter) rejoin() {
	if w.hasMoved() {
		w.follow()
	} else {
		w.sendTickets()
	}
}

func (w *waiter) sendTickets() {
	w.joinedAt = w.call.actor.now
	for i := range w.tickets {
		w.tickets[i].send()
	}
}

// placed is called when a ticket has received its place.
func (w *waiter) placed() {
	if w.call.waiter != w { // another ticket for the same key has ended it
		return
	}
	w.call.attempts.addPart(1) // it has reached a leader, even if it never pops
	if !w.parked && w.placeless == 0 {
		w.parked = true
		if w.call.Parked != nil {
			w.call.Parked()
		}
	} else if w.ready == 0 {
		return
	}
	w.advance()
}

// over reports whether the waiter must not take an element any more. Its timeout counts only once its keys were found
// empty.
func (w *waiter) over() bool { return w.unblocked || (w.parked && w.call.actor.now >= w.timeoutAt) }

// advance ends the waiter, starts its pop or sets its timer, depending on its state.
func (w *waiter) advance() {
	a := w.call.actor
	if w.pop != nil {
		switch {
		case !w.over():
		case w.pop.failureCode() == Unavailable:
			a.finish(w.pop, nil)
		case w.pop.ticket == nil && w.pop.session != nil: // it went to the coordinator; preparePop voids the other pops
			w.pop.void()
		}
		return
	}
	if !w.parked && a.now >= w.failAt {
		w.failAt = w.lastProgress() + a.deadlineAfter(w.call.Timeout) - a.now
	}
	due := w.failAt
	if w.parked {
		due = w.timeoutAt
	}
	// Earlier keys come first, so their leaders get some time to answer. Without a coordinator, nothing else keeps that
	// order.
	ready, overtakes := w.firstReady()
	switch patience := w.joinedAt + a.config.Silence; {
	case w.over():
		w.finish([]store.Result{{Code: store.Absent}}, nil)
	case ready != nil && overtakes && a.now < patience:
		a.timers.set(&w.call.deadline, w, patience)
	case ready != nil && a.now < a.popsAfter():
		a.timers.set(&w.call.deadline, w, a.popsAfter())
	case ready != nil && w.hasMoved():
		w.follow()
		w.advance()
	case ready != nil:
		w.startPop(ready, message.Take)
	case a.now >= due:
		w.cancel(errTimeout)
	case due < never:
		a.timers.set(&w.call.deadline, w, due)
	}
}

// firstReady returns the first ticket whose turn has come, or nil, and whether an earlier one has no answer yet.
func (w *waiter) firstReady() (_ *ticket, overtakes bool) {
	for i := 0; w.ready > 0; i++ {
		t := &w.tickets[i]
		if t.ready {
			return t, overtakes
		}
		overtakes = overtakes || t.unanswered()
	}
	return nil, false
}

// lastProgress returns the time by which each leader that owes w a place had last placed a ticket. The timeout counts
// from then, so a waiter that is only queued behind many others does not fail.
func (w *waiter) lastProgress() time.Duration {
	since := w.call.actor.now
	for i := range w.tickets {
		if t := &w.tickets[i]; t.place == 0 {
			since = min(since, t.line.partition.tickets.progressAt)
		}
	}
	return since
}

func (w *waiter) expire(actors.Context) { w.advance() }

// newPop returns a call that runs the waiter's command once.
func (w *waiter) newPop(op store.Op, done func(*Call)) *Call {
	pop := &Call{Ops: []store.Op{op}, Done: done, whole: w.call}
	pop.inherit(w.call, asPop)
	return pop
}

// startPop sends the command of a ticket. The others leave their lines meanwhile, which they would hold up.
func (w *waiter) startPop(t *ticket, step message.WaitStep) {
	for i := range w.tickets {
		if other := &w.tickets[i]; other != t {
			other.leave()
		}
	}
	t.register()
	t.link.remove()
	t.setReady(false)
	t.joined, w.step = true, step
	// Only the first key of a command such as BLPOP can be popped without looking at any other key.
	if w.spans && (!t.line.shared || t != &w.tickets[0]) {
		w.pop = w.newPop(w.wholeOp(), t.popDone)
	} else {
		t.line.partition.tickets.pops++
		w.pop = w.newPop(w.popOp(t.line), t.popDone)
		w.pop.ticket = t
		if step == message.Take {
			t.line.partition.tickets.newestTake = w.pop
		}
	}
	if step == message.Try && w.repeats() > 0 {
		w.pop.Ops = slices.Repeat(w.pop.Ops, 1+w.repeats())
	}
	w.reportPopping(true)
	w.call.actor.submit(w.pop)
}

// preparePop returns the wait request of a pop that is about to be sent. It voids the pop if the caller has left, or if
// the pop has had no turn and only the log knows its outcome.
func (t *ticket) preparePop(pop *Call) *message.Wait {
	if (pop.write && t.waiter.over()) || (t.waiter.step == message.Try && pop.failureCode() == Unknown) {
		pop.void()
		return nil
	}
	return t.request(t.waiter.step)
}

// popDone ends the waiter, or lets it keep waiting if the pop is known to have taken nothing.
func (t *ticket) popDone(pop *Call) {
	w, p := t.waiter, t.line.partition
	w.pop = nil
	if pop.ticket != nil {
		p.tickets.endPop(pop)
	}
	failure, _ := pop.Err.(*Error)
	switch {
	case waitable.EndsWait(pop.Results):
		t.joined = pop.ticket == nil // otherwise the leader has seen the result, and needs no Leave
		results := servedResults(pop.Results)
		w.call.Repeated = len(results) - 1
		w.finishWithPop(results)
		return
	case pop.Err == errParked && w.step == message.Try: // it has served as a Join
		t.sentAt = p.actor.now
		if !t.ready && t.link.list == nil {
			t.moveTo(&p.tickets.sent)
		}
	case failure != nil && (!errors.Is(failure, ErrUnavailable) || errors.Is(failure, ErrDiskFull) || pop.WasFenced()):
		w.noteFailedPop(pop, failure.Code)
		w.finish(nil, failure)
		return
	default:
		if pop.ticket == nil {
			t.line.verifyLayout()
			if failure == nil { // a pop that has not run keeps its turn
				t.endTurn()
			}
		}
		w.rejoin()
	}
	w.reportPopping(false)
	w.advance()
}

func (w *waiter) reportPopping(popping bool) {
	if report := w.call.Popping; report != nil {
		report(popping)
	}
}

// errParked ends a pop that the leader has not proposed: it has no turn, or an earlier waiter is late.
// No caller sees it.
var errParked = errors.New("parked")

// unblock handles an [Unblock].
func (a *Actor) unblock(c *Call) {
	switch {
	case c.actor != a || !c.Block:
	case c.stage == blocking:
		c.waiter.unblocked = true
		c.waiter.advance()
	case c.partition == nil: // it waits for a map
		c.Results = []store.Result{{Code: store.Absent}}
		a.finish(c, nil)
	}
}

// cancel fails w at once, without waiting for the outcome of its pop.
func (w *waiter) cancel(cause error) {
	code := w.call.failureCode()
	if pop := w.pop; pop != nil {
		w.noteFailedPop(pop, code)
		pop.Done = nil
		if pop.ticket != nil {
			pop.ticket.line.partition.tickets.endPop(pop)
		}
		w.call.actor.finish(pop, nil)
	}
	w.fail(code, cause)
}

func (w *waiter) fail(code Code, cause error) { w.finish(nil, w.call.newError(code, cause)) }

func (w *waiter) finish(results []store.Result, err error) {
	a := w.call.actor
	w.dropTickets()
	w.link.remove()
	w.call.Results = results
	if err == nil { // even a timeout has observed that the keys were empty
		w.call.observe(a.lastAnswer)
	}
	a.finish(w.call, err)
}
