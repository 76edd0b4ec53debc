package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// An expiry is the state of the ticks that a leader proposes for an [Expiring] state machine. A tick is an empty
// command that gives the machine the time. The peer itself is its client.
type expiry struct {
	ticking    bool          // a tick has been proposed and is not answered yet
	notBefore  time.Duration // the earliest time for the next tick, after one was refused
	pauseUntil time.Duration // the earliest time for a tick that no read waits for
	nextSweep  time.Duration // the earliest time for [Peer.sweep]
}

const (
	// expiryLag is how long an expired item stays if no read asks for it. Any entry deletes expired items, so a busy
	// group needs no ticks, and an idle group needs at most one tick in this time.
	expiryLag = time.Second
	// followedExpiryLag replaces it while subscribers, tracking clients, mirrors or the waiters of a lock may wait for an item to expire.
	followedExpiryLag = 100 * time.Millisecond
	// longestExpiryWait is the longest time until a leader notices that its wall clock was changed.
	longestExpiryWait = time.Minute
)

// maybeTick proposes a tick in the next step if one is needed. It returns when the peer needs a turn for that.
func (p *Peer) maybeTick(ctx actors.Context) (deadline time.Duration) {
	e, now := &p.expiry, p.input.Now
	if !p.features.expiring || e.ticking || p.status.AwaitsClocks {
		return raft.Never
	}
	sweepAt := raft.Never
	if p.needsSweep() || p.needsRescheduling() {
		sweepAt = e.nextSweep
	}
	switch deadline = max(min(p.expiryDue(), sweepAt), e.notBefore); {
	case deadline > now:
		return deadline
	case sweepAt <= now:
		p.sweep(ctx)
	default:
		p.tick(ctx, nil)
	}
	return now
}

func (p *Peer) needsRescheduling() bool {
	return p.leadingTerm() != 0 && !p.halfApplied() && p.machine.NeedsRescheduling(p.replica.TimeOfDay())
}

// expiryDue returns when expired items need a tick, or [raft.Never].
func (p *Peer) expiryDue() time.Duration {
	m, now := p.machine, p.input.Now
	switch {
	case p.reads.waiting(forExpiry):
		return now // a replica that no longer leads refuses the tick, and then the reads
	case p.leadingTerm() == 0 || m.Due() == 0:
		return raft.Never
	}
	wait := time.Duration(min(m.Due(), raft.MaxStamp)) - time.Duration(p.replica.TimeOfDay())
	lag := expiryLag
	if p.feed.demand.Followed || p.mirrors != nil || (p.waitlist != nil && p.waitlist.AwaitsVacancy()) {
		lag = followedExpiryLag
	}
	return max(now+min(wait, longestExpiryWait)+lag, p.expiry.pauseUntil)
}

// tick proposes a command of the peer's own, which passes no gate.
func (p *Peer) tick(ctx actors.Context, data []byte) {
	p.expiry.ticking = true
	p.propose(&command{client: clientAt(ctx.Self(), 0)}, data)
}

// ticked handles the outcome of a tick, and retries the reads that waited for it.
func (p *Peer) ticked(outcome message.Outcome) {
	e := &p.expiry
	if outcome != message.Done && !p.status.AwaitsClocks {
		e.notBefore = p.input.Now + p.config.Raft.HeartbeatInterval
	}
	e.ticking, e.pauseUntil = false, p.input.Now+2*backgroundPause // the turn has begun before the tick was applied
	p.retryExpiredReads()
}
