package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// An expiry is the state of the ticks that a leader proposes for an [Expiring] state machine: empty commands,
// which tell it the time. The peer is their client.
type expiry struct {
	ticking   bool          // one is not answered yet
	notBefore time.Duration // after one was refused
}

const (
	// expiryLag is how long items that no query asks for stay after their time. Any entry ends them, so a
	// group with work needs no ticks, and an idle one needs one for each such time.
	expiryLag = time.Second
	// longestExpiryWait is how soon a leader notices that its clock was set.
	longestExpiryWait = time.Minute
)

// maybeTick has the next step propose a tick if one is needed. It returns when the peer needs a turn for that.
func (p *Peer) maybeTick(ctx actors.Context) (deadline time.Duration) {
	m := p.expiring
	e, now := &p.expiry, p.input.Now
	switch {
	case m == nil || e.ticking:
		return raft.Never
	case p.reads.waiting(forExpiry):
		deadline = now // a replica that leads no more refuses the tick, and then the reads
	case p.leadingTerm() == 0 || m.Due() == 0:
		return raft.Never
	default:
		wait := time.Duration(min(m.Due(), raft.MaxStamp)) - time.Duration(p.replica.TimeOfDay())
		deadline = now + min(wait, longestExpiryWait) + expiryLag
	}
	if deadline = max(deadline, e.notBefore); deadline > now {
		return deadline
	}
	e.ticking = true
	p.propose(new(clientAt(ctx.Self(), 0)), raft.Proposal{})
	return now
}

// ticked takes the answer to a tick, and has the reads that waited for it tried again.
func (p *Peer) ticked(outcome message.Outcome) {
	e := &p.expiry
	if outcome != message.Done {
		e.notBefore = p.input.Now + p.config.Raft.HeartbeatInterval
	}
	e.ticking = false
	p.retryExpiredReads()
}
