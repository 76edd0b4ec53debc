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
