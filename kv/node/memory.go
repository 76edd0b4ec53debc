package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A node is full when its stores together use [Config.MaxMemory]. Its heartbeats report this, because a write takes
// memory on every replica. All partitions that the node holds then refuse to grow, whichever node leads them,
// unless eviction can free enough memory: see eviction.go.

// fullWarningPause is the shortest time between two warnings, so that a node that stays at its limit does not flood the
// log.
const fullWarningPause = time.Minute

// memoryStep returns the [peer.Config.MemoryStep] that keeps the total accurate to 1% of the limit.
func (n *Node) memoryStep() int {
	if n.config.MaxMemory == 0 {
		return 0
	}
	return max(n.config.MaxMemory/100/len(n.config.Map.Owners), 1)
}

func (n *Node) memoryChanged(ctx actors.Context, m peer.MemoryUse) {
	if i, hosted := n.find(m.Group); hosted {
		n.peers[i].memoryBytes = m.Bytes
		n.checkMemory(ctx)
	}
}

// checkMemory determines whether this node is full, and how much evictable memory it allows.
func (n *Node) checkMemory(ctx actors.Context) {
	used := 0
	for _, p := range n.peers {
		used += p.memoryBytes
	}
	if ctx.Now() > n.reservedUntil {
		n.reservation.Bytes = 0
	}
	full := n.config.MaxMemory > 0 && used >= n.config.MaxMemory
	if changed := n.updateQuota(); !changed && full == n.capacity.MemoryFull {
		return
	}
	if full && !n.capacity.Quota.Suffices && ctx.Now() >= n.nextFullWarning {
		n.nextFullWarning = ctx.Now() + fullWarningPause
		ctx.Log().Warn("keys and values have reached --max-memory: this node's partitions reject writes that need more memory", "MiB", used>>20)
	}
	n.capacity.MemoryFull = full
	n.announceCapacity(ctx)
	n.setFull(ctx, n.capacity)
}

// setFull informs the peers if the memory of a node has become full, or is no longer full, and of its quota.
func (n *Node) setFull(ctx actors.Context, c capacity) {
	n.setQuota(ctx, c)
	if c.MemoryFull == slices.Contains(n.full, c.Node) {
		return
	}
	n.full = slices.DeleteFunc(slices.Clone(n.full), func(id actors.NodeID) bool { return id == c.Node })
	if c.MemoryFull {
		n.full = append(n.full, c.Node)
	}
	for _, p := range n.peers {
		ctx.Send(p.ref, n.full)
	}
}
