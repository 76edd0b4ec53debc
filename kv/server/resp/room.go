package resp

import (
	"cmp"
	"errors"
	"net"
	"strings"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A read is sent only with memory for its reply: see [router.Call.SpareBytes].
//
//  1. A reply is expected to be as long as the connection's last replies. A short one counts as a part of its command.
//  2. A long one is reserved in advance, but only from the first half of replyPool, and without waiting.
//  3. If that fails, or the reply is longer than expected, the call waits in the router. The connection's writer reserves
//     the memory once it has sent all earlier replies. Such memory returns as soon as the client has read the reply.
//
// A write takes the same steps, except that a reply which is longer than expected has to be accepted: see limitResults.

// expectReply sets the limit for the reply to a request, before it joins the pipeline.
func (c *conn) expectReply(r *request) {
	if len(r.calls) != 1 || r.calls[0] != &r.call {
		return
	}
	s, call := c.server, &r.call
	call.SpareBytes, call.NeedsRoom = s.spareBytes, r.onLack
	if r.spec.Is(redis.Typed) && r.spec.Is(redis.Write) && !call.Ops[0].ReturnOld {
		return
	}
	expected := int(c.throttle.replyBytes.Load())
	if 2*expected < s.sizes.longResultBytes || r.noReply {
		call.ReplyBytes = min(max(2*expected, s.sizes.argumentBytes/2), s.sizes.longResultBytes)
		r.bytes += call.ReplyBytes
		return
	}
	call.ReplyBytes, call.Unreserved = min(expected+expected/8, s.memory.Replies/4), true
	c.pipeline.expectsLong = true
}

// reserveReplies takes the second step for the requests of the pipeline.
func (c *conn) reserveReplies() {
	half := c.account.pool(replyPool).size / 2
	for _, r := range c.pipeline.requests {
		if !r.call.Unreserved {
			continue
		}
		if !c.account.try(replyPool, int64(r.call.ReplyBytes), half) {
			return
		}
		r.call.Unreserved, r.room[replyPool] = false, int64(r.call.ReplyBytes)
	}
}

// spareReplyBytes implements [router.Call.SpareBytes].
func (s *Server) spareReplyBytes() int {
	replies := &s.memory.pools[replyPool]
	return int(replies.free.Load() - replies.size/2)
}

// needsRoom implements [router.Call.NeedsRoom].
func (r *request) needsRoom(bytes int) {
	q := &r.conn.queue
	r.lackingBytes.Store(int64(bytes))
	if q.broken.Load() {
		r.abandonRoom()
	} else {
		q.requestDone(r)
	}
}

// abandonRoom ends the wait of a request whose connection has ended. A write still runs, as the commands behind it do.
func (r *request) abandonRoom() {
	switch {
	case r.lackingBytes.Swap(0) == 0:
	case kv.Command{Ops: r.call.Ops}.IsWrite():
		r.call.Resume(0, nil)
	default:
		r.call.Resume(0, &router.Error{Code: router.Unavailable, Err: net.ErrClosed})
	}
}

// abandonRooms is called when the connection's writer has ended.
func (w *replyWriter) abandonRooms() {
	for _, r := range w.taken[w.next:] {
		r.abandonRoom()
	}
	waiting, _ := w.queue.take(nil)
	for _, r := range waiting {
		r.abandonRoom()
	}
}

// makeRoom takes the third step for the first unanswered request. It reports false if the writer should park, and call it
// again when it is woken.
func (w *replyWriter) makeRoom(r *request) (awake bool) {
	var failure *router.Error
	if w.claim == nil {
		w.account.releaseAll(&r.room)
		failure = w.claimReply(r, r.lackingBytes.Load())
	}
	for w.awaitsClaim() {
		if !w.queue.sleep() {
			return false
		}
	}
	failure = cmp.Or(failure, w.settleClaim(r))
	if w.queue.broken.Load() || r.lackingBytes.Swap(0) == 0 {
		return true // see abandonRoom
	}
	r.resumed = true
	r.call.Resume(int(r.room[replyPool]+r.room[commonPool]), failure)
	return true
}

var errNoReplyMemory = errors.New("this node has no memory left for the reply within --memory-budget")

// reserveReply waits for the memory of a request's reply, or returns why there is none.
func (w *replyWriter) reserveReply(r *request, bytes int64) *router.Error {
	failure := w.claimReply(r, bytes)
	for w.awaitsClaim() {
		<-w.queue.wake
	}
	return cmp.Or(failure, w.settleClaim(r))
}

// claimReply takes the memory of a request's reply, or sets w.claim, or returns why the reply can never fit.
func (w *replyWriter) claimReply(r *request, bytes int64) *router.Error {
	s, a := w.server, w.account
	longest := int64(s.memory.Reply) + ownBytes
	if bytes > longest {
		return &router.Error{Code: router.Invalid, Err: errors.New(strings.TrimPrefix(redis.BudgetError(bytes), "ERR "))}
	}
	bytes = min(bytes+bytes/16, longest) // the value may grow before it is read again
	class := priorityOf(bytes)
	if r.commandBytes > 0 {
		class = urgent
	} else if w.next+1 < len(w.taken) || !w.queue.noneWaiting() || w.queue.readerWaits.Load() {
		class = heavy
	}
	p := replyPool
	switch {
	case bytes > a.pool(replyPool).size/3:
		p = commonPool
	case a.try(replyPool, bytes, 0):
		r.room[replyPool] += bytes
		return nil
	case a.try(commonPool, bytes, a.pool(commonPool).size/2):
		r.room[commonPool] += bytes
		return nil
	}
	w.claim = a.claim(p, bytes, class, waits.ReplyMemory, w.queue.wakeWriter)
	return nil
}

func (w *replyWriter) awaitsClaim() bool {
	return w.claim != nil && !w.claim.ended.Load() && !w.queue.broken.Load()
}

// settleClaim gives the request the memory of the writer's claim, if it has one, or returns why there is no memory.
func (w *replyWriter) settleClaim(r *request) *router.Error {
	c := w.claim
	if c == nil {
		return nil
	}
	w.claim = nil
	if !w.account.settle(c) {
		return &router.Error{Code: router.Overloaded, Err: errNoReplyMemory}
	}
	r.room[c.pool] += c.bytes
	return nil
}
