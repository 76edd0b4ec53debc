package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// Each leader asks only its own node for working memory, so the leaders of several groups may start one heavy write each at the
// same moment. A node that follows all of them must apply these writes, but need not apply them together. A heavy job pauses
// until it has the node's only permit. It then needs nothing else to finish, so every job gets the permit in the end.

// A HeavyJob is a [Job] that may need all the working memory of its node.
type HeavyJob interface {
	// IsHeavy reports, between two slices, whether the job needs the node's permit to continue.
	IsHeavy() bool
}

// PermitRequest asks a peer's owner for the permit to apply the entry with a stamp. It replaces the peer's earlier request, so
// the stamp zero only returns the permit.
type PermitRequest struct {
	Group raft.GroupID
	Stamp raft.Stamp
}

// Permit comes from a peer's owner, and answers the [PermitRequest] with that stamp.
type Permit struct{ Stamp raft.Stamp }

// permitState holds the stamps of the last request, and of the permit that has answered it.
type permitState struct{ requested, granted raft.Stamp }

// noteHeavyJob is called after each slice of an entry that is not yet applied.
func (p *Peer) noteHeavyJob(e raft.Entry) {
	j := &p.backlog.job
	if heavy, can := j.Job.(HeavyJob); can && p.config.Work.FullBytes > 0 && heavy.IsHeavy() {
		j.heavyStamp = e.Stamp
	}
}

// awaitsPermit reports whether the job must pause.
func (p *Peer) awaitsPermit() bool {
	stamp := p.backlog.job.heavyStamp
	return stamp != 0 && stamp != p.permit.granted
}

// requestPermit asks for the permit or returns it, as the job requires. While the job pauses, it returns when the next notices
// are due.
func (p *Peer) requestPermit(ctx actors.Context) (nextNotice time.Duration) {
	j := &p.backlog.job
	if j.heavyStamp != p.permit.requested {
		p.permit = permitState{requested: j.heavyStamp}
		ctx.Send(p.config.Owner, PermitRequest{p.config.Group, j.heavyStamp})
	}
	if p.awaitsPermit() {
		return j.nextNotice
	}
	return raft.Never
}
