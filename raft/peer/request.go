package peer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/message"
)

// pendingRequests are the requests that wait for their answer.
type pendingRequests struct {
	proposers []client  // of Input.Proposals, in the same order
	commands  []command // in the log, not applied yet
	admin     adminRequests
}

// A client is the return address of a request, with the state that the request keeps until it is answered.
type client struct {
	message.ReturnAddress
	turn *waitlist.Turn // the waiter's turn that ends with the response, or nil

	command []byte // as it was received, to propose it again
	funds   funds

	// These fields describe a command for a [Locking] machine.
	step      bool
	metLock   bool
	metLockAt time.Duration // when it first met a lock
}

// clientAt returns the client of a request that can be neither relayed nor answered in pieces.
func clientAt(ref actors.Ref, id uint64) client {
	return client{ReturnAddress: message.ReturnAddress{Ref: ref, ID: id}}
}

// A command is in the log. The commands of a peer are in the order of their indexes, and of
// their terms.
type command struct {
	index  raft.Index
	term   raft.Term
	client client
}

// adminRequests are about the group itself. A turn takes one of each kind.
type adminRequests struct {
	change   *client // of Input.Change, or nil
	transfer *client // of Input.Transfer, or nil
	target   raft.ID // of the transfer
}

// receiveRequest takes a command or a query.
func (p *Peer) receiveRequest(ctx actors.Context, q message.Request, c client) {
	premature := p.metered.Premature(q.Body)
	var step, release bool
	if !q.Read {
		step, release = p.locking.IsStep(q.Body)
	}
	switch {
	case len(q.Body) > MaxBodyBytes:
		p.respond(ctx, c, refusal("a request of %d bytes exceeds the limit of %d bytes", len(q.Body), MaxBodyBytes))
	case !q.Read && q.Seen > raft.MaxStamp: // no stamp is left above it
		p.respond(ctx, c, refusal("the request's timestamp %d exceeds the limit of %d", q.Seen, raft.MaxStamp))
	case q.Reached > raft.MaxStamp:
		p.respond(ctx, c, refusal("the session's position %d exceeds the limit of %d", q.Reached, raft.MaxStamp))
	case len(p.pending.proposers)+len(p.pending.commands)+len(p.reads.byNumber) >= p.config.MaxPending && !release: // others may wait for it
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded})
	case premature && p.leadingTerm() == 0:
		p.respond(ctx, c, message.Response{Outcome: message.NotLeader})
	case premature:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.Premature)})
	case q.Read:
		p.receiveRead(&q, c)
	default:
		c.command = q.Body
		p.receiveCommand(ctx, q, c, step, release)
	}
}

// receiveCommand proposes a command, unless it has to wait for disk space or is refused.
func (p *Peer) receiveCommand(ctx actors.Context, q message.Request, c client, step, release bool) {
	if !p.admitToDisk(ctx, &q, &c) {
		return
	}
	if p.memoryFull() {
		q.Body = p.metered.WithoutGrowth(q.Body)
	}
	c.step = step
	if step {
		p.lockWaits.steps++
	}
	data := p.withCeiling(q.Body, &c)
	p.pending.proposers = append(p.pending.proposers, c)
	p.input.Proposals = append(p.input.Proposals, raft.Proposal{After: q.Seen, Data: data})
	if release {
		p.proposeAgain(ctx)
	}
}

// memoryFull reports whether the node of any member has reached its limit.
func (p *Peer) memoryFull() bool {
	return slices.ContainsFunc(p.config.Full, func(id actors.NodeID) bool {
		return slices.Contains(p.status.Configuration.Members(), raft.ID(id))
	})
}

func refusal(format string, args ...any) message.Response {
	return message.Response{Outcome: message.Refused, Body: fmt.Appendf(nil, format, args...)}
}

// trackAccepted records which proposals are in the log now, and answers the others. An entry
// is never accepted and committed in the same step, because it is not durable here before a
// later Saved. So each command is recorded before it is applied.
func (p *Peer) trackAccepted(ctx actors.Context, a raft.Accepted) {
	assert(a.Count == 0 || a.First > p.applied, "entry %d is accepted and applied in one step", a.First)
	for i, c := range p.pending.proposers {
		switch {
		case i < a.Count:
			p.pending.commands = append(p.pending.commands, command{a.First + raft.Index(i), a.Term, c})
		case p.leadingTerm() == 0:
			p.respond(ctx, c, message.Response{Outcome: message.NotLeader})
		case p.status.TransferTarget != raft.None, p.status.AwaitsClocks:
			p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.HandingOver)})
		default: // the log has no room
			p.respond(ctx, c, message.Response{Outcome: message.Overloaded})
		}
	}
	p.pending.proposers = reuse(p.pending.proposers)
}

// leadingTerm is the term that the replica leads, or zero.
func (p *Peer) leadingTerm() raft.Term {
	if p.status.Role == raft.Leader {
		return p.status.Vote.Term
	}
	return 0
}

// clientOf returns the client that proposed the entry at this replica, or nil. The entry has just been applied.
func (p *Peer) clientOf(e raft.Entry) *client {
	if len(p.pending.commands) == 0 || p.pending.commands[0].index > e.Index {
		return nil
	}
	return &p.pending.commands[0].client
}

