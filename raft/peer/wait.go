package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/message"
)

// receiveWait handles a request about a waiter. The first such request in a term creates the waitlist.
func (p *Peer) receiveWait(ctx actors.Context, q message.Request, c client) {
	switch {
	case !p.features.awaitable:
		p.respond(ctx, c, refusal("this group does not support blocking commands"))
		return
	case p.leadingTerm() == 0:
		p.respond(ctx, c, notLeader)
		return
	case q.Wait.Step == message.Try && p.refuseDisputed(ctx, &q, c): // its keys may only seem empty
		return
	case p.waitlist == nil:
		p.waitlist = waitlist.New(p.machine, p.halfApplied, p.leadingTerm(), p.leadingSince, p.config.Scale)
		p.waitlist.MaxBytes = p.config.Work.QueueBytes
	}
	p.serveWaitlist(ctx, p.waitlist.Receive(ctx.Now(), q, c.ReturnAddress))
}

// proposeTurns adds the waiters' commands and the waitlist's read to the next step.
func (p *Peer) proposeTurns(ctx actors.Context) {
	if p.waitlist != nil {
		p.serveWaitlist(ctx, p.waitlist.BeforeStep(ctx.Now(), p.exited))
	}
	p.exited = nil
}

// dropWaitersOf makes the next step drop the waiters of a node that has exited. After a restart, they may belong to the new
// process, and later waiters would overtake them. Any waiters of the old process are then dropped for their silence.
func (p *Peer) dropWaitersOf(m NodeEnded) {
	if !m.Restarted {
		p.exited = append(p.exited, raft.ID(m.Node))
	}
}

// confirmWaiters runs the waitlist's read, which confirms to new waiters that their keys are empty. A read from an
// earlier term confirms nothing, because the state may lack what other leaders have added since.
func (p *Peer) confirmWaiters(ctx actors.Context, r *read) {
	if p.waitlist != nil && r.number == waitlistReadNumber(p.leadingTerm()) {
		p.serveWaitlist(ctx, p.waitlist.Confirm())
	}
}

// callWaiters notifies the waiters whose turn has come, and sends the replies that no longer wait for them. It returns
// when the waitlist needs the peer's next turn.
func (p *Peer) callWaiters(ctx actors.Context) time.Duration {
	if p.waitlist == nil {
		return raft.Never
	}
	out, next := p.waitlist.AfterStep(ctx.Now())
	p.serveWaitlist(ctx, out)
	return min(next, p.held.endWaiterHolds(ctx, ctx.Now()))
}

// closeWaitlist forgets the waiters of a replica that no longer leads.
func (p *Peer) closeWaitlist(ctx actors.Context) {
	if wl := p.waitlist; wl != nil {
		p.waitlist = nil
		p.held.endWaiterHolds(ctx, raft.Never)
		p.serveWaitlist(ctx, wl.Close())
	}
}

// serveWaitlist carries out the waitlist's output.
func (p *Peer) serveWaitlist(ctx actors.Context, out waitlist.Output) {
	for _, c := range out.Commands {
		waiter := client{ReturnAddress: c.Client, turn: c.Turn}
		if c.Request.Read {
			p.receiveRead(ctx, &c.Request, waiter)
			continue
		}
		write := p.newCommand(c.Request, waiter)
		p.admit(ctx, &write, workingMemoryGate) // it has waited for its turn already
	}
	for _, r := range out.Replies {
		p.respond(ctx, client{ReturnAddress: r.Client}, r.Response)
	}
	if out.Read {
		p.moveRead(&read{number: waitlistReadNumber(p.leadingTerm())}, arrived)
	}
}
