package balance

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
)

// An occupancy holds the load of each node in the target placement, in the order of [Cluster.Nodes].
type occupancy struct {
	cluster Cluster
	loads   []ledger.Load
}

func (c Cluster) occupancy() occupancy {
	o, at := occupancy{c, make([]ledger.Load, len(c.Nodes))}, c.positions()
	for p, partition := range c.Partitions {
		for _, id := range partition.occupants() {
			o.add(p, at[id])
		}
	}
	return o
}

// fits reports whether a node has room for a replica of partition p.
func (o occupancy) fits(p, node int) bool {
	c := o.cluster
	return c.holds(node, p) || c.Nodes[node].Limits.LackFor(o.loads[node], c.Partitions[p].Weight, c.Allowance) == ledger.Nothing
}

func (o occupancy) add(p, node int) {
	o.loads[node] = o.loads[node].With(o.cluster.Partitions[p].Weight)
}

func (o occupancy) remove(p, node int) {
	o.loads[node] = o.loads[node].Without(o.cluster.Partitions[p].Weight)
}

// hasOrder reports whether all moves can be made one after another.
func (o occupancy) hasOrder(moves []move) bool { return len(o.order(moves)) == len(moves) }

// order returns as many of the moves as can be made one after another. A replica arrives before it frees its old place, so two nearly
// full nodes cannot exchange replicas.
func (o occupancy) order(moves []move) (ordered []move) {
	o.loads = slices.Clone(o.loads)
	for _, m := range moves {
		if !o.cluster.holds(m.node, m.partition) {
			o.remove(m.partition, m.node)
		}
	}
	for left := slices.Clone(moves); ; {
		i := slices.IndexFunc(left, func(m move) bool { return o.fits(m.partition, m.to) })
		if i < 0 {
			return ordered
		}
		m := left[i]
		o.add(m.partition, m.to)
		if o.cluster.holds(m.node, m.partition) {
			o.remove(m.partition, m.node)
		}
		ordered, left = append(ordered, m), slices.Delete(left, i, i+1)
	}
}
