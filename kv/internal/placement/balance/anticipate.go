package balance

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Grown returns the target placement that m should have while it grows to count partitions, with the exceptions that smaller
// nodes will need. The argument ruled holds the bytes that rules will put in each partition, and the other keys are spread evenly.
// It reports false if balancing is off, or if there is no such placement.
func Grown(m ring.Map, count int, ruled map[int]uint64, statusOf func(ring.NodeID) wire.NodeStatus) (ring.Map, bool) {
	if m.Balance.Mode != ring.BalanceOn || count <= m.Span() {
		return m, false
	}
	present := NewCluster(m, m, statusOf)
	var even Partition
	for _, p := range present.Partitions {
		even.Bytes += p.Bytes / uint64(count)
		even.Evictable += p.Evictable / uint64(count)
	}
	for p := range count {
		even.Bytes -= min(even.Bytes, ruled[p]/uint64(count))
	}
	m.Layout, m.Resize = ring.Layout{Count: count}, ring.Resize{}
	m.Owners = slices.Concat(m.Owners, make([][]ring.NodeID, max(count-len(m.Owners), 0)))
	// The other exceptions keep large replicas off small nodes until their keys have been spread.
	m.Balance.Exceptions = slices.DeleteFunc(slices.Clone(m.Balance.Exceptions), func(e ring.Exception) bool { return e.Manual || e.Leads() })
	goal, err := directory.Goal(m)
	if err != nil {
		return m, false
	}
	_, goal = replan(m, goal, func(m, goal ring.Map) Cluster {
		c := Cluster{Map: m, Nodes: present.Nodes, Evicts: present.Evicts}
		for p, owners := range goal.Owners[:count] {
			c.Partitions = append(c.Partitions, Partition{Owners: owners, Bytes: even.Bytes + ruled[p], Evictable: even.Evictable})
		}
		return c
	})
	return goal, true
}

// Anticipate returns the balance that m needs once a change of the rules has given the partitions these sizes. The replicas can
// then move while they are still small. Partitions that are about to shrink stay where they are.
func Anticipate(m, goal ring.Map, sizes []uint64, statusOf func(ring.NodeID) wire.NodeStatus) ring.Balance {
	m, _ = replan(m, goal, func(m, goal ring.Map) Cluster {
		c := NewCluster(m, goal, statusOf)
		before := c.sums(c.unevictable)
		var leaving, leavingEvictable uint64
		for p, size := range sizes {
			if partition := &c.Partitions[p]; size < partition.Bytes {
				evictable := min(partition.Evictable, partition.Bytes-size)
				leaving += partition.Bytes - size
				leavingEvictable += evictable
				partition.Evictable -= evictable
				partition.Bytes, partition.Pinned = size, partition.Owners
			}
		}
		evictableShare := leavingEvictable * whole / max(leaving, 1)
		for p, size := range sizes {
			partition := &c.Partitions[p]
			partition.Evictable += (size - partition.Bytes) * evictableShare / whole
			partition.Bytes = size
		}
		for node, after := range c.sums(c.unevictable) {
			c.Nodes[node].KeepsReplicas = c.Nodes[node].share(after-before[node]) < leastRelief
		}
		return c
	})
	return m.Balance
}
