package router

import "github.com/understudy-kv/understudy/kv/store"

// A callKind says for whom a call runs. The router's own calls pass through the same stages as a caller's.
type callKind uint8

const (
	// forCaller is a call that was submitted. So are the pop of a waiter and each call of a divided series, which stand
	// for a command of a caller.
	forCaller callKind = iota
	// batchOfCalls is a [batch].
	batchOfCalls
	// partOfRead reads one partition for a [fanOut].
	partOfRead
	// pieceOfUpload carries a piece of a long command: see [upload].
	pieceOfUpload

	// The other kinds have no operations.

	// acknowledgement lets a store free what it keeps for a write session.
	acknowledgement
	// fenceWrite logs a master epoch: see fence.go.
	fenceWrite
	// confirmationRead asks the replica on this node for a stamp that covers all acknowledged writes: see [Confirmation].
	confirmationRead
	// freshnessRead asks for such a stamp on behalf of session reads: see [partition.refresh].
	freshnessRead
)

func (c *Call) isBatch() bool { return c.kind == batchOfCalls }
func (c *Call) isPiece() bool { return c.kind == pieceOfUpload }

// adopt begins a call of the router's own, without queueing it.
func (p *partition) adopt(c *Call, kind callKind) {
	c.begin(p.actor)
	c.kind = kind
	c.home, c.partition = p, p
	c.readyAt = p.actor.now
	c.bytes, c.args = sizeOf(c.Ops)
	p.actor.pending++
	p.pending.add(c)
}

// ownWrite queues a write of the router's own. A command without a session uses the partition's write session.
func (p *partition) ownWrite(kind callKind, command store.Command) *Call {
	c := &Call{Ops: command.Ops}
	p.adopt(c, kind)
	c.write = true
	if command.Session.ID == 0 {
		p.enqueue(c)
	} else {
		c.body = command.AppendTo(make([]byte, 0, c.bytes+2*opBytes))
		p.retry(c)
	}
	return c
}
