package client

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/message"
)

// Unblock asks an [Actor] to end the waiting of a call with [Call.Block], as its timeout would.
// If the call is done already nothing happens.
type Unblock struct{ Call *Call }

// String names the call.
func (u Unblock) String() string { return "Unblock " + u.Call.String() }

// A waiter carries out a call that blocks. It stands in line at the leaders of its keys, and when
// its turn comes sends the command as a call of its own, the pop. There is one pop at a time, and the
// waiter does not end before it. So no element is taken twice, or for a caller who was told that there is none.
type waiter struct {
	call    *Call
	link    link[*waiter] // in Actor.waiters
	tickets []*ticket     // one, or one for each key if they lie in several partitions
	pop     *Call         // or nil

	joinedAt  time.Duration // when it last asked for all its places
	timeoutAt time.Duration // as the command says
	failAt    time.Duration // unless it is parked by then
	parked    bool          // each ticket has had a place
	unblocked bool
}

// A ticket is what a waiter has at one leader.
type ticket struct {
	waiter    *waiter
	partition *partition
	op        kv.Op
	wait      message.Wait
	link      link[*ticket] // in a list of partition.tickets

	joined       bool // the leader may know of it
	ready        bool // its turn has come
	sentAt       time.Duration
	registration uint64 // under which it is parked
}

// maxWaiterBytes limits the waiters of an actor, as [message.WaiterBytes] counts them: to about
// 60,000 with one short key each.
const maxWaiterBytes = 32 << 20

// maxTries is how many pops may be under way to a partition for a new waiter to send its own without a turn.
// It leaves the limits of calls to others when many waiters come at once.
const maxTries = window / 4

// block begins a call with Block, or reports false if it is no command that can wait.
func (a *Actor) block(c *Call) bool {
	command := redis.Lookup(c.Ops[0].Args)
	if len(c.Ops) > 1 || !command.Is(redis.Blocking) {
		return false
	}
	wait, problem := command.Wait(c.Ops[0].Args)
	if problem != "" {
		return false
	}
	switch tickets, err := a.ticketsFor(c, wait); {
	case err != nil:
		a.finish(c, c.newError(Invalid, err))
	case a.isPremature(c):
		a.holdBack(c)
	default:
		a.startWaiter(c, tickets, wait.Timeout)
	}
	return true
}

func (a *Actor) startWaiter(c *Call, tickets []*ticket, timeout time.Duration) {
	w := &waiter{call: c, tickets: tickets, timeoutAt: never, failAt: a.deadlineAfter(c.Timeout)}
	if timeout > 0 {
		w.timeoutAt = a.now + min(timeout, never-a.now)
	}
	c.deadline.remove() // advance sets it from now on
	c.waiter, w.link.value = w, w
	a.waiters.pushBack(&w.link)
	for _, t := range tickets {
		t.waiter, t.link.value = w, t
		t.wait.Waiter, t.wait.Rank = a.requests.add(requestEntry{ticket: t}), c.Stream
		t.partition.tickets.count++
		a.waiterBytes += message.WaiterBytes(t.wait.Keys)
	}
	switch p := tickets[0].partition; {
	case a.waiterBytes > maxWaiterBytes:
		w.fail(Overloaded, errTooManyWaiters)
	// Where messages may be repeated, a pop that was turned away could still run.
	case a.config.Once && len(tickets) == 1 && p.leader != 0 && p.tickets.unsent.count == 0 && p.tickets.pops < maxTries:
		w.startPop(tickets[0], message.Try)
	default:
		w.join()
		w.advance()
	}
}

// ticketsFor returns the tickets of a command. One that consists of keys and a timeout can be split.
func (a *Actor) ticketsFor(c *Call, wait redis.Wait) ([]*ticket, error) {
	if len(wait.Keys) > message.MaxWaitKeys {
		return nil, errTooManyKeys
	}
	keys := make([]string, len(wait.Keys))
	for i, key := range wait.Keys {
		keys[i] = string(key)
	}
	op, kind := c.Ops[0], uint8(wait.Type)
	p, err := a.locate(c)
	if err == nil {
		return []*ticket{{partition: p, op: op, wait: message.Wait{Keys: keys, Type: kind}}}, nil
	}
	if len(op.Args) != 1+len(keys)+1 {
		return nil, err
	}
	tickets := make([]*ticket, len(keys))
	for i, key := range wait.Keys {
		part := kv.DoOp([][]byte{op.Args[0], key, op.Args[len(op.Args)-1]})
		part.RESP3 = op.RESP3
		tickets[i] = &ticket{partition: a.partitions[a.partitionOf(key)], op: part, wait: message.Wait{Keys: keys[i : i+1], Type: kind}}
	}
	return tickets, nil
}

