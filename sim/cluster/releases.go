package cluster

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// oldestRelease is the feature level of the first release that has a directory.
const oldestRelease = 2

// rollBack restarts a server with a release of a lower feature level, if its map still allows that.
func (r *run) rollBack(s *plan.Strike, n actors.NodeID) func() {
	level := oldestRelease + s.Pick%(kv.Level-oldestRelease)
	epoch := r.monitor.directory.EpochOf(check.Node(n))
	if r.releases[n] != 0 || r.fleet.static[n] || r.monitor.decisions.levels.LevelAt(epoch) > level {
		return nil
	}
	install := func(level uint64) {
		r.releases[n] = level
		if r.world.Up(n) {
			r.world.Crash(n)
			r.boot(n)
		}
	}
	install(level)
	return func() { install(0) }
}

// newNode returns the root actor of a server that starts.
func (r *run) newNode(n actors.NodeID, c node.Config) actors.Actor {
	if r.elastic() {
		r.monitor.decisions.levels.Started(check.Node(n), c.Map.Epoch)
	}
	if level := r.releases[n]; level != 0 {
		return oldNode{node.New(c), level}
	}
	return node.New(c)
}

// An oldNode runs today's code, and reports the feature level of an older release.
type oldNode struct {
	node  actors.Actor
	level uint64
}

// Receive implements [actors.Actor].
func (o oldNode) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	o.node.Receive(oldContext{ctx, o.level}, from, m)
}

type oldContext struct {
	actors.Context
	level uint64
}

// Send lowers the levels in a status.
func (c oldContext) Send(to actors.Ref, m actors.Message) {
	if s, is := m.(wire.NodeStatus); is {
		s.Level, s.DiskLevel = min(s.Level, c.level), min(s.DiskLevel, c.level)
		m = s
	}
	c.Context.Send(to, m)
}