// completeCommand answers the client that proposed e here, if any. The entry is applied.
func (p *Peer) completeCommand(ctx actors.Context, e raft.Entry, result []byte, holdForFeed bool) {
	if p.clientOf(e) == nil {
		return
	}
	c := p.pending.commands[0]
	assert(c.index == e.Index && c.term == e.Term,
		"entry %d of term %d was applied while the fate of entry %d of term %d was awaited",
		e.Index, e.Term, c.index, c.term)
	p.pending.commands = p.pending.commands[1:]
	if p.requestExcess(ctx, c.client, result) {
		return
	}
	if p.locking.MetLock(result) {
		p.snapshots.space.releaseFunds(&c.client)
		p.awaitRelease(ctx, c.client)
		return
	}
	p.respondOrHold(ctx, &c.client, &message.Response{Outcome: message.Done, Body: result}, holdForFeed)
}

// abandonCommands answers the clients of commands that were proposed in a term that this
// replica does not lead any more. The next leader may commit them or replace them, and this
// peer cannot tell which.
func (p *Peer) abandonCommands(ctx actors.Context) {
	leading := p.leadingTerm()
	for len(p.pending.commands) > 0 && p.pending.commands[0].term != leading {
		ctx.Mark(markAbandoned)
		p.respond(ctx, p.pending.commands[0].client, message.Response{Outcome: message.Unknown})
		p.pending.commands = p.pending.commands[1:]
	}
}

// failPending answers all requests of a replica that stops. What becomes of those that may be
// in the log is unknown.
func (p *Peer) failPending(ctx actors.Context) {
	unknown := slices.Clone(p.pending.proposers)
	for _, c := range p.pending.commands {
		unknown = append(unknown, c.client)
	}
	for _, c := range []*client{p.pending.admin.change, p.pending.admin.transfer} {
		if c != nil {
			unknown = append(unknown, *c)
		}
	}
	for _, c := range unknown {
		p.respond(ctx, c, message.Response{Outcome: message.Unknown})
	}
	p.pending.commands, p.pending.proposers, p.pending.admin = nil, nil, adminRequests{}
	p.refuseAllReads(ctx)
}

// refuseRequest answers a request to a replica that takes no part in its group. If it led the
// group, the others may not have elected another leader yet: the client has found none.
func (p *Peer) refuseRequest(ctx actors.Context, from actors.Ref, m actors.Message) {
	var c client
	switch m := m.(type) {
	case message.Request:
		if p.stopReason == "" {
			ctx.Mark(markRefusedRestoring)
		}
		p.wakeOthers(ctx)
		c.ReturnAddress = message.ReturnAddressOf(from, &m)
	case message.ChangeRequest:
		c = clientAt(from, m.ID)
	case message.TransferRequest:
		c = clientAt(from, m.ID)
	default:
		return
	}
	p.respond(ctx, c, message.Response{Outcome: message.NotLeader})
}

// receiveChangeRequest takes a request for other members.
func (p *Peer) receiveChangeRequest(ctx actors.Context, q message.ChangeRequest, c client) {
	isClient := func(id raft.ID) bool { return actors.NodeID(id).IsClient() }
	switch {
	case c.Ref.Node.IsClient():
		p.respond(ctx, c, refusal("clients cannot change the members of a group"))
	case slices.ContainsFunc(q.Voters, isClient) || slices.ContainsFunc(q.Learners, isClient):
		p.respond(ctx, c, refusal("a client cannot be a member"))
	case p.pending.admin.change != nil:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(raft.Busy.String())})
	default:
		p.input.Change = &raft.Change{Voters: q.Voters, Learners: q.Learners, Epoch: q.Epoch}
		p.pending.admin.change = &c
	}
}

// receiveTransferRequest takes a request for another leader.
func (p *Peer) receiveTransferRequest(ctx actors.Context, q message.TransferRequest, c client) {
	switch {
	case c.Ref.Node.IsClient():
		p.respond(ctx, c, refusal("clients cannot choose the leader of a group"))
	case p.pending.admin.transfer != nil:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded})
	default:
		p.input.Transfer = cmp.Or(q.To, raft.Anyone)
		p.pending.admin.transfer, p.pending.admin.target = &c, p.input.Transfer
	}
}

// respondAdmin answers the admin requests of this turn. A change that begins is answered when
// its first entry is applied, like a command: until then another leader may not know of it.
func (p *Peer) respondAdmin(ctx actors.Context, change raft.ChangeResult) {
	asked := p.pending.admin
	p.pending.admin = adminRequests{}
	switch {
	case asked.change == nil:
	case change.Refusal == 0:
		assert(change.Index > p.applied, "a change begins with entry %d after entry %d was applied", change.Index, p.applied)
		p.pending.commands = append(p.pending.commands, command{change.Index, p.status.Vote.Term, *asked.change})
	default:
		p.respond(ctx, *asked.change, p.changeRefused(ctx, change.Refusal))
	}
	if asked.transfer != nil {
		p.respond(ctx, *asked.transfer, p.transferOutcome(asked.target))
	}
}

func (p *Peer) changeRefused(ctx actors.Context, why raft.Refusal) message.Response {
	switch {
	case why == raft.NotLeader:
		return message.Response{Outcome: message.NotLeader}
	case why == raft.Invalid, why == raft.Superseded:
		return refusal("%v", why)
	case why == raft.NothingToDo && p.status.Configured <= p.applied:
		ctx.Mark(markChangeAnswered)
		return message.Response{Outcome: message.Done}
	}
	return message.Response{Outcome: message.Overloaded, Body: []byte(why.String())}
}

func (p *Peer) transferOutcome(target raft.ID) message.Response {
	switch s := &p.status; {
	case s.Role != raft.Leader:
		return message.Response{Outcome: message.NotLeader}
	case s.TransferTarget == target, s.TransferTarget != raft.None && target == raft.Anyone:
		return message.Response{Outcome: message.Done}
	case target == raft.Anyone:
		return refusal("there is no other voter in this group")
	}
	return refusal("replica %d is not another voter in this group", target)
}
