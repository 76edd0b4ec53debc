package node

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// Under a policy of eviction, a node divides the memory that its other data leaves free among its replicas. All get the
// same [peer.Quota], so the partitions with the most evictable data are evicted first. Heartbeats carry the quota
// to the leaders.

// evictionHeadroom is the fraction of the memory limit that eviction keeps free, so that writers rarely wait. It must
// exceed the errors of the reports and of the quota, each of which is about a hundredth.
const evictionHeadroom = 20

// reservationTime is how long a reservation outlasts its controller.
const reservationTime = time.Minute

func (n *Node) evictableChanged(ctx actors.Context, m peer.EvictableMemory) {
	i, hosted := n.find(m.Group)
	if !hosted {
		return
	}
	n.peers[i].evictable = m
	if m.Rules != 0 {
		n.peers[i].memoryBytes = m.Evictable + m.Fixed
	}
	n.checkMemory(ctx)
}

// reserve adopts a controller's reservation.
func (n *Node) reserve(ctx actors.Context, from actors.Ref, r wire.Reservation) {
	_, isMember := n.config.Map.Member(ring.NodeID(from.Node))
	if !isMember || from.Name != controller.Name || !n.recovered {
		return
	}
	n.reservedUntil = ctx.Now() + reservationTime
	if r != n.reservation {
		n.reservation = r
		n.checkMemory(ctx)
	}
}

// reservedBytes returns the part of the reserved replica that has not arrived yet.
func (n *Node) reservedBytes() int {
	bytes := int(min(n.reservation.Bytes, uint64(n.config.MaxMemory)))
	if i, hosted := n.find(wire.Group(n.reservation.Partition)); hosted {
		return max(bytes-n.peers[i].memoryBytes, 0)
	}
	return bytes
}

// updateQuota determines this node's quota, and reports whether it has changed noticeably.
func (n *Node) updateQuota() (changed bool) {
	old, a := n.capacity.Quota, quotaOf(n.peers, n.config.MaxMemory, n.reservedBytes())
	moved := max(a.Bytes-old.Bytes, old.Bytes-a.Bytes) >= n.memoryStep() || a.Bytes == 0
	if a == old || (!moved && a.Rules == old.Rules && a.Suffices == old.Suffices) {
		return false
	}
	n.capacity.Quota = a
	return true
}

// quotaOf returns the quota of a node with the given replicas and memory limit. Eviction keeps the reserved bytes free,
// but no write is refused for them.
func quotaOf(peers []hostedPeer, limit, reserved int) (a peer.Quota) {
	largest := -1
	for _, p := range peers { // an unused group may have outdated rules, but it is empty
		if p.memoryBytes > largest && p.memoryBytes > 0 && !p.evictable.Stopped {
			largest, a.Rules = p.memoryBytes, p.evictable.Rules
		}
	}
	if a.Rules == 0 || limit == 0 {
		return peer.Quota{WriteBytes: limit}
	}
	sizes, fixed := make([]int, 0, len(peers)), 0
	for _, p := range peers {
		m := p.evictable
		if m.Stopped {
			m.Fixed = p.memoryBytes
		} else if m.Rules != a.Rules { // it is about to apply the rules; the others must not be evicted in its place
			m = peer.EvictableMemory{Evictable: p.memoryBytes}
		}
		sizes, fixed = append(sizes, m.Evictable), fixed+m.Fixed
	}
	a.WriteBytes = limit - limit/evictionHeadroom
	total := a.WriteBytes - fixed
	a.Bytes = levelOf(sizes, max(total-reserved, 0))
	// Any other memory of a full node is evictable, or its replica is about to report that it is not.
	a.Suffices = fixed < limit
	return a
}

// levelOf returns the level to which the largest sizes have to be cut so that all add up to total. If they add up to less,
// it returns how far the largest can grow. It reorders the sizes.
func levelOf(sizes []int, total int) int {
	slices.Sort(sizes)
	for len(sizes) > 1 && sizes[0] < total/len(sizes) {
		total, sizes = total-sizes[0], sizes[1:]
	}
	return total / len(sizes)
}

// setQuota informs the peers if the quota of a node has changed.
func (n *Node) setQuota(ctx actors.Context, c capacity) {
	if n.quotas[c.Node] == c.Quota {
		return
	}
	quotas := peer.Quotas{}
	maps.Copy(quotas, n.quotas) // any order: the result is a map
	quotas[c.Node] = c.Quota
	if c.Quota == (peer.Quota{}) {
		delete(quotas, c.Node)
	}
	n.quotas = quotas
	for _, p := range n.peers {
		ctx.Send(p.ref, quotas)
	}
}

// concernsWaitingWriters reports whether a change of capacity may begin or end waits for eviction, and so must not wait
// for the next heartbeat.
func (c capacity) concernsWaitingWriters(old capacity) bool {
	a, b := c.Quota, old.Quota
	return a.Rules != 0 && (c.MemoryFull != old.MemoryFull || a.Rules != b.Rules || a.Suffices != b.Suffices)
}
