// Package waitlist decides the order in which a leader's blocked clients, such as those in BLPOP, take elements: see
// [message.Wait]. A [List] is a deterministic state machine. It reads the keys of the replicated state, and returns
// what to propose and what to send as an [Output], which its owner carries out.
//
// A waiter is one blocked command. It is queued in a line for each of its keys, ordered by its place. When a key has an
// element, the element is promised to the first waiter, whose turn then starts: the waiter is called with a Ready
// response, and sends the command that takes the element.
//
// A waiter consumes the element that it is promised, unless a [Conditional] machine says otherwise. A waiter for a lock
// needs its key to be absent instead: see vacancy.go.
package waitlist

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/scale"
)

const (
	// holdTime is how long a push waits for the waiters that it serves. It is also how long a waiter's command waits
	// for an earlier waiter's command before its client is asked to send it again.
	holdTime = 500 * time.Millisecond
	// tieTime is the interval within which new waiters get the same place. A server reads commands that arrive so close
	// together on different connections in an arbitrary order, which is often the reverse of the order in which they
	// were sent.
	tieTime = time.Millisecond
	// rejoinTime is the grace period in which a new leader starts no turns, so that the previous leader's waiters can
	// rejoin at their old places.
	rejoinTime = 500 * time.Millisecond
	// A client keeps its places and turns until it has been silent for maxSilentSweeps sweeps. Counting sweeps
	// instead of time keeps a leader that was paused from dropping all its clients.
	sweepInterval   = 500 * time.Millisecond
	maxSilentSweeps = 6
	// maxUnusedSweeps is how long a user may leave a turn unused. Its waiters then have to join again, which the gate checks.
	maxUnusedSweeps = 20
	// maxWaiterBytes limits the memory of a group's waiters and lines. [message.WaiterBytes] measures a waiter.
	maxWaiterBytes = 2 << 30
	// lineBytes is the memory that a line takes.
	lineBytes = 256
	// maxTurns limits how many elements of one key are promised at a time.
	maxTurns = 256
	// maxStrays is how many waiters a registration may have beyond twice the number that its client reports. Stray
	// waiters remain when a Leave is lost.
	maxStrays = 64
	// keptKeys is the largest capacity at which the slice lines.stored is reused.
	keptKeys = 256
)

// A List holds the waiters of a leader, for one term: see [message.Wait]. It is not
// replicated. Clients notice when it is lost, and join again with their places.
type List struct {
	// MaxBytes, unless zero, lowers the limit for the memory of the waiters.
	MaxBytes int

	lines
	registrations []*registration
	byClient      map[actors.Ref]*registration
	bytes         int
	// lastNumber is the sequence number of the newest arrival. Places and registrations are drawn from the same
	// sequence. Its upper bits are the term, so that the places that earlier leaders assigned come first.
	lastNumber uint64
	place      uint64 // the place that new waiters get until placeUntil
	placeUntil time.Duration
	nextSweep  time.Duration
	opensAt    time.Duration // end of the grace period; see rejoinTime

	// A new waiter is answered Parked only when two conditions hold. Its place must no longer be assigned to newer
	// waiters, so that they cannot overtake it. And a linearizable read must have confirmed the leadership, because a
	// deposed leader may lack elements. Waiters start in unconfirmed, and are in confirming while their shared read is
	// in progress.
	unconfirmed, confirming []*waiter
	behindLocks             []*waiter // these are answered when their keys are unlocked

	out Output // collected during a call
}

// A registration holds the waiters of one client. They are dropped together, so a dead client delays a line only once,
// and a live client can check with one number that the leader still has all its waiters.
type registration struct {
	number  uint64
	client  message.ReturnAddress // return address of the client's last request
	silence int                   // sweeps since its last request other than a Leave
	waiters map[uint64]*waiter
	byUser  bool
}

// A Hold delays the reply to a push, such as LPUSH, until the turns that the push started have ended, along with any
// turns that those waiters' commands start. To the sender of the push, serving the waiters then appears to be part of
// the push. The owner of the list stores the reply.
type Hold struct {
	turns    int
	deadline time.Duration
}

