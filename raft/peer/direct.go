package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// Answer implements [actors.Answerer] for a [*message.DirectRead]. It answers the read only if a request that arrived now
// would be answered in the same turn. Messages in the mailbox do not matter: they might as well be on the network.
func (p *Peer) Answer(ctx actors.Context, question actors.Message) bool {
	r, ok := question.(*message.DirectRead)
	if !ok || !p.features.direct || !p.running() || p.halfApplied() || p.isDisputed() {
		return false
	}
	defer p.postponePanic()
	inSession := r.Reached != 0 && p.servesSessions()
	switch {
	case inSession:
		ok = p.mayReadInSession(r.Reached)
	case r.Reached != 0 && !p.hasReached(r.Reached):
		// Before the log enables session reads, they are linearizable. A later entry must still be stamped above the session.
		return false
	case r.Confirmed != 0:
		ok = p.mayReadConfirmed(r.Confirmed)
	default:
		ok = p.mayReadLinearizably(ctx)
		r.NeedsConfirmation = !ok && p.status.Leader != raft.None
	}
	if !ok {
		return false
	}
	var now raft.Stamp
	if !inSession && p.leadingTerm() == 0 {
		now = p.replica.LeaderTime()
	} else if r.Timed || p.machine.Due() != 0 || p.eviction.rules != 0 { // other reads save the cost of the wall clock
		now = p.replica.TimeOfDayAt(ctx.Now(), raft.StampOf(ctx.Wall()))
	}
	if !p.machine.ReadDirect(r.Query, now) {
		return false
	}
	r.Stamp, r.Position = p.appliedStamp, p.applied
	if inSession {
		r.Observed = p.recordSessionRead(false)
	} else if r.Confirmed != 0 {
		r.Observed = p.machine.Observed()
	}
	return true
}

// mayReadInSession reports whether a session read may run directly. It may not if the replica knows no leader, so that
// the router looks for a replica with newer data.
func (p *Peer) mayReadInSession(position raft.Stamp) bool {
	return p.status.Leader != raft.None && p.hasReached(position)
}

// mayReadConfirmed reports whether a follower may answer a read whose commit index its leader has confirmed. It may not if
// the state has been rebuilt since the confirmation, or if the leader's clock is unknown.
func (p *Peer) mayReadConfirmed(stamp raft.Stamp) bool {
	knowsTime := p.leadingTerm() != 0 || p.replica.LeaderTime() != 0
	return p.appliedStamp >= stamp && knowsTime && p.features.sequential
}

func (p *Peer) mayReadLinearizably(ctx actors.Context) bool {
	if p.leadingTerm() == 0 || !p.replica.MayRead(ctx.Now(), p.applied) {
		return false
	}
	p.input.ReadDirectly = true
	return true
}
