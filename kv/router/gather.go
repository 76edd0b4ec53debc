package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A gatherer lets work gather behind a request that is under way, because one larger request costs far less than many small
// requests. The wait ends with the response, or after maxGatherTime if the leader is distant or slow.
type gatherer struct {
	inFlight *Call // the newest request, or nil once it has ended
	until    time.Duration
	timer    timer
}

// maxGatherTime is rounded up to the next tick if nothing else happens.
const maxGatherTime = 8 * time.Millisecond

// waits reports whether the next request should wait. The partition is then visited again in time.
func (g *gatherer) waits(p *partition) bool {
	if g.inFlight == nil || p.actor.now >= g.until {
		return false
	}
	if g.timer.list == nil {
		p.actor.timers.set(&g.timer, gatherTimer{p}, g.until)
	}
	return true
}

func (g *gatherer) sent(c *Call) { g.inFlight, g.until = c, c.actor.now+maxGatherTime }

func (g *gatherer) ended(c *Call) {
	if g.inFlight == c {
		g.inFlight = nil
		g.timer.remove()
		c.partition.markDirty()
	}
}

type gatherTimer struct{ partition *partition }

func (t gatherTimer) expire(actors.Context) { t.partition.markDirty() }

// leastGathered is the number of calls in flight below which no write waits.
const leastGathered = 4

// gathersWrites reports whether the queued writes should wait for more. They wait until they are as many as the calls
// in flight. Clients that got their replies together thus stay in one batch, and two batches can overlap. Waiting pays only
// while the nodes are short of CPU or disk time.
func (p *partition) gathersWrites() bool {
	g, queued, sent := &p.writeGatherer, p.queues[queuedWrite].count, 0
	// A reply may be held until a pop has run. The coordinator gathers calls itself.
	if queued == 0 || p.tickets.pops > 0 || p == p.actor.coordinator || !p.distance.isLoaded() {
		return false
	}
	for k, n := p.queues[atLeader].first, 0; k != nil && n < maxBatchOps; k, n = k.next, n+1 {
		if c := k.value; c.write && c.Pipelined {
			sent += c.streamCount()
		}
	}
	if sent < leastGathered || queued >= sent || !g.waits(p) {
		return false
	}
	p.actor.note(markWritesGathered)
	return true
}

// streamCount returns about how many streams have calls in c.
func (c *Call) streamCount() int {
	if c.isBatch() {
		return c.batch.streams
	}
	return 1
}