// Over reports whether the reply may be sent.
func (h *Hold) Over(now time.Duration) bool { return h.turns == 0 || now >= h.deadline }

// Deadline returns when the hold is over even if waiters are still being served.
func (h *Hold) Deadline() time.Duration { return h.deadline }

// New returns an empty list for a replica that has been the leader of term since leadingSince. halfApplied reports
// whether the machine is in the middle of applying an entry, and so must not be read.
func New(m Machine, halfApplied func() bool, term raft.Term, leadingSince time.Duration, s scale.Percent) *List {
	wl := &List{
		lines: newLines(m, halfApplied, s), byClient: map[actors.Ref]*registration{},
		lastNumber: uint64(term) << message.PlaceTermShift, opensAt: leadingSince + rejoinTime,
	}
	m.Observe(func(key string) {
		if key == message.AllKeys {
			wl.storeAll()
		} else if wl.lineCounts[key] > 0 {
			wl.stored = append(wl.stored, key)
		}
	})
	return wl
}

// Receive handles a request about a waiter.
func (wl *List) Receive(now time.Duration, q message.Request, c message.ReturnAddress) Output {
	wl.openLines(now)
	var w *waiter
	r := wl.byClient[c.Origin()]
	if r != nil {
		r.client, w = c, r.waiters[q.Wait.Waiter]
		// A client without waiters sends no renewals, so it is never reminded of a stray waiter that holds up a line.
		// Turning down other strays must not keep that waiter registered.
		if q.Wait.Step != message.Leave {
			r.silence = 0
		}
	}
	switch q.Wait.Step {
	case message.Join, message.Try:
		wl.joinLines(now, q, c, w)
	case message.Take:
		if w != nil && w.turn != nil && w.turn.accepts(q) {
			if w.turn.command != nil {
				wl.reply(w.turn.sender, message.Response{Outcome: message.Parked}) // this copy replaces the earlier copy
			}
			w.turn.accept(q, c, now)
		} else { // a late request, a retry of a proposed command or a reply to an earlier leader: only the log can answer it
			wl.propose(q, c, nil)
		}
	case message.Leave:
		if w != nil {
			wl.remove(w)
		}
	case message.Renew:
		wl.renew(c, r, q.Wait.Waiters)
	default:
		wl.reply(c, message.Response{Outcome: message.Refused, Body: fmt.Appendf(nil, "%v is not supported", q.Wait.Step)})
	}
	return wl.takeOutput()
}

// openLines starts the first turns once the new leader's grace period is over.
func (wl *List) openLines(now time.Duration) {
	if wl.open || now < wl.opensAt {
		return
	}
	wl.open = true
	for _, r := range wl.registrations {
		for _, w := range r.sorted() {
			wl.serve(nil, w.lines...)
		}
	}
}

// joinLines handles a Join or a Try. w is nil if the waiter is new.
func (wl *List) joinLines(now time.Duration, q message.Request, c message.ReturnAddress, w *waiter) {
	if w == nil {
		if w = wl.add(c, q.Wait, now); w == nil {
			wl.reply(c, message.Response{Outcome: message.Overloaded})
			return
		}
	}
	w.owner.byUser = q.ByUser
	called := w.turn != nil && w.turn.command == nil
	if q.Wait.Step == message.Try {
		if called {
			w.turn.accept(q, c, now)
			return
		}
		wl.reply(c, message.Response{Outcome: message.Parked})
	} else if w.turn != nil {
		w.turn.rejoined = true
	}
	switch {
	case called:
		wl.call(w.turn)
	case q.Wait.Place != 0:
		wl.notify(w, message.Parked)
	default:
		wl.unconfirmed = append(wl.unconfirmed, w)
	}
}

