package peer

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// adminRequests change the group's members or its leader. A turn accepts one request of each kind.
type adminRequests struct {
	change   *client // the client of Input.Change, or nil
	transfer *client // the client of Input.Transfer, or nil
	target   raft.ID // the target of the transfer
}

// receiveChangeRequest accepts a request to change the group's members.
func (p *Peer) receiveChangeRequest(ctx actors.Context, q message.ChangeRequest, c client) {
	isClient := func(id raft.ID) bool { return actors.NodeID(id).IsClient() }
	switch {
	case c.Ref.Node.IsClient():
		p.respond(ctx, c, refusal("clients cannot change the members of a group"))
	case slices.ContainsFunc(q.Voters, isClient) || slices.ContainsFunc(q.Learners, isClient):
		p.respond(ctx, c, refusal("a client cannot be a member"))
	case p.admin.change != nil:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(raft.Busy.String())})
	default:
		p.input.Change = &raft.Change{Voters: q.Voters, Learners: q.Learners, Epoch: q.Epoch}
		c.mayTakeEffect = true
		p.admin.change = &c
	}
}

// LastResorts sets a peer's [raft.Input.LastResorts] for all later transfers. It does not cross the network.
type LastResorts []raft.ID

// receiveTransferRequest accepts a request to transfer the leadership.
func (p *Peer) receiveTransferRequest(ctx actors.Context, q message.TransferRequest, c client) {
	switch {
	case c.Ref.Node.IsClient():
		p.respond(ctx, c, refusal("clients cannot choose the leader of a group"))
	case p.admin.transfer != nil:
		p.respond(ctx, c, overloaded)
	default:
		p.input.Transfer = cmp.Or(q.To, raft.Anyone)
		c.mayTakeEffect = true
		p.admin.transfer, p.admin.target = &c, p.input.Transfer
	}
}

// respondAdmin answers the admin requests of this turn. An accepted change is answered like a command, when its first
// entry is applied, because until then another leader may not know of it.
func (p *Peer) respondAdmin(ctx actors.Context, change raft.ChangeResult) {
	asked := p.admin
	p.admin = adminRequests{}
	switch {
	case asked.change == nil:
	case change.Refusal == 0:
		assert(change.Index > p.applied, "a change begins with entry %d after entry %d was applied", change.Index, p.applied)
		p.recordLogged(command{client: *asked.change}, change.Index, p.status.Vote.Term)
	default:
		asked.change.mayTakeEffect = false
		p.respond(ctx, *asked.change, p.changeRefused(ctx, change.Refusal))
	}
	if asked.transfer != nil {
		asked.transfer.mayTakeEffect = false // the status says whether it did
		p.respond(ctx, *asked.transfer, p.transferOutcome(asked.target))
	}
}

// changeRefused returns the response to a change that the replica has not begun.
func (p *Peer) changeRefused(ctx actors.Context, why raft.Refusal) message.Response {
	switch {
	case why == raft.NotLeader:
		return notLeader
	case why == raft.Invalid, why == raft.Superseded:
		return refusal("%v", why)
	case why == raft.NothingToDo && p.status.Configured <= p.applied:
		ctx.Mark(markChangeAnswered)
		return message.Response{Outcome: message.Done}
	}
	return message.Response{Outcome: message.Overloaded, Body: []byte(why.String())}
}

// transferOutcome returns the response to a transfer request. Done means that the transfer has begun.
func (p *Peer) transferOutcome(target raft.ID) message.Response {
	switch s := &p.status; {
	case s.Role != raft.Leader:
		return notLeader
	case s.TransferTarget == target, s.TransferTarget != raft.None && target == raft.Anyone:
		return message.Response{Outcome: message.Done}
	case target == raft.Anyone:
		return refusal("there is no other voter in this group")
	}
	return refusal("replica %d is not another voter in this group", target)
}
