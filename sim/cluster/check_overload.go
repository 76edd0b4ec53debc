package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// overloadMemory is how long an Overloaded response may explain a failure. It exceeds the longest pause between two
// attempts and the wait for an answer.
const overloadMemory = 3 * time.Second

// An overloadWatch checks that clients are asked to reduce their load only if some limit has been reached.
type overloadWatch struct {
	run       *run
	refusedAt map[actors.NodeID]time.Duration // when each client last received an Overloaded response
}

func (r *run) watchOverload() {
	w := &overloadWatch{run: r, refusedAt: map[actors.NodeID]time.Duration{}}
	r.monitor.overload = w
	r.world.Observe(sim.KindsOf(sim.Delivered), func(e *sim.Event) {
		if m, is := e.Message.(message.Response); is && e.Node.IsClient() && m.Outcome == message.Overloaded && len(m.Body) == 0 {
			w.refusedAt[e.Node] = r.world.Now()
		}
	})
}

// failed is called for each call that ends without effect.
func (w *overloadWatch) failed(client actors.NodeID, c *router.Call) {
	// A client can reach its own limits without any Overloaded response.
	hasSmallWindows := w.run.clientLimit > 0 || w.run.plan.Limits.Scale+w.run.plan.Limits.Load > 0
	if !failedWith(c, router.Overloaded) || errors.Is(c.Err, router.ErrDiskFull) || w.run.excuses(exempt.ClientAtLimit, hasSmallWindows) {
		return
	}
	var reason string
	switch at, refused := w.refusedAt[client]; {
	case !refused || w.run.world.Now()-at > overloadMemory:
		reason = "no node has recently refused it for lack of capacity"
	case w.run.plan.Limits.Uncommitted == 0 && w.run.plan.Volume() == 0:
		reason = "the nodes have the limits of production, which the workload cannot reach"
	default:
		return
	}
	w.run.fail(check.OverloadIsReal, fmt.Sprintf("client %d was told to reduce its load, but %s\nerror: %v",
		clientOf(client), reason, c.Err))
}
