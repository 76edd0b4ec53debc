package router

import (
	"math"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
)

// enqueue chooses the next stage of a call that is ready: it has a partition, and waits for no other call of its stream.
func (p *partition) enqueue(c *Call) {
	p.actor.relocate(c)
	p.actor.isolateIfMoving(c)
	p = c.partition
	c.readyAt = p.actor.now
	switch {
	case c.awaitsCounts():
		c.moveTo(awaitingCounts)
	case c.mustDivide():
		c.awaitDivision()
	case c.lackingBytes > 0:
		c.awaitMemory()
	case c.isSpanningSeries() && !p.actor.formsRun(c):
		p.actor.divide(c, nil)
	case p == p.actor.coordinator && c.readsKeyspace():
		p.actor.readKeyspace(c)
	case p.actor.isPremature(c):
		p.actor.holdBack(c)
	case p == p.actor.coordinator && !c.inRound && c.mayReadTwice():
		p.actor.readTwice(c)
	case p.actor.isSessionRead(c):
		p.enqueueSessionRead(c)
	case p.isFollowerRead(c) && !p.needsFence():
		c.moveTo(queuedForReplica)
	case c.write:
		c.moveTo(queuedWrite)
	default:
		c.moveTo(queuedRead)
	}
	p.markDirty()
}

// sendQueued sends as many queued calls as the leader has capacity for, or searches for the leader.
func (p *partition) sendQueued(ctx actors.Context) {
	a := p.actor
	p.queueConfirmations()
	p.sendSessionReads(ctx)
	p.writeFence()
	if p.relayed && p.queued() > 0 {
		p.startSearch(ctx)
	}
	switch {
	case p.queued() == 0 && a.now >= p.wantedUntil:
	case p.leader == 0:
		p.startSearch(ctx)
	case a.now >= p.pausedUntil:
		p.sendFrom(ctx, resending)
		if !p.needsFence() {
			p.sendFrom(ctx, queuedRead)
		}
		p.sendFrom(ctx, awaitingWindow)
		if !p.gathersWrites() {
			p.sendFrom(ctx, queuedWrite)
		}
	}
	p.sendTickets(ctx)
	p.noteWaits()
	p.setTimer()
}

// sendFrom sends the calls of one stage in their order, until one of them has to wait.
func (p *partition) sendFrom(ctx actors.Context, s stage) {
	a := p.actor
	for queue := &p.queues[s]; queue.first != nil; {
		if s != resending {
			p.batchFirst(queue)
		}
		c := queue.first.value
		isNewWrite := s == queuedWrite || s == awaitingWindow
		if isNewWrite && p.mustAwaitWindow(c, s) {
			if s == awaitingWindow {
				return
			}
			c.moveTo(awaitingWindow)
			continue
		}
		if s == resending && p.mustDelayCopy(c) {
			return
		}
		if s != resending && !c.isBatch() && !c.isPiece() && a.needsUpload(c) {
			if !p.mayBeginSession(ctx) {
				return
			}
			p.beginUpload(ctx, c)
			p.markDirty()
			continue
		}
		calls, bytes := p.maxInFlight, a.config.FlightBytes
		if c.mayBeAwaited() {
			calls = a.config.Limit
		}
		if c.upload != nil { // its data has arrived in pieces, and only the Join is left
			bytes = math.MaxInt
		}
		if !p.inFlightLoad.hasCapacity(c, calls, bytes) {
			return
		}
		if isNewWrite && !c.isPiece() && !p.numberWrite(ctx, c) {
			return
		}
		p.send(ctx, c)
	}
}

// mayBeAwaited reports whether the leader may be holding back the calls in flight until c has run. That is so for a pop, and
// for the parts of a download or an upload, which hold memory.
func (c *Call) mayBeAwaited() bool {
	return c.ticket != nil || c.download != nil || c.upload != nil || c.isPiece()
}

// queued counts the calls that could be sent.
func (p *partition) queued() int {
	return p.queues[resending].count + p.queues[queuedRead].count + p.queues[queuedWrite].count + p.queues[awaitingWindow].count
}

// send sends a call to the leader, for the first time or again.
func (p *partition) send(ctx actors.Context, c *Call) {
	q, ok := p.nextCopy(c, p.leader)
	if !ok {
		return
	}
	q.Relay, q.Notify = p.relayed, c.noticeID
	if q.Read && c.Session != nil {
		q.Close = c.Session.Position()
	}
	c.moveTo(atLeader)
	p.route(p.leader).Send(ctx, q)
	c.transit = actors.TransitOf(ctx, p.leader, len(q.Body))
	p.flow.onLink = p.flow.onLink || !c.transit.Ended()
}

// A load is a number of calls and the bytes of their keys and values.
type load struct{ calls, bytes int }

func (l *load) add(c *Call)    { l.calls, l.bytes = l.calls+1, l.bytes+c.loadBytes() }
func (l *load) remove(c *Call) { l.calls, l.bytes = l.calls-1, l.bytes-c.loadBytes() }

// loadBytes returns how much c adds to a load. One long call must not shut out all others. It is sent in pieces, which
// are counted separately.
func (c *Call) loadBytes() int { return min(c.bytes, store.MaxValueBytes) }

// hasCapacity reports whether another call fits within the limits. A call of any size fits into an empty load.
func (l *load) hasCapacity(c *Call, calls, bytes int) bool {
	return l.calls < calls && (l.calls == 0 || l.bytes+c.loadBytes() <= bytes)
}
