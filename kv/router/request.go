package router

import (
	"bytes"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A request is the transmission of one encoded command. Any number of copies of it may be sent, to any nodes. They all
// have the same serial, so a store runs at most one of them. A call has one request at a time.
type request struct {
	id         uint64        // its key in [Actor.requests]; zero until the first send
	body       []byte        // the encoded command; nil until the first send, except in an upload
	large      bool          // the body is a [store.Command.Large]
	voided     bool          // see [request.void]
	belowLevel bool          // it was voided because the partition lacks its feature level
	session    *writeSession // nil until the first send, and for reads and uploads
	serial     uint64
	firstStamp raft.Stamp // the newest stamp that the router had seen at the first send

	sentTo    actors.NodeID // where the last copy went
	leftAt    time.Duration // when it was sent
	sentAt    time.Duration // when it was sent, or last made progress
	sends     int           // copies that were sent
	fetches   int           // copies that asked for a further piece of the reply
	refusals  int           // responses which say that the copy they answer had no effect
	overloads int           // refusals for lack of capacity

	transit     actors.Transit // of the last copy
	noCopyUntil time.Duration  // until then, the last copy is not overdue, because it has waited for the link

	spareBytes int // see [Actor.replyLimit]

	attempt  *readAttempt // set for a session read
	download *download    // the beginning of a long reply, while the rest is being fetched
}

// refused reports whether every copy is known to have had no effect. A refusal speaks for one copy only, so it proves
// nothing unless the network delivers each message at most once.
func (q *request) refused(once bool) bool {
	return q.sends == 0 || (once && q.refusals == q.sends)
}

// void takes the operations out of a write that has a serial. The store answers the next copy with the reply to an
// earlier copy. If there was none, it answers without results, and never runs the serial.
func (q *request) void() {
	q.body = store.Command{Session: q.session.header(q.serial)}.AppendTo(nil)
	q.voided = true
}

// nextCopy returns the next copy of a call's request, and counts it as sent to a node. If the call is too large, it ends
// the call and reports false.
func (p *partition) nextCopy(c *Call, to actors.NodeID) (q message.Request, ok bool) {
	a := p.actor
	if c.body == nil {
		c.body, c.firstStamp = a.encode(c), a.lastStamp
		if len(c.body) > store.MaxCommandBytes {
			a.reject(c, errTooLarge)
			return q, false
		}
	}
	if c.request.id == 0 {
		c.request.id = a.requests.add(requestEntry{call: c})
	}
	q = message.Request{ID: c.request.id, Seen: max(a.lastStamp, c.firstStamp), PieceBytes: a.config.PieceBytes}
	if d := c.download; d != nil {
		q.Download, q.Offset = d.Download, len(d.Body)
	} else {
		c.attempts.own++
		if c.ticket != nil {
			q.Wait = c.ticket.preparePop(c)
		}
		q.Read, q.Body = !c.write && c.upload == nil, c.body
		if q.Read {
			q.ReplyBytes = a.replyLimit(c)
		}
	}
	c.sends++
	c.sentTo, c.sentAt, c.leftAt = to, a.now, a.now
	return q, true
}

// opBytes is about what the encoding of an operation adds to its keys and values.
const opBytes = 48

// encode returns the command of c as it is sent.
func (a *Actor) encode(c *Call) []byte {
	// The log keeps the body, so a short one is copied into memory of its exact size. A long one is
	// encoded in place, with capacity for the usual overhead of the session and of each operation.
	const copiedBytes = 16 << 10
	c.large = c.isLarge()
	assumes := c.assumedLayout()
	if c.large && c.prepared != nil && len(c.prepared.command) == 1 && c.session == nil && assumes == 0 && c.MasterEpoch == 0 {
		return c.prepared.command[0]
	}
	command := store.Command{Ops: c.Ops, Large: c.large, Scripts: c.scriptTexts(), After: a.publishedBefore(c), Assumes: assumes}
	command.MasterEpoch = c.MasterEpoch
	if c.session != nil {
		command.Session = c.session.header(c.serial)
	}
	if c.isBatch() && c.batch.parted {
		command.Parts = c.batch.parts()
	}
	if c.bytes > a.config.Scale.Bytes(copiedBytes) {
		return command.AppendTo(make([]byte, 0, c.bytes+(1+len(c.Ops))*opBytes))
	}
	a.scratch = command.AppendTo(a.scratch[:0])
	return bytes.Clone(a.scratch)
}
