package peer

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/message"
)

// A client is the return address of a request, with the state that the request keeps until it is answered.
type client struct {
	message.ReturnAddress
	turn *waitlist.Turn // the waiter's turn that ends with the response, or nil

	command []byte     // as it was received, to propose it again
	seen    raft.Stamp // see [message.Request.Seen]
	funds   funds
	upload  uint64 // the session of its upload, if it is a piece
	memory  memoryStage

	// mayTakeEffect is true from the moment that the request is added to the replica's input until the replica has
	// rejected it or its entry is applied. See [Peer.respond].
	mayTakeEffect   bool
	awaitedEviction bool // it has waited for eviction, and does not wait again
	awaitsFeed      bool // it is throttled until the feed has room for its messages

	// These fields describe a command for a [Locking] machine.
	isStep    bool
	admitted  bool // it has passed the throttle
	metLock   bool
	metLockAt time.Duration // when it first met a lock, or was throttled
	noticeAt  time.Duration // while it is throttled: see [noticeRound.notify]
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

// request returns the request with which a command that has waited is proposed again.
func (c *client) request() message.Request { return message.Request{Body: c.command, Seen: c.seen} }

// receiveRequest checks a command or a read, and passes it to its first stage.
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
	case max(q.Reached, q.Close) > raft.MaxStamp:
		p.respond(ctx, c, refusal("the session's position %d exceeds the limit of %d", max(q.Reached, q.Close), raft.MaxStamp))
	case p.pendingRequests() >= p.config.MaxPending && !release: // the pending requests may be waiting for the release
		p.respond(ctx, c, overloaded)
	case !p.hasState(), premature && p.leadingTerm() == 0:
		p.respond(ctx, c, notLeader)
	case premature:
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.Premature)})
	case q.Read:
		p.receiveRead(&q, c)
	default:
		c.command, c.seen = q.Body, q.Seen
		p.receiveCommand(ctx, q, c, step, release)
	}
}

// pendingRequests returns the number of requests that count towards [Config.MaxPending]. Parked and locked commands
// have their own limits.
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
		p.respond(ctx, c, notLeader)
	}
	for _, c := range p.commands.logged {
		p.respond(ctx, c.client, notLeader)
	}
	for _, c := range []*client{p.admin.change, p.admin.transfer} {
		if c != nil {
			p.respond(ctx, *c, notLeader)
		}
	}
	p.commands.proposed, p.commands.logged, p.admin = nil, nil, adminRequests{}
	p.refuseAwaitingEviction(ctx)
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
