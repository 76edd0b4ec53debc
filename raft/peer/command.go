package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// commandTable holds the commands that were admitted and are not answered yet. The package comment lists the stages.
type commandTable struct {
	proposed []client        // in the order of [raft.Input.Proposals]
	logged   []loggedCommand // in the order of their indexes, and therefore of their terms
	locked   []client        // the oldest first

	lockedBytes int // the length of the locked commands
}

// anyPending reports whether f is true for a command that is proposed or logged.
func (t *commandTable) anyPending(f func(*client) bool) bool {
	for i := range t.proposed {
		if f(&t.proposed[i]) {
			return true
		}
	}
	for i := range t.logged {
		if f(&t.logged[i].client) {
			return true
		}
	}
	return false
}

// A loggedCommand is in the log and has not been applied.
type loggedCommand struct {
	index    raft.Index
	term     raft.Term
	client   client
	since    time.Duration
	noticeAt time.Duration // see [noticeRound.notify]
}

// longCommandBytes is the length from which a command is worth a search for an earlier copy, which saves replicating it twice.
const longCommandBytes = 16 << 10

// receiveCommand proposes a command, unless it has to wait for eviction, memory, a throttle or disk space, or is refused.
func (p *Peer) receiveCommand(ctx actors.Context, q message.Request, c client, step, release bool) {
	if len(q.Body) > p.config.Scale.Bytes(longCommandBytes) && p.leadingTerm() != 0 && p.dropsCopy(ctx, &c) {
		return
	}
	if !p.admitToEviction(ctx, &q, &c, step) {
		return
	}
	if !p.admitToMemory(ctx, &q, &c) || !p.admitThrottled(ctx, &q, &c) || !p.admitToDisk(ctx, &q, &c) {
		return
	}
	if p.memoryFull() && !p.expectsMemory(ctx.Now()) {
		q.Body = p.metered.WithoutGrowth(q.Body)
	}
	c.isStep = step
	data := p.withCeiling(p.withAllowance(q.Body, &c), &c)
	p.propose(&c, raft.Proposal{After: q.Seen, Data: data})
	if release {
		p.proposeAgain(ctx)
	}
}

// propose adds a command to the input of the next step.
func (p *Peer) propose(c *client, proposal raft.Proposal) {
	assert(!c.mayTakeEffect, "a command is proposed again although its earlier entry may take effect")
	c.mayTakeEffect = true
	p.commands.proposed = append(p.commands.proposed, *c)
	p.input.Proposals = append(p.input.Proposals, proposal)
}

// memoryFull reports whether the node of any member has reached its memory limit. Stalled members do not count.
func (p *Peer) memoryFull() bool { return slices.ContainsFunc(p.config.Full, p.heedsMemoryOf) }

// trackAccepted records which proposals are in the log now, and answers the others. An entry is never accepted and
// committed in the same step, because it is not durable here until a later [raft.Input.Saved]. Each command is
// therefore recorded before it is applied.
func (p *Peer) trackAccepted(ctx actors.Context, a raft.Accepted, logFull bool) {
	assert(a.Count == 0 || a.First > p.applied, "an entry is accepted and applied in one step")
	assert(len(p.input.Proposals) == 0, "a command was proposed after the step, so the step cannot have rejected it")
	for i, c := range p.commands.proposed {
		c.mayTakeEffect = i < a.Count
		switch {
		case c.mayTakeEffect:
			p.commands.logged = append(p.commands.logged, loggedCommand{index: a.First + raft.Index(i), term: a.Term, client: c, since: p.input.Now})
		case p.leadingTerm() == 0:
			p.respond(ctx, c, notLeader)
		case !logFull: // a transfer was under way, or the time was unknown
			p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.HandingOver)})
		default:
			p.respond(ctx, c, overloaded)
		}
	}
	p.commands.proposed = reuse(p.commands.proposed)
}

// clientOf returns the client that proposed the entry at this replica, or nil. The entry has just been applied.
func (p *Peer) clientOf(e raft.Entry) *client {
	if len(p.commands.logged) == 0 || p.commands.logged[0].index > e.Index {
		return nil
	}
	return &p.commands.logged[0].client
}

// completeCommand answers the client that proposed the applied entry at this replica, if any. A command whose entry had
// no effect waits again, for memory, for disk space or for a release.
func (p *Peer) completeCommand(ctx actors.Context, e raft.Entry, result []byte, holdForFeed bool) {
	if p.clientOf(e) == nil {
		return
	}
	c := p.commands.logged[0]
	if c.index != e.Index || c.term != e.Term {
		broken("entry %d of term %d was applied, but the oldest logged command has entry %d of term %d",
			e.Index, e.Term, c.index, c.term)
	}
	p.commands.logged = p.commands.logged[1:]
	c.client.mayTakeEffect = false // the result says whether it did
	if p.requestExcess(ctx, c.client, result) {
		return
	}
	if p.budgeted.NeedsMemory(result) {
		p.space.releaseFunds(&c.client)
		p.awaitMemory(ctx, c.client)
		return
	}
	if p.locking.MetLock(result) {
		p.space.releaseFunds(&c.client)
		p.awaitRelease(ctx, c.client)
		return
	}
	p.respondOrHold(ctx, &c.client, &message.Response{Outcome: message.Done, Body: result}, holdForFeed)
}

// abandonCommands answers the clients of commands that were proposed in a term that this replica no longer leads. The
// next leader may commit these commands or replace them, so [Peer.respond] answers them Unknown.
func (p *Peer) abandonCommands(ctx actors.Context) {
	leading := p.leadingTerm()
	for len(p.commands.logged) > 0 && p.commands.logged[0].term != leading {
		ctx.Mark(markAbandoned)
		p.respond(ctx, p.commands.logged[0].client, notLeader)
		p.commands.logged = p.commands.logged[1:]
	}
}
