package peer

import (
	"bytes"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A command is a write request on its way through the peer. Every stage holds this record, so no stage rebuilds a request.
type command struct {
	client
	request   message.Request // as it was received
	isRelease bool            // see [Locking]
	funds     funds
	upload    uploadPart
	memory    memoryStage

	since       time.Duration // when it entered its queue or the log
	firstLockAt time.Duration // when it first met a lock, or zero
	noticeAt    time.Duration // see [noticeRound.notify]
}

// longCommandBytes is the length from which a command is worth a search for an earlier copy, which saves replicating it twice.
const longCommandBytes = 16 << 10

func (p *Peer) newCommand(q message.Request, from client) command {
	c := command{client: from, request: q}
	c.isStep, c.isRelease = p.machine.IsStep(q.Body)
	if p.config.Work.FullBytes > 0 {
		c.upload.session, c.upload.bytes = p.machine.UploadOf(q.Body)
	}
	if len(q.Body) > p.config.Scale.Bytes(longCommandBytes) {
		c.longBytes = len(q.Body)
	}
	return c
}

// isBlocking reports whether c is a blocking command, which has waited for its turn in the waitlist already.
func (c *command) isBlocking() bool { return c.turn != nil || c.request.Wait != nil }

// isCopyOf reports whether two commands are copies of one request.
func (c *command) isCopyOf(other *command) bool {
	return c.ID == other.ID && c.Ref == other.Ref && bytes.Equal(c.request.Body, other.request.Body)
}

// commandTable holds the commands that have passed all gates and are not answered yet.
type commandTable struct {
	proposed []command       // in the order of [raft.Input.Proposals]
	logged   []loggedCommand // in the order of their indexes, and therefore of their terms
}

// anyPending reports whether f is true for a command that is proposed or logged.
func (t *commandTable) anyPending(f func(*command) bool) bool {
	for i := range t.proposed {
		if f(&t.proposed[i]) {
			return true
		}
	}
	for i := range t.logged {
		if f(&t.logged[i].command) {
			return true
		}
	}
	return false
}

// A loggedCommand is in the log and has not been applied.
type loggedCommand struct {
	command
	index raft.Index
	term  raft.Term
}

// dropsCopy reports whether to drop a command because an earlier copy is proposed and not applied yet. The reply to that copy
// answers both. A client repeats its command when replicas are slow, and every copy would take space on all of them.
func (p *Peer) dropsCopy(ctx actors.Context, c *command) bool {
	isInLog := c.turn == nil && p.commands.anyPending(c.isCopyOf)
	if isInLog {
		ctx.Mark(markCopyDropped)
	}
	return isInLog
}

// propose adds the entry of a command to the input of the next step.
func (p *Peer) propose(c *command, data []byte) {
	assert(!c.mayTakeEffect, "a command is proposed again although its earlier entry may take effect")
	c.mayTakeEffect = true
	p.memory.proposed += len(data)
	p.commands.proposed = append(p.commands.proposed, *c)
	p.input.Proposals = append(p.input.Proposals, raft.Proposal{After: c.request.Seen, Data: data})
}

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
			p.recordLogged(c, a.First+raft.Index(i), a.Term)
		case p.leadingTerm() == 0:
			p.failCommand(ctx, &c, notLeader)
		case !logFull: // a transfer was under way, or the time was unknown
			p.failCommand(ctx, &c, message.Response{Outcome: message.Overloaded, Body: []byte(message.HandingOver)})
		default:
			p.failCommand(ctx, &c, overloaded)
		}
	}
	p.commands.proposed = reuse(p.commands.proposed)
}

func (p *Peer) recordLogged(c command, index raft.Index, term raft.Term) {
	c.since, c.noticeAt = p.input.Now, 0
	p.commands.logged = append(p.commands.logged, loggedCommand{command: c, index: index, term: term})
}

// failCommand answers a proposed or logged command that gets no result.
func (p *Peer) failCommand(ctx actors.Context, c *command, r message.Response) {
	p.space.releaseFunds(c)
	p.respond(ctx, c.client, r)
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
	c.mayTakeEffect = false // the result says whether it did
	grantedBytes := c.funds.bytes
	p.space.releaseFunds(&c.command)
	switch excess := p.machine.Excess(result); {
	case excess > 0:
		p.requestExcess(ctx, &c.command, excess, grantedBytes)
	case p.machine.NeedsMemory(result):
		c.memory = awaitingGrant
		p.wait(ctx, &c.command, workingMemoryGate)
	case p.machine.MetLock(result):
		p.awaitRelease(ctx, &c.command)
	default:
		p.respondOrHold(ctx, &c.client, &message.Response{Outcome: message.Done, Body: result}, holdForFeed)
	}
}

// abandonCommands answers the clients of commands that were proposed in a term that this replica no longer leads. The
// next leader may commit these commands or replace them, so [Peer.respond] answers them Unknown.
func (p *Peer) abandonCommands(ctx actors.Context) {
	leading := p.leadingTerm()
	for len(p.commands.logged) > 0 && p.commands.logged[0].term != leading {
		ctx.Mark(markAbandoned)
		p.failCommand(ctx, &p.commands.logged[0].command, notLeader)
		p.commands.logged = p.commands.logged[1:]
	}
}
