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
	ticking   bool          // a tick has been proposed and is not answered yet
	notBefore time.Duration // the earliest time for the next tick, after one was refused
	lastAt    time.Duration // when the last tick was proposed
}

const (
	// expiryLag is how long an expired item stays if no read asks for it. Any entry deletes expired items, so a busy
	// group needs no ticks, and an idle group needs at most one tick in this time.
	expiryLag = time.Second
	// followedExpiryLag replaces it while subscribers or tracking clients may wait for an item to expire.
	followedExpiryLag = 100 * time.Millisecond
	// longestExpiryWait is the longest time until a leader notices that its wall clock was changed.
	longestExpiryWait = time.Minute
	// sessionExpiryInterval is the time between the ticks that let abandoned uploads expire.
	sessionExpiryInterval = 2 * time.Second
)

// maybeTick proposes a tick in the next step if one is needed. It returns when the peer needs a turn for that.
func (p *Peer) maybeTick(ctx actors.Context) (deadline time.Duration) {
	m := p.expiring
	e, now := &p.expiry, p.input.Now
	switch {
	case m == nil || e.ticking:
		return raft.Never
	case p.reads.waiting(forExpiry):
		deadline = now // a replica that no longer leads refuses the tick, and then the reads
	case now >= e.lastAt+sessionExpiryInterval && p.uploadsAwaitExpiry():
		deadline = now
	case p.leadingTerm() == 0 || m.Due() == 0:
		return raft.Never
	default:
		wait := time.Duration(min(m.Due(), raft.MaxStamp)) - time.Duration(p.replica.TimeOfDay())
		lag := expiryLag
		if p.feed.demand.Followed {
			lag = followedExpiryLag
		}
		deadline = now + min(wait, longestExpiryWait) + lag
	}
	if deadline = max(deadline, e.notBefore); deadline > now {
		return deadline
	}
	e.ticking, e.lastAt = true, now
	p.propose(&command{client: clientAt(ctx.Self(), 0)}, nil)
	return now
}

// ticked handles the outcome of a tick, and retries the reads that waited for it.
func (p *Peer) ticked(outcome message.Outcome) {
	e := &p.expiry
	if outcome != message.Done {
		e.notBefore = p.input.Now + p.config.Raft.HeartbeatInterval
	}
	e.ticking = false
	p.retryExpiredReads()
}
