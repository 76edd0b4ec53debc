package resp

import (
	"cmp"
	"errors"
	"net"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A read is sent only with memory for its reply: see [router.Call.SpareBytes].
//
//  1. A reply is expected to be as long as the connection's last replies. A short one counts as a part of its command.
//  2. A long one is reserved in advance, as pending memory and without waiting.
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
	expected := int(c.costs.replyBytes.Load())
	if 2*expected < s.sizes.longResultBytes || r.noReply {
		call.ReplyBytes = min(max(2*expected, s.sizes.argumentBytes/2), s.sizes.longResultBytes)
		r.bytes += call.ReplyBytes
		return
	}
	call.ReplyBytes, call.Unreserved = c.expectedReplyBytes(), true
	c.pipeline.expectsLong = true
}

// expectedReplyBytes returns how much the connection reserves in advance for a long reply.
func (c *conn) expectedReplyBytes() int {
	expected := c.costs.replyBytes.Load()
	return int(min(expected+expected/8, c.account.pool.sidePoolBytes))
}

// reserveReplies takes the second step for the requests of the pipeline.
func (c *conn) reserveReplies() {
	for _, r := range c.pipeline.requests {
		if !r.call.Unreserved {
			continue
		}
		if !c.account.tryAhead(int64(r.call.ReplyBytes)) {
			return
		}
		r.call.Unreserved, r.replyMemory[pending] = false, int64(r.call.ReplyBytes)
	}
}

// spareReplyBytes implements [router.Call.SpareBytes].
func (s *Server) spareReplyBytes() int {
	p := &s.memory.pool
	if p.isScarce() {
		return 0
	}
	return int(min(p.free(), 2*p.sidePoolBytes))
}

// needsMemory implements [router.Call.NeedsRoom].
func (r *request) needsMemory(bytes int) {
	r.conn.permits.suspend()
	r.lackingBytes.Store(int64(bytes))
	r.askWriter()
}

// askWriter wakes the writer for a request whose call waits for it, or ends that wait if the connection is broken.
func (r *request) askWriter() {
	if q := &r.conn.queue; q.broken.Load() {
		r.abandonWait()
	} else {
		q.requestDone(r)
	}
}

// abandonWait ends the wait of a request whose connection has ended. A write still runs, as the commands behind it do.
func (r *request) abandonWait() {
	switch {
	case r.lackingBytes.Swap(0) == 0 && !r.mustDivide.Swap(false):
	case store.Command{Ops: r.call.Ops}.IsWrite():
		r.conn.server.config.resume(&r.call, 0, nil)
	default:
		r.conn.server.config.resume(&r.call, 0, &router.Error{Code: router.Unavailable, Err: net.ErrClosed})
	}
}

// abandonWaits is called when the connection's writer has ended.
func (w *replyWriter) abandonWaits() {
	for _, r := range w.taken[w.next:] {
		r.abandonWait()
	}
	waiting, _ := w.queue.take(nil)
	for _, r := range waiting {
		r.abandonWait()
	}
}

// provideMemory takes the third step for the first unanswered request. It reports false if the writer should park, and call it
// again when it is woken.
func (w *replyWriter) provideMemory(r *request) (awake bool) {
	var failure *router.Error
	if w.claim == nil {
		w.account.releaseAll(&r.replyMemory)
		failure = w.claimReply(r, r.lackingBytes.Load())
	}
	for w.awaitsClaim() {
		if !w.queue.sleep() {
			return false
		}
	}
	failure = cmp.Or(failure, w.settleClaim(r))
	if w.queue.broken.Load() || r.lackingBytes.Swap(0) == 0 {
		return true // see abandonWait
	}
	r.resumed = true
	r.conn.permits.resume()
	w.server.config.resume(&r.call, int(r.replyMemory.sum()), failure)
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
	longest := int64(s.memory.Reply+s.memory.Reply/128) + ownBytes // with the framing of the longest element
	if bytes > longest {
		return &router.Error{Code: router.Invalid, Err: errors.New(strings.TrimPrefix(redis.BudgetError(bytes), "ERR "))}
	}
	bytes = min(bytes+bytes/16, longest) // the value may grow before it is read again
	if a.try(final, bytes, 0) {
		r.replyMemory[final] += bytes
		return nil
	}
	w.claim = a.claim(demand{use: final, bytes: bytes, whole: bytes, urgent: r.commandBytes > 0}, w.queue.wakeWriter)
	if w.claimWaits = !w.claim.ended.Load(); w.claimWaits {
		s.beginWait(waits.ReplyMemory)
	}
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
	if w.claimWaits {
		w.server.endWait(waits.ReplyMemory)
	}
	if !w.account.settle(c) {
		return &router.Error{Code: router.Overloaded, Err: errNoReplyMemory}
	}
	r.replyMemory[final] += c.bytes
	return nil
}
