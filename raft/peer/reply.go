package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/waitlist"
	"github.com/understudy-kv/understudy/raft/message"
)

// A heldReply is a finished response that waits until other clients have seen the effects of its command. It has one or
// both of two holds, which end in either order. It is sent when its last hold ends.
type heldReply struct {
	to        message.ReturnAddress
	response  message.Response
	longBytes int // as in its client

	forFeed    bool           // until the feed has delivered the entry's events
	forWaiters *waitlist.Hold // until the waiters that the command woke are served, or nil
}

func (h *heldReply) isHeld() bool { return h.forFeed || h.forWaiters != nil }

// heldReplies is the table of all held replies.
type heldReplies struct {
	list       []*heldReply // the oldest first
	forWaiters int          // how many of them have that hold; while it is zero, a turn does not scan the list
}

// respond ends a request with the given response, unless the request may still take effect. In that case, the response
// is Unknown, whatever the caller's reason for ending the request. No other function decides between "no effect" and
// "unknown".
func (p *Peer) respond(ctx actors.Context, c client, r message.Response) {
	if c.mayTakeEffect {
		r = message.Response{Outcome: message.Unknown}
	}
	p.respondOrHold(ctx, &c, &r, false)
}

// respondOrHold completes a response, and sends it unless it has to be held. The waitlist may hold it for waiters. If
// forFeed is set, it is held until the feed sends [Delivered].
func (p *Peer) respondOrHold(ctx actors.Context, c *client, r *message.Response, forFeed bool) {
	if c.Ref == ctx.Self() {
		p.ticked(r.Outcome)
		return
	}
	if p.running() {
		r.Leader = p.status.Leader
	}
	r.Stamp, r.Position = p.appliedStamp, p.applied
	p.downloads.Cut(ctx, r, c.PieceBytes)
	reply := heldReply{to: c.ReturnAddress, response: *r, longBytes: c.longBytes, forFeed: forFeed}
	switch {
	case c.isStep: // it is never held for waiters, because a waiter may need the coordinator's next round
		reply.response.Followed = p.feed.recording
	case p.waitlist != nil:
		reply.forWaiters = p.waitlist.Answered(ctx.Now(), c.turn, r)
		reply.response.Contended = p.waitlist.AwaitsVacancy()
	}
	p.held.sendOrHold(ctx, &reply)
	if !reply.isHeld() {
		p.slowReplies.Track(ctx, c.ReturnAddress, r)
	}
}

// sendOrHold sends a reply that has no holds, and otherwise copies it into the table.
func (t *heldReplies) sendOrHold(ctx actors.Context, reply *heldReply) {
	switch earlier := t.findRepeated(reply); {
	case earlier != nil && earlier.forFeed && !reply.forFeed: // the copy has no events, and its result lacks the numbers of receivers
		earlier.to = reply.to
	case earlier != nil:
		earlier.to, earlier.response, earlier.forFeed = reply.to, reply.response, reply.forFeed
	case reply.isHeld():
		t.list = append(t.list, new(*reply))
		if reply.forWaiters != nil {
			t.forWaiters++
		}
	default:
		reply.to.Send(ctx, reply.response)
	}
}

// findRepeated returns the reply to an earlier copy of the same request if that reply is held, and otherwise nil.
// A client repeats a command whose reply takes long, and the reply to the copy must not escape the hold.
func (t *heldReplies) findRepeated(reply *heldReply) *heldReply {
	if (t.forWaiters == 0 && reply.forFeed) || reply.forWaiters != nil || reply.response.Outcome != message.Done {
		return nil
	}
	for _, h := range t.list {
		if h.to.ID == reply.to.ID && h.to.Origin() == reply.to.Origin() && (h.forWaiters != nil || !reply.forFeed) {
			return h
		}
	}
	return nil
}

// endFeedHold ends the feed's hold on the reply to an entry, and replaces the reply's result.
func (t *heldReplies) endFeedHold(ctx actors.Context, m Delivered, downloads *Downloads) {
	i := slices.IndexFunc(t.list, func(h *heldReply) bool { return h.forFeed && h.response.Stamp == m.Stamp })
	if i < 0 {
		return // the entry was a tick, or the reply to a copy has replaced its reply
	}
	h := t.list[i]
	h.forFeed = false
	downloads.replace(ctx, &h.response, m.Result, h.to.PieceBytes)
	if h.release(ctx) {
		t.list = slices.Delete(t.list, i, i+1)
	}
}

// endWaiterHolds ends the holds for waiters that are over at the given time; [raft.Never] ends all of them. It returns
// the earliest deadline of the remaining holds.
func (t *heldReplies) endWaiterHolds(ctx actors.Context, now time.Duration) (next time.Duration) {
	next = raft.Never
	if t.forWaiters == 0 {
		return next
	}
	t.list = slices.DeleteFunc(t.list, func(h *heldReply) bool {
		if h.forWaiters == nil {
			return false
		}
		if !h.forWaiters.Over(now) {
			next = min(next, h.forWaiters.Deadline())
			return false
		}
		h.forWaiters = nil
		t.forWaiters--
		return h.release(ctx)
	})
	return next
}

// release sends the reply if its last hold has ended, and reports whether it did.
func (h *heldReply) release(ctx actors.Context) bool {
	if h.isHeld() {
		return false
	}
	h.to.Send(ctx, h.response)
	return true
}
