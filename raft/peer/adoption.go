package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A group that needs a wrong replica for its majority cannot erase that replica. The replica instead adopts the data of the
// leader that an operator trusts, and keeps its log and its vote:
//
//  1. It stops applying entries, and asks the leader for a snapshot that is newer than its own state.
//  2. The leader captures such a snapshot, and offers it.
//  3. The replica fetches and installs the snapshot like any other, and applies its log from there.

// An adoption is a follower's progress through these steps. The zero value means that there is none.
type adoption struct {
	source raft.ID
	until  time.Duration // when it is canceled, unless the operator repeats the request
	askAt  time.Duration
}

// adoptionTimeouts is how many election timeouts an adoption outlasts the operator's last request.
const adoptionTimeouts = 5

// receiveRebuildRequest handles the requests that a running replica follows.
func (p *Peer) receiveRebuildRequest(ctx actors.Context, from actors.Ref, q message.RebuildRequest) {
	switch sender := raft.ID(from.Node); {
	case q.Source == raft.None:
		p.yieldToTrusted(ctx, q)
	case from == p.address(ctx, sender):
		p.offerNewerSnapshot(ctx, sender, q.Applied)
	default:
		p.followSource(ctx, q)
	}
}

// followSource follows an operator's decision that the data of one replica is right.
func (p *Peer) followSource(ctx actors.Context, q message.RebuildRequest) {
	c := &p.comparison
	source, known := c.digests[q.Source]
	switch {
	case q.Source == p.adoption.source:
	case !known || c.entry != q.Comparison:
		return
	case source.hash == p.ownDigest().Hash:
		p.endDispute(ctx)
		c.differs = c.differs && c.hasOtherDigest(source.hash)
		return
	case q.Source != p.status.Leader:
		return
	default:
		ctx.Log().Warn("replacing the replica's data with the data of a replica that an operator trusts", p.config.Label, "trusted", q.Source)
	}
	p.adoption.source, p.adoption.until = q.Source, ctx.Now()+adoptionTimeouts*p.config.Raft.ElectionTimeout
}

// advanceAdoption returns when the peer needs its next turn.
func (p *Peer) advanceAdoption(ctx actors.Context, out *raft.Output) (deadline time.Duration) {
	a, now := &p.adoption, p.input.Now
	if a.source == raft.None {
		return raft.Never
	}
	if out.Restored.Index > 0 || a.source != p.status.Leader || now >= a.until {
		*a = adoption{}
		return now // committed entries may be waiting
	}
	if now >= a.askAt {
		a.askAt = now + p.config.Raft.ElectionTimeout/4
		ctx.Send(p.address(ctx, a.source), message.RebuildRequest{Source: a.source, Applied: p.status.Delivered})
	}
	return a.askAt
}

// offerNewerSnapshot makes a leader offer a follower a snapshot that includes more than the given entry, or work towards one.
func (p *Peer) offerNewerSnapshot(ctx actors.Context, to raft.ID, after raft.Index) {
	switch newest := p.replica.NewestSnapshot(); {
	case p.leadingTerm() == 0 || !p.status.Configuration.Has(to):
	case newest.Index > after:
		p.transmit(ctx, &raft.Message{
			Kind: raft.OfferSnapshot, From: p.config.Raft.ID, To: to, Term: p.leadingTerm(), Index: newest.Index, LogTerm: newest.Term,
		})
	case p.status.Last <= after:
		p.input.NoOp = true
	case p.applied > after && p.capture.current == nil:
		p.capture.requested = true
	}
}
