package cluster

import (
	"cmp"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// oldestRelease is the feature level of the first release that has a directory group.
const oldestRelease = 2

// rollBack restarts a server with a binary that supports a lower feature level. If the cluster is beyond that
// level, the server must exit, and it stays down until the fault is lifted.
func (r *run) rollBack(s *plan.Strike, n actors.NodeID) func() {
	if r.monitor.releases[n] != 0 || r.fleet.static[n] {
		return nil
	}
	r.install(n, oldestRelease+s.Pick%(store.Level-oldestRelease))
	return func() { r.install(n, 0) }
}

// install gives a server the binary of a feature level, or the newest binary for level zero. It restarts the server,
// unless another fault keeps it down.
func (r *run) install(n actors.NodeID, level uint64) {
	runs := r.world.Up(n) || r.monitor.refusedLevel[n]
	r.monitor.releases[n], r.monitor.refusedLevel[n] = level, false
	if runs {
		r.world.Crash(n)
		r.boot(n)
	}
}

// newNode returns the root actor of a server that starts.
func (r *run) newNode(n actors.NodeID, c node.Config) actors.Actor {
	if r.elastic() {
		r.monitor.decisions.levels.Started(check.Node(n), c.Map.Epoch)
	}
	if r.trial != nil {
		c.HoldLevel = r.trial.starts(n)
	}
	c.MaxLevel = cmp.Or(r.monitor.releases[n], r.newestLevel())
	return node.New(c)
}

// newestLevel returns the feature level of the binary that servers run unless they are rolled back.
func (r *run) newestLevel() uint64 {
	if r.plan.Drill == plan.EmptyMember {
		return store.TypesLevel
	}
	return store.Level
}

// lacks reports whether the binary of a server does not support a feature level.
func (o *monitor) lacks(n actors.NodeID, level uint64) bool {
	return o.releases[n] != 0 && o.releases[n] < level
}

// watchReleases checks that no server runs with a map, or applies a log, of a feature level that its binary lacks.
func (r *run) watchReleases() {
	o := r.monitor
	r.world.Observe(sim.KindsOf(sim.Sent, sim.Shown), func(e *sim.Event) {
		n := e.Node
		if o.releases[n] == 0 || n == o.onOldCopy || r.disksHit.wiped[n] {
			return
		}
		what, level := "", uint64(0)
		switch m := e.Message.(type) {
		case node.Heartbeat:
			what, level = "runs with a map", o.decisions.levels.LevelAt(m.Epoch)
		case Applied:
			if check.Group(m.Group) != check.DirectoryGroup {
				what, level = "applies a log", check.RaisedLevel(m.Entry)
			}
		}
		if o.lacks(n, level) {
			o.fail(check.LevelsKept, check.Node(n), fmt.Sprintf("node %v %s of level %d; its binary supports level %d", n, what, level, o.releases[n]))
		}
	})
}
