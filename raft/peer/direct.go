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
	if !ok || p.direct == nil || !p.running() || p.halfApplied() {
		return false
	}
	inSession := r.Reached != 0 && p.servesSessions()
	if (inSession && !p.mayReadInSession(r.Reached)) || (!inSession && !p.mayReadLinearizably(ctx)) {
		return false
	}
	var now raft.Stamp // the wall clock matters only if something expires
	if p.expiring.Due() != 0 {
		now = p.replica.TimeOfDayAt(ctx.Now(), raft.StampOf(ctx.Wall()))
	}
	if !p.direct.ReadDirect(r.Query, now) {
		return false
	}
	r.Stamp, r.Position = p.appliedStamp, p.applied
	if inSession {
		r.Observed = p.recordSessionRead()
	}
	return true
}

// mayReadInSession declines if the replica knows no leader, so that the router looks for a replica with newer data.
func (p *Peer) mayReadInSession(position raft.Stamp) bool {
	return p.status.Leader != raft.None && p.hasReached(position)
}

func (p *Peer) mayReadLinearizably(ctx actors.Context) bool {
	if p.leadingTerm() == 0 || !p.replica.MayRead(ctx.Now(), p.applied) {
		return false
	}
	p.input.ReadDirectly = true
	return true
}
