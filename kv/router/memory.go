package router

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// The length of a reply is unknown until a store has produced it. So a caller with limited memory reserves what it expects,
// as [Call.ReplyBytes], and a read tells the replica how long its reply may be. The replica answers a longer read with the
// length alone. The call then waits in awaitingMemory, in its place in its stream, until the caller has reserved that much.
//
// A write cannot be repeated like that. It waits only if its caller asks for it, before it is first sent.

const (
	// spareShare is the part of the caller's spare memory that one request may use. With it, a wrong estimate costs no
	// round trip while memory is plentiful.
	spareShare = 16
	// maxSharedReplyBytes limits the replies that a batch expects for different streams. They share one buffer, which lives
	// until the slowest of their clients has read its reply. It also limits what a batch expects without a reservation.
	maxSharedReplyBytes = 256 << 10
	// resultBytes is at least what the encoding of a result adds to its value.
	resultBytes = 64
	// maxExtensions is how often the timeout of a call starts again at an overloaded leader, which may never accept it.
	maxExtensions = 5
)

// Resume, sent to an [Actor] of the same process, continues a call that has reported [Call.NeedsRoom]. ReplyBytes is what
// the caller has reserved now. If Err is not nil, the call fails without effect instead, also after [Call.NeedsDivision].
type Resume struct {
	Call       *Call
	ReplyBytes int
	Err        *Error
}

// String names the call.
func (r Resume) String() string { return fmt.Sprintf("Resume %d bytes", r.ReplyBytes) }

// Resume sends a [Resume] for a call of [Client.Submit], and returns at once. The call must not be submitted again.
func (c *Call) Resume(replyBytes int, err *Error) { c.client.queue.sendNow(Resume{c, replyBytes, err}) }

func (a *Actor) grantMemory(m Resume) {
	c := m.Call
	switch {
	case c.actor != a || !c.awaitsCaller(): // it has failed meanwhile
	case m.Err != nil:
		a.finish(c, c.newError(m.Err.Code, m.Err.Err))
	default:
		c.ReplyBytes, c.lackingBytes, c.unbatched = m.ReplyBytes, 0, true
		c.moveTo(routing)
		c.advanced()
		c.partition.enqueue(c)
	}
}

// awaitMemory asks the caller for the memory that a reply lacks.
func (c *Call) awaitMemory() {
	report, bytes := c.NeedsRoom, c.lackingBytes
	c.askCaller(awaitingMemory, func() { report(bytes) })
}

// askCaller moves c to a stage in which it waits for its caller, and calls the caller's function for that stage.
func (c *Call) askCaller(s stage, ask func()) {
	c.actor.note(markAwaitsCaller)
	c.moveTo(s)
	if c.client == nil {
		ask()
		return
	}
	c.client.wake(ask)
}

// awaitsCaller reports whether only the caller can continue c.
func (c *Call) awaitsCaller() bool { return c.stage == awaitingMemory || c.stage == awaitingDivision }

// isBehindCaller reports whether c, or an earlier call of its stream, waits for the caller. That wait has no timeout.
func (c *Call) isBehindCaller() bool {
	for _, at := range c.positions {
		for p := at.prev; p != nil; p = p.prev {
			if p.call.awaitsCaller() {
				return true
			}
		}
	}
	return c.awaitsCaller()
}

func (c *Call) limitsReply() bool { return c.SpareBytes != nil }

// replyLimit returns the [message.Request.ReplyBytes] of a read. The request keeps the spare memory in it until it ends.
func (a *Actor) replyLimit(c *Call) int {
	if !c.limitsReply() {
		return 0
	}
	if c.spareBytes == 0 {
		c.spareBytes = max(c.SpareBytes()-a.lentBytes, 0) / spareShare
		a.lentBytes += c.spareBytes
	}
	return min(c.ReplyBytes+c.spareBytes+(1+len(c.Ops))*resultBytes, 2*store.MaxLargeReplyBytes)
}

// handleTooLong handles a read whose reply has exceeded its limit.
func (a *Actor) handleTooLong(c *Call, length int) {
	a.tooLongAt = a.now
	switch {
	case c.isBatch():
		c.advanced()
		c.batch.refusal, c.batch.tooLongBytes = batchTooLong, length
		a.disband(c.batch)
	case c.kind == partOfRead: // see [doubleRead.lackingBytes]
		c.Results, c.ReplyBytes = nil, length
		a.finish(c, nil)
	default:
		c.lackingBytes = length
		a.restart(c, replyTooLong)
	}
}

// shrinkBatch is called for a member of a batch whose reply was too long. The call first joins a shorter batch, and then none.
func (c *Call) shrinkBatch(b *batch) {
	c.unbatched = c.unbatched || c.unreservedBytes > 0
	c.unreservedBytes = 2 * b.tooLongBytes / len(b.members)
}

// repliesFit reports whether the expected replies of two calls may share a command.
func (c *Call) repliesFit(next *Call, sameStream bool) bool {
	bytes := c.unreservedBytes + next.unreservedBytes
	if !sameStream {
		bytes += c.ReplyBytes + next.ReplyBytes
	}
	return bytes <= maxSharedReplyBytes && c.limitsReply() == next.limitsReply()
}

// lackingBytes returns the length of all replies of the first pass if one of them was too long, and otherwise zero.
func (d *doubleRead) lackingBytes() (bytes int) {
	tooLong := false
	for _, part := range d.parts {
		if part.Results == nil {
			bytes, tooLong = bytes+part.ReplyBytes, true
		}
		for i := range part.Results {
			bytes += len(part.Results[i].Value)
		}
	}
	if !tooLong {
		return 0
	}
	return bytes
}

// keepsTrying reports whether a call at its deadline only waits for its turn at a busy replica. A caller that limits its memory
// takes that as backpressure, up to maxExtensions. Either the leader is overloaded but completes calls of the same kind, or
// replicas are working through a burst of reads whose replies turn out too long.
func (c *Call) keepsTrying() bool {
	if !c.limitsReply() || c.Timeout > 0 || c.extensions >= maxExtensions {
		return false
	}
	c.extensions++
	a := c.actor
	isRecent := func(at time.Duration) bool { return at > 0 && a.now-at < a.config.Resend }
	switch {
	case isRecent(a.tooLongAt) && (!c.write || c.stage == awaitingStream):
		return true
	case !c.heldUp():
		return false
	case c.write:
		return isRecent(c.partition.writtenAt)
	}
	return isRecent(c.partition.readAt)
}
