package client

import (
	"errors"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

// tickets are those of all waiters at one partition. The leader keeps them in memory only. So while there
// are any, it is sent one renewal every ActorConfig.Silence, whose answer shows which it has lost.
type tickets struct {
	count int
	pops  int // under way

	// A ticket is in none of these while it is ready, or its waiter has a pop.
	unsent, sent, parked list[*ticket]
	leaving              []uint64      // numbers for which a Leave is to be sent
	leader               actors.NodeID // that has sent and parked

	renewal   timer
	renewalID uint64 // of its requests; zero while the timer does not run
	renewing  bool   // the last one is not answered
}

// maxJoins is how many tickets are sent to a leader and not answered, so that the queues of the
// network have room when all go to a new one.
const maxJoins = 1024

func (t *ticket) moveTo(l *list[*ticket]) {
	t.link.remove()
	l.pushBack(&t.link)
	t.ready = false
	t.partition.markDirty()
}

func (t *ticket) unanswered() bool { return t.link.list != &t.partition.tickets.parked }

// leave takes t out of line. It keeps its place for the next Join.
func (t *ticket) leave() {
	if p := t.partition; t.joined {
		p.tickets.leaving = append(p.tickets.leaving, t.wait.Waiter)
		p.markDirty()
	}
	t.link.remove()
	t.joined, t.ready = false, false
}

// request returns a copy of what t asks for, which is the receiver's.
func (t *ticket) request(step message.WaitStep) *message.Wait {
	wait := t.wait
	wait.Step = step
	return &wait
}

// sendTickets tells the leader which waiters have come and gone, or looks for the leader.
func (p *partition) sendTickets(ctx actors.Context) {
	a, ts := p.actor, &p.tickets
	if ts.count > 0 && ts.renewalID == 0 {
		ts.renewalID = a.requests.add(requestEntry{renewal: p})
		a.timers.set(&ts.renewal, renewalTimer{p}, a.now+a.config.Silence)
	}
	if p.leader == 0 {
		if ts.leaving = nil; ts.count > 0 {
			p.startSearch(ctx)
		}
		return
	}
	for _, id := range ts.leaving {
		p.sendWait(ctx, id, &message.Wait{Step: message.Leave, Waiter: id})
	}
	ts.leaving = nil
	if ts.leader != p.leader {
		ts.leader, ts.renewing = p.leader, false
		ts.resend(&ts.sent, func(*ticket) bool { return true })
		ts.resend(&ts.parked, func(*ticket) bool { return true })
	}
	for ts.unsent.first != nil && ts.sent.count < maxJoins {
		t := ts.unsent.first.value
		t.moveTo(&ts.sent)
		t.joined, t.sentAt = true, a.now
		p.sendWait(ctx, t.wait.Waiter, t.request(message.Join))
	}
}

func (p *partition) sendWait(ctx actors.Context, id uint64, wait *message.Wait) {
	ctx.Send(actors.Ref{Node: p.leader, Name: p.peer}, message.Request{ID: id, Wait: wait, Relay: p.relayed})
}

// resend has the lost tickets of a list sent again, before those that were never sent.
func (ts *tickets) resend(l *list[*ticket], lost func(*ticket) bool) {
	for k := l.last; k != nil; {
		t := k.value
		if k = k.prev; lost(t) {
			t.link.remove()
			ts.unsent.pushFront(&t.link)
		}
	}
}

// handleResponse takes what a leader says of a ticket, asked or not.
func (t *ticket) handleResponse(from actors.NodeID, r message.Response) {
	w, p := t.waiter, t.partition
	// Tickets are sent again after a pop, except after a Try that is parked, whose answer this may overtake.
	if w.pop != nil && (t.wait.Step != message.Try || r.Place == 0) {
		return
	}
	switch r.Outcome {
	case message.Ready:
		t.link.remove()
		t.ready = true
	case message.Parked:
		t.moveTo(&p.tickets.parked)
		t.wait.Place, t.registration = r.Place, r.Registration
		if !w.parked && !slices.ContainsFunc(w.tickets, func(t *ticket) bool { return t.wait.Place == 0 }) {
			if w.parked = true; w.call.Parked != nil {
				w.call.Parked()
			}
		}
	case message.Overloaded:
		w.fail(Overloaded, errTooManyWaiters)
		return
	case message.Refused:
		w.fail(Invalid, errors.New(string(r.Body)))
		return
	default:
		p.redirect(from, actors.NodeID(r.Leader))
	}
	w.advance()
}

// turnDown answers a leader that has spoken of a waiter that has ended: its Leave may have been lost.
func turnDown(ctx actors.Context, peer actors.Ref, id uint64) {
	ctx.Send(peer, message.Request{ID: id, Wait: &message.Wait{Step: message.Leave, Waiter: id}, Relay: true})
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
	if ts.renewing = p.leader != 0; ts.renewing {
		p.sendWait(ctx, ts.renewalID, &message.Wait{Step: message.Renew, Waiters: ts.count})
		if silent {
			p.dropLeader()
		}
	}
	p.markDirty()
}

// handleRenewal takes the answer to a renewal. It is no sign of life for other calls, since a leader
// gives it without a majority.
func (p *partition) handleRenewal(from actors.NodeID, r message.Response) {
	a, ts := p.actor, &p.tickets
	if r.Outcome != message.Parked {
		p.redirect(from, actors.NodeID(r.Leader))
		return
	}
	if from == ts.leader {
		ts.renewing, p.redirects = false, 0
		ts.resend(&ts.sent, func(t *ticket) bool { return t.sentAt+a.config.Silence <= a.now })
		ts.resend(&ts.parked, func(t *ticket) bool { return t.registration != r.Registration })
		p.markDirty()
	}
}
