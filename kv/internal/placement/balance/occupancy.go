package balance

import "slices"

// These constants are the fractions of a node's memory limit or disk space that moves may fill.
const (
	// OptionalShare limits the moves that no partition needs. The rest is left for writes, because a full node stops all its
	// partitions from growing.
	OptionalShare = 0.9
	// HealingShare limits automatic moves while a node is dead.
	HealingShare = 0.85
	// EvictingShare limits the moves to a node that then evicts keys. Eviction keeps a node just below its limit, and frees
	// memory in advance only for a larger replica.
	EvictingShare = 1.15
)

// ceiling returns the share of a node that a move may fill with bytes that eviction cannot free.
func (c Cluster) ceiling() int64 {
	if slices.ContainsFunc(c.Map.Members, c.Map.Dead) {
		return HealingShare * whole
	}
	return OptionalShare * whole
}

// An occupancy holds the bytes of each node, and decides whether another replica fits.
type occupancy struct {
	cluster            Cluster
	ceiling            int64
	total, unevictable []int64
}

func (c Cluster) occupancy() occupancy {
	return occupancy{cluster: c, ceiling: c.ceiling(), total: c.sums(c.bytes), unevictable: c.sums(c.unevictable)}
}

// fits reports whether a node has capacity for a replica of partition p.
func (r occupancy) fits(p, node int) bool {
	c, n := r.cluster, r.cluster.Nodes[node]
	if c.holds(node, p) {
		return true
	}
	evictsForIt := c.Evicts && !n.LimitedByDisk && n.share(r.unevictable[node]+c.bytes(p)) < EvictingShare*whole
	hasCapacity := evictsForIt || n.load(r.total[node]+c.bytes(p)) < OptionalShare*whole
	return hasCapacity && n.load(r.unevictable[node]+c.unevictable(p)) < r.ceiling
}

func (r occupancy) add(p, node int, sign int64) {
	r.total[node] += sign * r.cluster.bytes(p)
	r.unevictable[node] += sign * r.cluster.unevictable(p)
}

// hasOrder reports whether the moves can be made one after another. A replica arrives before it frees its old place, so two nearly
// full nodes cannot exchange replicas.
func (r occupancy) hasOrder(moves []move) bool {
	r.total, r.unevictable = slices.Clone(r.total), slices.Clone(r.unevictable)
	for _, m := range moves {
		if !r.cluster.holds(m.node, m.partition) {
			r.add(m.partition, m.node, -1)
		}
	}
	for left := slices.Clone(moves); len(left) > 0; {
		i := slices.IndexFunc(left, func(m move) bool { return r.fits(m.partition, m.to) })
		if i < 0 {
			return false
		}
		m := left[i]
		r.add(m.partition, m.to, 1)
		if r.cluster.holds(m.node, m.partition) {
			r.add(m.partition, m.node, -1)
		}
		left = slices.Delete(left, i, i+1)
	}
	return true
}
