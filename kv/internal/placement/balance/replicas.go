package balance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/ring"
)

// These constants are shares of a node's capacity.
const (
	fillingShare  = 750 // a node above this share is relieved
	relievedShare = 700 // relief ends here
	leastRelief   = 50  // a smaller gain is not worth copying data
)

// replicaPrice is the [aim.price] for replicas.
const replicaPrice = 5

// maxDestinations is how many of the nodes with the most free capacity are tried for each replica.
const maxDestinations = 8

// planReplicas relieves the nodes that the target placement fills. If some of its replicas have no capacity anywhere, the cluster
// will not reach that placement, so the nodes are then judged without those moves.
func planReplicas(c Cluster) []Change {
	if len(c.Partitions) < 2 || len(c.Nodes) <= c.Map.Replicas {
		return nil
	}
	c = c.withoutHopelessMoves()
	if changes := newReplicaPlan(c).changes(); len(changes) > 0 {
		return changes
	}
	if reachable, differs := c.reachable(); differs {
		return newReplicaPlan(reachable).changes()
	}
	return nil
}

// withoutHopelessMoves returns the cluster in which a partition stays where it is if it need not move, and is too large for every
// other node. Such a move would claim its destination for good, and seem to free capacity that a lost replica then waits for.
func (c Cluster) withoutHopelessMoves() Cluster {
	c = c.clone()
	for p := range c.Partitions {
		partition := &c.Partitions[p]
		isComplete := partition.Healthy && len(partition.Holders) == len(partition.Owners)
		if !isComplete || len(partition.awaited()) == 0 {
			continue
		}
		mayHaveToLeave := func(n Node) bool { return !n.Ready && slices.Contains(partition.Holders, n.ID) }
		mayTake := func(n Node) bool {
			isCandidate := (n.Ready || slices.Contains(partition.Owners, n.ID)) && !slices.Contains(partition.Holders, n.ID)
			return isCandidate && n.share(partition.unevictable()) < OptionalShare*whole
		}
		if !slices.ContainsFunc(c.Nodes, mayHaveToLeave) && !slices.ContainsFunc(c.Nodes, mayTake) {
			partition.Owners, partition.Pinned = partition.Holders, partition.Holders
		}
	}
	return c
}

// reachable returns the cluster in which each partition stays where it is if its move cannot begin.
func (c Cluster) reachable() (reachable Cluster, differs bool) {
	c = c.clone()
	used, at, ceiling := c.sums(c.unevictable), c.positions(), c.ceiling()
	isUnready := func(id ring.NodeID) bool { return !c.Nodes[at[id]].Ready }
	lacksCapacity := func(id ring.NodeID) bool { return c.Nodes[at[id]].share(used[at[id]]) > ceiling }
	for p := range c.Partitions {
		partition := &c.Partitions[p]
		awaited := partition.awaited()
		if len(awaited) > 0 && (slices.ContainsFunc(awaited, lacksCapacity) || slices.ContainsFunc(partition.Owners, isUnready)) {
			partition.Owners, partition.Pinned = partition.Holders, partition.Holders
			differs = true
		}
	}
	for node, n := range c.Nodes { // what capacity such a node has is meant for the replicas that it awaits
		c.Nodes[node].Ready = n.Ready && !lacksCapacity(n.ID)
	}
	return c, differs
}

// A replicaPlan is the packing of replicas on nodes.
type replicaPlan struct {
	Cluster
	packing
	occupancy occupancy
	at        map[ring.NodeID]int
	spread    zones.Spread
	// awaits marks the nodes that have yet to receive a replica.
	awaits []bool
	// overbooked marks the nodes that have no capacity for all such replicas.
	overbooked []bool

	// The remaining fields belong to one search.
	level        int64
	sources      []int
	byFreeBytes  []int // the ready nodes, with the most free capacity first
	destinations map[item][]int
}

func newReplicaPlan(c Cluster) *replicaPlan {
	r := &replicaPlan{Cluster: c, occupancy: c.occupancy(), at: c.positions(), spread: c.spread()}
	r.awaits, r.overbooked = make([]bool, len(c.Nodes)), make([]bool, len(c.Nodes))
	r.packing = packing{used: c.sums(c.unevictable), items: make([][]item, len(c.Nodes)), options: r.movesOf, isFeasible: r.occupancy.hasOrder}
	r.leastPrice = 1
	for node, n := range c.Nodes {
		r.capacity = append(r.capacity, n.capacity())
		if n.Ready {
			r.byFreeBytes = append(r.byFreeBytes, node)
		}
	}
	for p, partition := range c.Partitions {
		isSettled := partition.Healthy && ring.SameNodes(partition.Owners, partition.Holders)
		for _, id := range ring.Without(partition.Owners, partition.Pinned) {
			it := item{p, r.at[id], partition.unevictable()}
			isAwaited := !r.holds(it.node, p)
			if it.size > 0 && (isAwaited || (isSettled && !c.Nodes[it.node].KeepsReplicas)) {
				r.items[it.node] = append(r.items[it.node], it)
			}
			if isAwaited {
				r.awaits[it.node] = true
				r.overbooked[it.node] = r.share(it.node) >= r.occupancy.ceiling
				r.leastPrice = 0
			}
		}
	}
	r.sortItems()
	return r
}

// holds reports whether a node has a replica of partition p, or is receiving one.
func (c Cluster) holds(node, p int) bool {
	return slices.Contains(c.Partitions[p].Holders, c.Nodes[node].ID)
}

