package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// overloadMemory is how long an Overloaded response may explain a failure. It exceeds the longest pause between two
// attempts and the wait for an answer.
const overloadMemory = 3 * time.Second

// An overloadWatch checks that clients are asked to reduce their load only if some limit has been reached.
type overloadWatch struct {
	run       *run
	refusedAt map[actors.NodeID]time.Duration // when each client last received an Overloaded response
	// positions has the applied index in the last refusal of a saturated leader, by replica and router. overtakenAt is when a
	// router last saw that index rise.
	positions   map[[2]actors.Ref]raft.Index
	overtakenAt map[actors.Ref]time.Duration
}

// saturatingBytes is the limit on uncommitted data below which a distant leader may not keep up with the callers.
const saturatingBytes = 1000

func (r *run) watchOverload() {
	w := &overloadWatch{
		run: r, refusedAt: map[actors.NodeID]time.Duration{},
		positions: map[[2]actors.Ref]raft.Index{}, overtakenAt: map[actors.Ref]time.Duration{},
	}
	r.monitor.overload = w
	r.world.Observe(sim.KindsOf(sim.Delivered), func(e *sim.Event) {
		if m, is := e.Message.(message.Response); is && e.Node.IsClient() && m.Outcome == message.Overloaded && len(m.Body) == 0 {
			w.refusedAt[e.Node] = r.world.Now()
			w.noteRefusal(e.From, e.To, m)
		}
	})
}

// noteRefusal records whether a saturated leader has applied other entries since it last refused a router.
func (w *overloadWatch) noteRefusal(from, to actors.Ref, m message.Response) {
	isLeader := func(a plan.Absence) bool { return a.Kind == plan.Distant && a.Node == int(m.Leader) }
	limit := w.run.plan.Limits.Uncommitted
	if limit == 0 || limit >= saturatingBytes || !slices.ContainsFunc(w.run.currentAbsences(), isLeader) {
		return
	}
	link := [2]actors.Ref{from, to}
	if before, wasRefused := w.positions[link]; wasRefused && m.Position > before {
		w.overtakenAt[to] = w.run.world.Now()
	}
	w.positions[link] = m.Position
}

// isOvertaken reports whether a saturated leader keeps accepting other writes while it refuses a router's writes.
func (w *overloadWatch) isOvertaken(router actors.Ref) bool {
	at, wasOvertaken := w.overtakenAt[router]
	return wasOvertaken && w.run.world.Now()-at <= overloadMemory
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