// add returns a new waiter that has joined its lines, or nil if the list is full.
func (wl *List) add(c message.ReturnAddress, q *message.Wait, now time.Duration) *waiter {
	bytes := message.WaiterBytes(q.Keys)
	if q.Conditions != nil {
		bytes += message.WaiterBytes(q.Conditions)
	}
	if int64(wl.bytes)+int64(bytes+len(wl.byKey)*lineBytes) >= min(cmp.Or(int64(wl.MaxBytes), maxWaiterBytes), maxWaiterBytes) {
		return nil
	}
	wl.bytes += bytes
	wl.lastNumber++
	if now >= wl.placeUntil {
		wl.place, wl.placeUntil = wl.lastNumber, now+tieTime
	}
	r := wl.byClient[c.Origin()]
	if r == nil {
		r = &registration{number: wl.lastNumber, client: c, waiters: map[uint64]*waiter{}}
		wl.byClient[c.Origin()], wl.registrations = r, append(wl.registrations, r)
	}
	w := &waiter{owner: r, id: q.Waiter, place: cmp.Or(q.Place, wl.place), rank: q.Rank, arrival: wl.lastNumber, bytes: bytes}
	r.waiters[w.id] = w
	wl.join(w, q)
	return w
}

func (wl *List) remove(w *waiter) {
	delete(w.owner.waiters, w.id)
	wl.bytes -= w.bytes
	wl.leave(w)
}

// drop ends the registrations for which gone is true.
func (wl *List) drop(gone func(*registration) bool) {
	wl.registrations = slices.DeleteFunc(wl.registrations, func(r *registration) bool {
		if !gone(r) {
			return false
		}
		delete(wl.byClient, r.client.Origin())
		for _, w := range slices.Backward(r.sorted()) { // in reverse, so that none of them passes its turn to another
			wl.remove(w)
		}
		return true
	})
}

// sorted returns the waiters in the order of their places.
func (r *registration) sorted() (list []*waiter) {
	for _, w := range r.waiters { // any order: sorted below
		list = append(list, w)
	}
	slices.SortFunc(list, comparePlaces)
	return list
}

// renew sends a client the number of its registration r, which may be nil, and resends the Ready responses that the
// client may have missed. The Raft replica is not involved, so the group stays quiesced.
func (wl *List) renew(c message.ReturnAddress, r *registration, waiters int) {
	answer := message.Response{Outcome: message.Parked}
	switch {
	case r == nil:
	case len(r.waiters) > 2*waiters+wl.scale.Count(maxStrays):
		wl.drop(func(other *registration) bool { return other == r })
	default:
		answer.Registration = r.number
		for _, t := range wl.turns {
			if t.waiter.owner == r && t.awaitsCommand() {
				wl.call(t)
			}
		}
	}
	wl.reply(c, answer)
}

// call notifies a waiter that its turn has come.
func (wl *List) call(t *Turn) {
	t.called = true
	wl.notify(t.waiter, message.Ready)
}

func (wl *List) notify(w *waiter, o message.Outcome) {
	c := w.owner.client
	c.ID = w.id
	wl.reply(c, message.Response{Outcome: o, Place: w.place, Registration: w.owner.number})
}

// BeforeStep drops the clients that are silent or whose nodes have exited, and returns what the waiters need from the
// next step of the replica.
func (wl *List) BeforeStep(now time.Duration, ended []raft.ID) Output {
	wl.openLines(now)
	for _, node := range ended {
		wl.drop(func(r *registration) bool { return raft.ID(r.client.Origin().Node) == node })
	}
	if now >= wl.nextSweep {
		wl.nextSweep = now + sweepInterval
		for _, r := range wl.registrations {
			r.silence++
		}
		wl.sweepTurns()
		wl.drop(func(r *registration) bool { return r.silence > maxSilentSweeps })
		wl.sweepVacancies()
	}
	for _, t := range wl.takeDue() {
		t.proposed = true
		wl.propose(*t.command, t.sender, t)
	}
	for _, t := range wl.turns {
		// The sender's call would time out if it kept waiting for an earlier waiter. It keeps its turn, and is called again.
		if t.command != nil && now >= t.heldUntil {
			wl.reply(t.sender, message.Response{Outcome: message.Parked})
			t.command, t.called = nil, false
		}
	}
	if len(wl.confirming) > 0 { // a read is in progress
		return wl.takeOutput()
	}
	for len(wl.unconfirmed) > 0 && (wl.unconfirmed[0].place != wl.place || now >= wl.placeUntil) {
		wl.confirming, wl.unconfirmed = append(wl.confirming, wl.unconfirmed[0]), wl.unconfirmed[1:]
	}
	wl.out.Read = len(wl.confirming) > 0
	return wl.takeOutput()
}

