package node

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
)

// watchReach passes the sender of a [wire.WatchReach] to the heartbeats.
type watchReach struct{ watcher actors.Ref }

// reportReach sends a [wire.Reach] to the watcher, if there is one.
func (h *heartbeats) reportReach(ctx actors.Context) {
	if h.watcher == (actors.Ref{}) {
		return
	}
	r := wire.Reach{Flapping: h.flapping || h.withdrawal.standing == withdrawn, Withdrawn: h.withdrawal.members}
	for i := range h.members {
		if m := &h.members[i]; m.hearing.Broken() {
			r.Unreachable = append(r.Unreachable, m.id)
		}
	}
	ctx.Send(h.watcher, r)
}

// informWatcher sends the map to the router of the Redis front end, which otherwise asks for it only twice a second.
func (n *Node) informWatcher(ctx actors.Context) {
	if n.watcher != (actors.Ref{}) {
		ctx.Send(n.watcher, n.clusterMap(ctx, n.watcher))
	}
}

// steadyTimeouts is for how many election timeouts a connection must work until its earlier failures are forgotten.
const steadyTimeouts = 8

// A flapDetector notices that something fails again before it has been steady.
type flapDetector struct {
	broken   bool
	failures int           // since it was last steady
	steadyAt time.Duration // when it will be steady unless it fails; zero before the first observation
}

// observe records the present state. It must be called regularly.
func (f *flapDetector) observe(broken bool, now, steadyTime time.Duration) {
	if f.isSteady(now) {
		f.failures = 0
	}
	if broken && !f.broken {
		f.failures++
	}
	if broken || f.steadyAt == 0 {
		f.steadyAt = now + steadyTime
	}
	f.broken = broken
}

func (f *flapDetector) isSteady(now time.Duration) bool   { return f.steadyAt != 0 && now >= f.steadyAt }
func (f *flapDetector) isFlapping(now time.Duration) bool { return f.failures > 1 && !f.isSteady(now) }

// detectFlapping observes each link, and this node's contact with a majority. The node counts as flapping only while a majority
// is steady without it. Otherwise the fault may be the whole network's, and its clients would find no better node.
func (h *heartbeats) detectFlapping(ctx actors.Context) {
	now, steadyTime := ctx.Now(), steadyTimeouts*h.timeout
	size, reached, steady := len(h.members)+1, 1, 0
	for i := range h.members {
		m := &h.members[i]
		m.link.flaps.observe(m.hearing.Broken(), now, steadyTime)
		if !m.hearing.Broken() {
			reached++
		}
		if m.steady {
			steady++
		}
	}
	h.majority.observe(2*reached <= size, now, steadyTime)
	if flapping := h.majority.isFlapping(now) && 2*steady > size; flapping != h.flapping {
		h.flapping = flapping
		h.reportReach(ctx)
	}
}
