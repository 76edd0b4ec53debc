package router

import (
	"errors"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// A ticket is a waiter's entry in one line.
type ticket struct {
	waiter *waiter // nil for a stand-in
	line   *line
	link   link[*ticket] // in a list of partition.tickets, or in line.held

	// id identifies the ticket at the leader. It is zero while the ticket is held or has left, and is never reused.
	id           uint64
	formerID     uint64 // or zero: see endTurn
	place, rank  uint64
	sentAt       time.Duration
	registration uint64 // the leader's registration under which it is parked
	joined       bool   // the leader may know of it
	ready        bool   // its turn has come
	awaited      bool   // the sentinel of its line waits for its answer
}

// tickets holds the tickets of all waiters at one partition. The leader keeps them in memory only. So while there are
// any, it gets a renewal every ActorConfig.Silence, and its answer shows which tickets it has lost.
type tickets struct {
	count int               // tickets that have an ID
	pops  int               // pops that are under way
	lines map[lineKey]*line // the shared lines
	// newestTake is the last pop that was started for a turn, or nil once it has ended.
	newestTake *Call

	// A ticket is in none of these while it is held or ready, or its waiter has a pop.
	unsent, sent, parked list[*ticket]
	leaving              []uint64      // IDs for which a Leave is to be sent
	leader               actors.NodeID // the node that received the tickets in sent and parked
	registration         uint64        // the registration of all parked tickets, or zero if they may differ
	progressAt           time.Duration // when the leader last answered a ticket without a place

	renewal   timer
	renewalID uint64        // shared by all renewals; zero while the timer does not run
	renewing  bool          // the last renewal is unanswered
	renewedAt time.Duration // when the oldest unanswered renewal was sent
}

func (ts *tickets) endPop(pop *Call) {
	ts.pops--
	if ts.newestTake == pop {
		ts.newestTake = nil
	}
}

// maxJoins limits the unanswered tickets at a leader, so that the network's queues do not overflow when all tickets move
// to a new leader.
const maxJoins = 1024

// register gives t an id unless it has one.
func (t *ticket) register() {
	p := t.line.partition
	if t.id == 0 {
		t.id = p.actor.requests.add(requestEntry{ticket: t})
		t.count(1)
	}
}

func (t *ticket) count(n int) {
	p := t.line.partition
	t.line.sent += n
	p.tickets.count += n
	p.actor.waiting.sent += n
}

// send queues t for its leader.
func (t *ticket) send() {
	t.register()
	t.moveTo(&t.line.partition.tickets.unsent)
}

func (t *ticket) moveTo(l *list[*ticket]) {
	t.link.remove()
	l.pushBack(&t.link)
	t.setReady(false)
	t.line.partition.markDirty()
}

func (t *ticket) setReady(ready bool) {
	switch {
	case ready && !t.ready:
		t.waiter.ready++
	case !ready && t.ready:
		t.waiter.ready--
	}
	t.ready = ready
}

func (t *ticket) setPlace(place uint64) {
	if t.place == 0 && place != 0 && t.waiter != nil {
		t.waiter.placeless--
	}
	t.place = place
}

func (t *ticket) held() bool { return t.link.list == &t.line.held }

func (t *ticket) unanswered() bool {
	if t.held() {
		return t.place == 0
	}
	return t.link.list != &t.line.partition.tickets.parked
}

// leave takes t out of line. It keeps its place for the next Join.
func (t *ticket) leave() {
	p, held := t.line.partition, t.held()
	t.leaveFormer()
	if t.joined {
		p.tickets.leaving = append(p.tickets.leaving, t.id)
		p.markDirty()
	}
	if t.id != 0 {
		p.actor.requests.remove(t.id)
		t.count(-1)
	}
	t.link.remove()
	t.setReady(false)
	t.id, t.joined = 0, false
	if held {
		t.line.updateStandIns()
	}
	t.line.arrived(t)
}

// endTurn ends a turn whose pop the leader has not seen. The ticket joins with a new ID, and the former ID leaves when the
// leader has answered. If it left first, a later waiter could get an element that has arrived during the turn.
func (t *ticket) endTurn() {
	id := t.id
	t.joined = false
	t.leave()
	t.formerID = id
	if t.place == 0 { // it has no place to lose, and its answer may wait for the end of the turn
		t.leaveFormer()
	}
}

func (t *ticket) leaveFormer() {
	if t.formerID != 0 {
		p := t.line.partition
		p.tickets.leaving, t.formerID = append(p.tickets.leaving, t.formerID), 0
		p.markDirty()
	}
}

// request returns the message for a step of t. The receiver must not change its keys.
func (t *ticket) request(step message.WaitStep) *message.Wait {
	l := t.line
	return &message.Wait{Step: step, Waiter: t.id, Keys: l.keys, Type: l.kind, Conditions: l.conditions, Place: t.place, Rank: t.rank}
}

// commandToCheck returns the body of a Join. The first tickets of a user's waiter carry the whole command, so that the node denies
// it at once, and not only when an element arrives.
func (t *ticket) commandToCheck() []byte {
	w := t.waiter
	if w == nil || !t.line.partition.actor.config.AsUser {
		return nil
	}
	const copies = 8
	for i := range min(len(w.tickets), copies) {
		if t == &w.tickets[i] {
			return store.Command{Ops: w.call.Ops[:1]}.AppendTo(nil)
		}
	}
	return nil
}

// sendTickets reports to the leader which waiters have joined and left, or searches for the leader.
func (p *partition) sendTickets(ctx actors.Context) {
	a, ts := p.actor, &p.tickets
	if ts.count > 0 && ts.renewalID == 0 {
		ts.renewalID = a.requests.add(requestEntry{renewal: p})
		a.timers.set(&ts.renewal, renewalTimer{p}, a.now+a.config.Silence)
	}
	if p.leader == 0 {
		ts.leaving = nil
		if ts.count > 0 {
			p.startSearch(ctx)
		}
		return
	}
	if ts.leader != p.leader {
		ts.leader, ts.renewing = p.leader, false
		ts.resend(&ts.sent, func(*ticket) bool { return true })
		ts.resend(&ts.parked, func(*ticket) bool { return true })
	}
	for ts.unsent.first != nil && ts.sent.count < p.actor.config.Scale.Count(maxJoins) && !p.needsFence() {
		t := ts.unsent.first.value
		t.moveTo(&ts.sent)
		t.joined, t.sentAt = true, a.now
		p.route(p.leader).Send(ctx, message.Request{ID: t.id, Wait: t.request(message.Join), Body: t.commandToCheck(), Relay: p.relayed})
	}
	// Leaves come last, so that a stand-in passes its element to the tickets that it stood for.
	for _, id := range ts.leaving {
		p.sendWait(ctx, id, &message.Wait{Step: message.Leave, Waiter: id})
	}
	ts.leaving = nil
}

func (p *partition) sendWait(ctx actors.Context, id uint64, wait *message.Wait) {
	p.route(p.leader).Send(ctx, message.Request{ID: id, Wait: wait, Relay: p.relayed})
}

// resend queues the lost tickets of a list again, ahead of tickets that were never sent.
func (ts *tickets) resend(l *list[*ticket], lost func(*ticket) bool) {
	for k := l.last; k != nil; {
		t := k.value
		k = k.prev
		if lost(t) {
			t.link.remove()
			ts.unsent.pushFront(&t.link)
		}
	}
}

// handleResponse handles a leader's message about a ticket, which may be unsolicited.
func (t *ticket) handleResponse(from actors.NodeID, r message.Response) {
	w, p := t.waiter, t.line.partition
	// Tickets are sent again after a pop, except after a Try that is parked, whose answer this may overtake.
	if w != nil && w.pop != nil && (w.step != message.Try || r.Place == 0) {
		if pop := w.pop; r.Outcome == message.Ready && pop.ticket != nil && pop.isWith(from) && pop.sentAt+p.actor.config.Silence <= p.actor.now {
			p.retry(pop) // the leader lacks it, and later waiters are held up
		}
		return
	}
	t.leaveFormer()
	if t.place == 0 && r.Place != 0 {
		p.tickets.progressAt = p.actor.now
	}
	switch r.Outcome {
	case message.Parked:
		t.moveTo(&p.tickets.parked)
		t.setPlace(r.Place)
		t.line.arrived(t)
		if t.registration = r.Registration; t.registration != p.tickets.registration {
			p.tickets.registration = 0
		}
		if w == nil {
			t.line.standInParked(t)
		} else {
			w.placed()
		}
	case message.Ready, message.Overloaded, message.Refused, message.Denied:
		t.called(r)
	default:
		p.redirect(from, actors.NodeID(r.Leader))
	}
}

// called handles an answer that ends the wait of t.
func (t *ticket) called(r message.Response) {
	switch w := t.waiter; {
	case w == nil:
		t.line.standInCalled(t)
	case r.Outcome == message.Overloaded:
		w.fail(Overloaded, errTooManyWaiters)
	case r.Outcome == message.Denied:
		w.fail(Invalid, deniedError(r.Body))
	case r.Outcome == message.Refused:
		w.fail(Invalid, errors.New(string(r.Body)))
	default:
		t.link.remove()
		t.setReady(true)
		t.line.arrived(t)
		t.line.partition.markDirty() // another ticket may be sent in its place
		w.advance()
	}
}

// turnDown answers a message about a waiter or a call that has ended, so that the sender removes it from its queue.
func turnDown(ctx actors.Context, leader detour.Route, id uint64) {
	leader.Send(ctx, message.Request{ID: id, Wait: &message.Wait{Step: message.Leave, Waiter: id}, Relay: true})
}

// A renewalTimer sends the renewals of a partition, and gives up a leader that does not answer them.
type renewalTimer struct{ partition *partition }

func (r renewalTimer) expire(ctx actors.Context) {
	p := r.partition
	a, ts := p.actor, &p.tickets
	if ts.count == 0 {
		a.requests.remove(ts.renewalID)
		ts.renewalID, ts.renewing = 0, false
		return
	}
	a.timers.set(&ts.renewal, r, a.now+a.config.Silence)
	silent := ts.renewing && p.lastHeard+a.config.Silence <= a.now
	if !ts.renewing {
		ts.renewedAt = a.now
	}
	if ts.renewing = p.leader != 0; ts.renewing {
		p.sendWait(ctx, ts.renewalID, &message.Wait{Step: message.Renew, Waiters: ts.count + len(ts.leaving)})
		if silent {
			p.dropLeader()
		}
	}
	p.markDirty()
}

// handleRenewal handles the answer to a renewal. It does not show that other calls can succeed, because a leader
// answers without a majority.
func (p *partition) handleRenewal(from actors.NodeID, r message.Response) {
	a, ts := p.actor, &p.tickets
	if r.Outcome != message.Parked && r.Outcome != message.Denied { // after a denial, each ticket is sent again and denied
		p.redirect(from, actors.NodeID(r.Leader))
		return
	}
	if from == ts.leader {
		ts.renewing, p.redirects = false, 0
		ts.resend(&ts.sent, func(t *ticket) bool { return t.sentAt+a.config.Silence/2 <= ts.renewedAt })
		if r.Registration == 0 || r.Registration != ts.registration {
			ts.resend(&ts.parked, func(t *ticket) bool { return t.registration != r.Registration })
			ts.registration = r.Registration
		}
		p.markDirty()
	}
}
