package node

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// coordination holds the leader of partition 0, both as this node knows it and as last reported to its coordinator.
type coordination struct {
	known, told coordinator.Leadership
	hasLed      bool
	oneVoter    bool      // partition 0 has only one voter
	gate        peer.Gate // as last reported
	// status is the coordinator's last answer. A status poll does not wait for it, since a round may keep the coordinator busy.
	status wire.CoordinatorStatus
}

// informCoordinator notifies the coordinator if the leader of partition 0 has changed. It does nothing while the
// cluster needs no coordinator, or is below [store.KeyspaceLevel].
func (n *Node) informCoordinator(ctx actors.Context) {
	c, m := &n.coordination, &n.config.Map
	if c.known != c.told && m.Level >= store.KeyspaceLevel && needsCoordinator(m) {
		c.told, c.hasLed = c.known, c.hasLed || c.known.Leader == n.self
		n.updateGate(ctx) // the coordinator needs its gate before it serves any request
		ctx.Send(n.local(wire.CoordinatorName), c.told)
	}
}

// needsCoordinator reports whether a cluster may have work for a coordinator. With only one group, that is the scripts
// which need numbers of subscribers.
func needsCoordinator(m *ring.Map) bool {
	return len(m.Owners) > 1 || m.Level >= store.AvailabilityLevel
}

// updateGate makes the coordinator accept requests from the same nodes as the replica of partition 0 does: see
// [peer.Gate].
func (n *Node) updateGate(ctx actors.Context) {
	c := &n.coordination
	var gate peer.Gate
	if c.oneVoter && c.hasLed {
		gate = peer.Gate{Members: n.members, Unmet: n.unmet}
	}
	if !slices.Equal(gate.Members, c.gate.Members) || !slices.Equal(gate.Unmet, c.gate.Unmet) {
		c.gate = gate
		ctx.Send(n.local(wire.CoordinatorName), gate)
	}
}

func (n *Node) pollCoordinator(ctx actors.Context) {
	if n.coordination.hasLed {
		ctx.Send(n.local(wire.CoordinatorName), coordinator.StatusRequest{})
	}
}