// sweepTurns treats the clients that hold up a line for too long like silent clients.
func (wl *List) sweepTurns() {
	for _, t := range wl.turns {
		if !t.awaitsCommand() {
			continue
		}
		t.unused++
		r := t.waiter.owner
		userStalls := r.byUser && t.unused > maxUnusedSweeps
		lockStalls := t.line.awaitsVacancy() && r.silence > maxSilentTurnSweeps
		if userStalls || lockStalls {
			r.silence = maxSilentSweeps + 1
		}
	}
}

// Confirm answers new waiters from a state that is known to be current. A waiter that may still get an
// existing element is not answered, because it must not time out.
func (wl *List) Confirm() Output {
	wl.confirm(wl.confirming)
	wl.confirming = nil
	return wl.takeOutput()
}

func (wl *List) confirm(waiters []*waiter) {
	for _, w := range waiters {
		if w.lines == nil || w.turn != nil || wl.awaitUnlock(w) || slices.ContainsFunc(w.lines, wl.hasUnreserved) {
			continue
		}
		if i := slices.IndexFunc(w.lines, wl.hasOtherType); i >= 0 {
			wl.beginTurn(w, w.lines[i], nil) // its command will return the type error
		} else if !wl.awaitPromised(w) {
			wl.notify(w, message.Parked)
		}
	}
}

// Answered is called with each response before it is sent. It ends the turn t whose command is answered, and serves the
// lines whose keys have gained elements. It returns the hold on the response, or nil if there is none.
func (wl *List) Answered(now time.Duration, t *Turn, r *message.Response) *Hold {
	switch {
	case t != nil && !t.ended():
		served := r.Outcome == message.Done && (r.Download != 0 || wl.machine.Served(r.Body))
		if served && !t.rejoined {
			wl.remove(t.waiter)
		} else {
			wl.putBack(t.waiter)
		}
		wl.serveStored(t.push)
	case len(wl.stored) > 0:
		push := &Hold{deadline: now + holdTime}
		wl.serveStored(push)
		if push.turns > 0 {
			return push
		}
	}
	return nil
}

// Applied is called after an entry is applied. It serves the lines whose keys have gained elements, unless
// [List.Answered] has already done so.
func (wl *List) Applied() { wl.serveStored(nil) }

func (wl *List) serveStored(push *Hold) {
	if wl.halfApplied() {
		return
	}
	for _, key := range wl.stored {
		wl.serveKey(push, key)
	}
	clear(wl.stored)
	if wl.stored = wl.stored[:0]; cap(wl.stored) > keptKeys {
		wl.stored = nil
	}
}

// AfterStep calls the waiters whose turns have begun.
// It also returns the time of the list's next timeout.
func (wl *List) AfterStep(now time.Duration) (_ Output, next time.Duration) {
	next = raft.Never
	wl.answerDrained()
	for _, t := range wl.turns {
		switch {
		case t.awaitsCommand() && !t.called:
			wl.call(t)
		case t.command != nil:
			next = min(next, t.heldUntil)
		}
	}
	switch {
	case len(wl.confirming) == 0 && len(wl.unconfirmed) > 0:
		next = min(next, wl.placeUntil)
	case !wl.open:
		next = min(next, wl.opensAt)
	case len(wl.registrations) > 0:
		next = min(next, wl.nextSweep)
	}
	return wl.takeOutput(), next
}

// Close discards the waiters when the replica stops leading. Their clients notice that when they renew. The owner must
// treat all holds as over.
func (wl *List) Close() Output {
	wl.machine.Observe(nil)
	for _, t := range wl.turns {
		if t.command != nil {
			wl.reply(t.sender, message.Response{Outcome: message.NotLeader})
		}
	}
	return wl.takeOutput()
}