// join has all tickets sent to their leaders.
func (w *waiter) join() {
	w.joinedAt = w.call.actor.now
	for _, t := range w.tickets {
		t.moveTo(&t.partition.tickets.unsent)
	}
}

// over reports whether the waiter shall take nothing any more. The timeout counts only when its keys
// were found to have nothing for it.
func (w *waiter) over() bool { return w.unblocked || w.parked && w.call.actor.now >= w.timeoutAt }

// advance does what the state of w calls for, and sets its timer.
func (w *waiter) advance() {
	a := w.call.actor
	if w.pop != nil {
		if w.over() && w.pop.failureCode() == Unavailable {
			a.finish(w.pop, nil)
		}
		return
	}
	due := w.failAt
	if w.parked {
		due = w.timeoutAt
	}
	// Earlier keys come first, so their leaders get some time to answer.
	ready, patience := slices.IndexFunc(w.tickets, func(t *ticket) bool { return t.ready }), w.joinedAt+a.config.Silence
	switch {
	case w.over():
		w.finish([]kv.Result{{Code: kv.Absent}}, nil)
	case ready >= 0 && a.now < patience && slices.ContainsFunc(w.tickets[:ready], (*ticket).unanswered):
		a.timers.set(&w.call.deadline, w, patience)
	case ready >= 0:
		w.startPop(w.tickets[ready], message.Take)
	case a.now >= due:
		w.fail(Unavailable, errTimeout)
	case due < never:
		a.timers.set(&w.call.deadline, w, due)
	}
}

func (w *waiter) expire(actors.Context) { w.advance() }

// startPop sends the command of a ticket. The others leave their lines meanwhile, which they would hold up.
func (w *waiter) startPop(t *ticket, step message.WaitStep) {
	for _, other := range w.tickets {
		if other != t {
			other.leave()
		}
	}
	t.link.remove()
	t.joined, t.ready, t.wait.Step = true, false, step
	t.partition.tickets.pops++
	w.pop = &Call{Ops: []kv.Op{t.op}, Timeout: w.call.Timeout, Done: t.popDone, ticket: t}
	w.call.actor.submit(w.pop)
}

// preparePop returns what goes with a pop that is about to be sent. It loses its operation if the caller has
// left, or if it has had no turn and only the log can tell what became of it. Then the session answers
// with what an earlier copy took, or else never runs that.
func (t *ticket) preparePop(pop *Call) *message.Wait {
	if t.waiter.over() || t.wait.Step == message.Try && pop.failureCode() == Unknown {
		pop.body = kv.Command{Session: pop.session.header(pop.serial)}.AppendTo(nil)
		return nil
	}
	return t.request(t.wait.Step)
}

// popDone ends the waiter, or lets it wait on if the pop is known to have taken nothing.
func (t *ticket) popDone(pop *Call) {
	w, a := t.waiter, t.partition.actor
	w.pop = nil
	t.partition.tickets.pops--
	failure, _ := pop.Err.(*Error)
	switch {
	case len(pop.Results) == 1 && pop.Results[0].Code != kv.Absent:
		t.joined = false // the leader has seen the result
		w.finish(pop.Results, nil)
		return
	case pop.Err == errParked: // it has served as a Join
		if t.sentAt = a.now; !t.ready && t.link.list == nil {
			t.moveTo(&t.partition.tickets.sent)
		}
	case failure != nil && failure.Code != Unavailable:
		w.finish(nil, failure)
		return
	default:
		w.join()
	}
	w.advance()
}

// errParked ends a pop that was sent without a turn, and got none. No caller sees it.
var errParked = errors.New("parked")

// unblock takes an [Unblock].
func (a *Actor) unblock(c *Call) {
	switch {
	case c.actor != a || !c.Block:
	case c.waiter != nil:
		c.waiter.unblocked = true
		c.waiter.advance()
	case c.partition == nil: // it waits for a map
		c.Results = []kv.Result{{Code: kv.Absent}}
		a.finish(c, nil)
	}
}

// cancel ends w at once, whatever becomes of its pop.
func (w *waiter) cancel(cause error) {
	code := Unavailable
	if pop := w.pop; pop != nil {
		code, pop.Done = pop.failureCode(), nil
		pop.ticket.partition.tickets.pops--
		w.call.actor.finish(pop, nil)
	}
	w.fail(code, cause)
}

func (w *waiter) fail(code Code, cause error) { w.finish(nil, w.call.newError(code, cause)) }

func (w *waiter) finish(results []kv.Result, err error) {
	a := w.call.actor
	for _, t := range w.tickets {
		t.leave()
		a.requests.remove(t.wait.Waiter)
		t.partition.tickets.count--
		a.waiterBytes -= message.WaiterBytes(t.wait.Keys)
	}
	w.link.remove()
	w.call.Results = results
	a.finish(w.call, err)
}