func (r *replicaPlan) changes() (changes []Change) {
	moves := r.relieve(aim{
		trigger: fillingShare, floor: relievedShare, ceiling: r.occupancy.ceiling, price: replicaPrice,
		worthwhile: r.worthwhile, prepare: r.prepare,
	})
	before := slices.Clone(r.used)
	r.shift(moves, 1)
	for _, m := range moves {
		from, to := r.Nodes[m.node], r.Nodes[m.to]
		change := Change{Exception: ring.Exception{Partition: m.partition, From: from.ID, To: to.ID}}
		if !r.holds(m.to, m.partition) {
			change.Bytes = r.Partitions[m.partition].Bytes
		}
		was, after := from.share(before[m.node]), percent(r.share(m.node))
		switch {
		case was <= fillingShare || after >= percent(was):
			change.Reason = fmt.Sprintf("node %d needs the room for another replica", from.ID)
		case !r.awaits[m.node]:
			change.Reason = fmt.Sprintf("node %d is %d%% full, and %d%% after this plan", from.ID, percent(was), after)
		default:
			change.Reason = fmt.Sprintf("node %d would become %d%% full, and %d%% with this plan", from.ID, percent(was), after)
		}
		changes = append(changes, change)
	}
	return changes
}

// worthwhile returns the levels that are worth reaching for a node. Any gain will do if it lets waiting replicas arrive.
func (r *replicaPlan) worthwhile(node int) []int64 {
	gain := int64(leastRelief)
	if items := r.items[node]; len(items) > maxChanges { // with many small partitions, relief takes several plans
		var bytes int64
		for _, it := range items[:maxChanges/2] {
			bytes += it.size
		}
		if share := r.Nodes[node].share(bytes); r.hasReadyNodeBelow(r.share(node) - 2*leastRelief) {
			gain = min(gain, max(share, 1))
		}
	}
	lower := min(r.share(node)-gain, maxShare)
	if r.overbooked[node] {
		return []int64{r.occupancy.ceiling - 1, lower}
	}
	return []int64{lower}
}

func (r *replicaPlan) hasReadyNodeBelow(share int64) bool {
	return slices.ContainsFunc(r.byFreeBytes, func(node int) bool { return r.share(node) < share })
}

func (r *replicaPlan) prepare(sources []int, level int64) {
	r.sources, r.level, r.destinations = sources, level, map[item][]int{}
	free := func(node int) int64 { return r.capacity[node]*min(level, r.occupancy.ceiling)/whole - r.used[node] }
	slices.SortStableFunc(r.byFreeBytes, func(a, b int) int { return cmp.Compare(free(b), free(a)) })
}

// movesOf appends the possible moves of a replica. Their cost is mainly the additional bytes that they copy.
func (r *replicaPlan) movesOf(list []move, it item, earlier []move) []move {
	partition, isHeld := &r.Partitions[it.partition], r.holds(it.node, it.partition)
	if isHeld && r.overbooked[it.node] && r.level >= r.occupancy.ceiling { // waiting replicas would only take its place
		return list
	}
	owners, hasMoved := partition.Owners, false
	for _, m := range earlier {
		if m.partition == it.partition {
			owners, hasMoved = slices.Clone(owners), true
			owners[slices.Index(owners, r.Nodes[m.node].ID)] = r.Nodes[m.to].ID
		}
	}
	bytes := it.size
	for _, to := range r.destinationsOf(it) {
		if hasMoved && !r.allows(owners, it, to) {
			continue
		}
		cost := int64(1)
		if !r.holds(to, it.partition) {
			cost += bytes * min(r.Nodes[to].share(r.occupancy.unevictable[to]+it.size), maxShare) / whole / 8 // an emptier node is better
		}
		if isHeld {
			cost += bytes
		}
		if partition.Leader == r.Nodes[it.node].ID { // clients do not notice the move of a follower
			cost += bytes / 16
		}
		list = append(list, move{it, to, cost})
	}
	return list
}

// destinationsOf returns the nodes with the most free capacity for a replica, the nodes that still have one, and the sources, which may
// take it in exchange for a larger replica.
func (r *replicaPlan) destinationsOf(it item) []int {
	list, isKnown := r.destinations[it]
	if isKnown {
		return list
	}
	partition := r.Partitions[it.partition]
	consider := func(node int) {
		if !slices.Contains(list, node) && r.allows(partition.Owners, it, node) {
			list = append(list, node)
		}
	}
	for _, node := range r.byFreeBytes {
		consider(node)
		if len(list) == maxDestinations {
			break
		}
	}
	for _, id := range partition.Holders {
		consider(r.at[id])
	}
	for _, node := range r.sources {
		consider(node)
	}
	r.destinations[it] = list
	return list
}

func (r *replicaPlan) allows(owners []ring.NodeID, it item, to int) bool {
	n := r.Nodes[to]
	isExcluded := slices.Contains(owners, n.ID) || slices.Contains(r.Partitions[it.partition].Barred, n.ID)
	if isExcluded || r.blocksHealing(owners, it, to) {
		return false
	}
	return n.Ready && n.share(it.size) < r.occupancy.ceiling && r.spread.Allows(owners, r.Nodes[it.node].ID, n.ID)
}

// blocksHealing reports whether a move would make a lost replica depend on a destination without capacity. Any new replica of a partition
// replaces the lost one first, so keeping a present holder instead of a new replica is not free.
func (r *replicaPlan) blocksHealing(owners []ring.NodeID, it item, to int) bool {
	partition := &r.Partitions[it.partition]
	isComplete := partition.Healthy && len(partition.Holders) >= len(owners)
	cancelsCopy := !r.holds(it.node, it.partition) && r.holds(to, it.partition)
	if isComplete || !cancelsCopy || r.overbooked[it.node] {
		return false
	}
	return slices.ContainsFunc(ring.Without(owners, partition.Holders), func(id ring.NodeID) bool {
		node := r.at[id]
		return r.Nodes[node].share(r.occupancy.unevictable[node]) >= r.occupancy.ceiling
	})
}
