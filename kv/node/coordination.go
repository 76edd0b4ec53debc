package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
	"github.com/understudy-kv/understudy/kv/wire"
)

// coordination holds the leader of partition 0, both as this node knows it and as last reported to its coordinator.
type coordination struct {
	known, told coordinator.Leadership
	hasLed      bool
	// status is the coordinator's last answer. A survey does not wait for it, since a round may keep the coordinator busy.
	status wire.CoordinatorStatus
}

// informCoordinator passes on a change of that leadership, once the cluster has rounds.
func (n *Node) informCoordinator(ctx actors.Context) {
	c, m := &n.coordination, &n.config.Map
	if c.known != c.told && m.Level >= kv.KeyspaceLevel && m.Partitions() > 1 {
		c.told, c.hasLed = c.known, c.hasLed || c.known.Leader == n.self
		ctx.Send(n.local(wire.CoordinatorName), c.told)
	}
}

func (n *Node) surveyCoordinator(ctx actors.Context) {
	if n.coordination.hasLed {
		ctx.Send(n.local(wire.CoordinatorName), coordinator.StatusRequest{})
	}
}
