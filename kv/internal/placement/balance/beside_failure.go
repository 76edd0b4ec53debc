package balance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// planBesideFailure relieves the fullest node that can be helped only by moving partitions with a replica on a failing node. No
// healthy replica is dropped beside such a replica, so the plan replaces it too, even within its grace period.
func planBesideFailure(c Cluster) []Change {
	c.Allowance = ledger.ForOptionalBesideDeath
	used := c.sums(c.lasting)
	var sources []int
	for node, n := range c.Nodes {
		if n.share(used[node]) > fillingShare && !n.KeepsReplicas {
			sources = append(sources, node)
		}
	}
	slices.SortStableFunc(sources, func(a, b int) int { return cmp.Compare(c.Nodes[b].share(used[b]), c.Nodes[a].share(used[a])) })
	for _, node := range sources[:min(len(sources), maxSources)] {
		if changes := newReplicaPlan(c).relieveBesideFailure(node); len(changes) > 0 {
			return changes
		}
	}
	return nil
}

// relieveBesideFailure moves the largest such partitions off a node, until it is relieved.
func (r *replicaPlan) relieveBesideFailure(node int) (changes []Change) {
	source, was := r.Nodes[node].ID, r.share(node)
	var items []item
	for p, partition := range r.Partitions {
		leaving := append(slices.Clip(partition.Failing), source)
		mayLeave := len(ring.Without(leaving, ring.Without(partition.Owners, partition.Pinned))) == 0
		if len(partition.Failing) > 0 && partition.isSettled() && mayLeave && !slices.Contains(partition.Failing, source) {
			items = append(items, item{p, node, r.lasting(p)})
		}
	}
	slices.SortStableFunc(items, func(a, b item) int { return cmp.Compare(b.size, a.size) })
	for _, it := range items {
		if r.share(node) <= r.floor(node) || it.size == 0 || len(changes) >= maxChanges {
			break
		}
		for _, m := range r.replaceAll(it, was-leastRelief) {
			change := r.change(m)
			change.Reason = fmt.Sprintf("node %d is %d%% full", source, percent(was))
			if change.From != source {
				change.Reason += fmt.Sprintf(", and no replica leaves it while the replica on node %d is failing", change.From)
			}
			changes = append(changes, change)
		}
	}
	return changes
}

// replaceAll sends the failing replicas of a partition, and then the item, to the nodes that they fill least. No destination may
// exceed a level. It applies the moves to r and returns them, or does nothing if some replica has no destination.
func (r *replicaPlan) replaceAll(it item, level int64) (moves []move) {
	partition := r.Partitions[it.partition]
	owners := slices.Clone(partition.Owners)
	for _, id := range append(slices.Clip(partition.Failing), r.Nodes[it.node].ID) {
		it.node = r.at[id]
		best, bestShare := -1, level
		for to, n := range r.Nodes {
			after := n.share(r.used[to] + it.size)
			if after < bestShare && !r.holds(to, it.partition) && r.allows(owners, it, to) && r.occupancy.fits(it.partition, to) {
				best, bestShare = to, after
			}
		}
		if best < 0 {
			return nil
		}
		owners[slices.Index(owners, id)] = r.Nodes[best].ID
		moves = append(moves, move{item: it, to: best})
	}
	r.shift(moves, 1)
	for _, m := range moves {
		r.occupancy.add(m.partition, m.to)
	}
	return moves
}
