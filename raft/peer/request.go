package peer

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/message"
)

// A client is the return address of a request, with what determines how its response is sent.
type client struct {
	message.ReturnAddress
	turn *waitlist.Turn // the waiter's turn that ends with the response, or nil

	// mayTakeEffect is true from the moment that the request is added to the replica's input until the replica has
	// rejected it or its entry is applied. See [Peer.respond].
	mayTakeEffect bool
	isStep        bool // the request is a step of a [Locking] machine
	longBytes     int  // the length of a long command, and zero for any other request
}

// These responses have no body. Each says that the request had no effect.
var (
	notLeader  = message.Response{Outcome: message.NotLeader}
	overloaded = message.Response{Outcome: message.Overloaded}
)

// clientAt returns the client of a request that can be neither relayed nor answered in pieces.
func clientAt(ref actors.Ref, id uint64) client {
	return client{ReturnAddress: message.ReturnAddress{Ref: ref, ID: id}}
}

// mayAccept reports whether the peer can take a command or a read now. Otherwise it has answered the request.
func (p *Peer) mayAccept(ctx actors.Context, q *message.Request, c client, isRelease bool) bool {
	premature := p.machine.Premature(q.Body)
	switch {
	case len(q.Body) > MaxBodyBytes:
		p.respond(ctx, c, refusal("a request of %d bytes exceeds the limit of %d bytes", len(q.Body), MaxBodyBytes))
	case !q.Read && q.Seen > raft.MaxStamp: // no stamp is left above it
		p.respond(ctx, c, refusal("the request's timestamp %d exceeds the limit of %d", q.Seen, raft.MaxStamp))
	case max(q.Reached, q.Close) > raft.MaxStamp:
		p.respond(ctx, c, refusal("the session's position %d exceeds the limit of %d", max(q.Reached, q.Close), raft.MaxStamp))
	case p.pendingRequests() >= p.config.MaxPending && !isRelease: // the pending requests may be waiting for the release
		p.respond(ctx, c, overloaded)
	case p.refuseDisputed(ctx, q, c):
	case !p.hasState(), premature && p.leadingTerm() == 0:
		p.respond(ctx, c, notLeader)
	case premature:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.Premature)})
	default:
		return true
	}
	return false
}

// pendingRequests returns the number of requests that count towards [Config.MaxPending]. The queue of each gate
// has a limit of its own.
func (p *Peer) pendingRequests() int {
	waitForLinks := min(len(p.reads.queues[forLink]), p.config.MaxPending) // one slow client must not shut out the others
	return len(p.commands.proposed) + len(p.commands.logged) + len(p.reads.byNumber) - waitForLinks
}

func refusal(format string, args ...any) message.Response {
	return message.Response{Outcome: message.Refused, Body: fmt.Appendf(nil, format, args...)}
}

// failPending answers the requests of a replica that stops. The replica may stop in the middle of a turn, so even a
// proposed command may be in its log, and [Peer.respond] answers it Unknown.
func (p *Peer) failPending(ctx actors.Context) {
	for _, c := range p.commands.proposed {
		p.failCommand(ctx, &c, notLeader)
	}
	for _, c := range p.commands.logged {
		p.failCommand(ctx, &c.command, notLeader)
	}
	for _, c := range []*client{p.admin.change, p.admin.transfer} {
		if c != nil {
			p.respond(ctx, *c, notLeader)
		}
	}
	p.commands.proposed, p.commands.logged, p.admin = nil, nil, adminRequests{}
	p.refuseAllReads(ctx)
}

// refuseRequest answers a request to a replica that is not running. If the replica was the leader, the request suggests
// that the others have not elected a new one, so it wakes them.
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
	p.respond(ctx, c, notLeader)
}
