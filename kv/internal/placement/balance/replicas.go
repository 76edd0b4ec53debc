package balance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/ring"
)

// These constants are shares of a node's capacity.
const (
	comfortableShare = int64(ledger.Comfortable) * whole / 100
	fillingShare     = int64(ledger.Healing) * whole / 100
	leastRelief      = int64(ledger.LeastGain) * whole / 100
)

// replicaPrice is the [aim.price] for replicas.
const replicaPrice = 5

// maxDestinations is how many of the nodes with the most free capacity are tried for each replica.
const maxDestinations = 8

// PlanReplicas relieves the nodes that the target placement fills. If that does not help, the nodes are judged without the moves
// that cannot begin.
func PlanReplicas(c Cluster) []Change {
	if len(c.Partitions) < 2 || len(c.Nodes) <= c.Map.Replicas {
		return nil
	}
	if changes := newReplicaPlan(c).changes(); len(changes) > 0 {
		return changes
	}
	if changes := planReachable(c); len(changes) > 0 {
		return changes
	}
	return planLastChance(c)
}

// planReachable relieves the nodes as they are without the moves that cannot begin. The destinations of those moves receive
// replicas only from a full node, because the next plan for the target placement might send them away again.
func planReachable(c Cluster) []Change {
	open, awaited := c.reachable()
	if len(awaited) == 0 {
		return planBesideFailure(open)
	}
	plan := func(c Cluster) []Change {
		if changes := newReplicaPlan(c).changes(); len(changes) > 0 {
			return changes
		}
		return planBesideFailure(c)
	}
	closed, used := open.clone(), open.sums(open.lasting)
	for node, n := range c.Nodes {
		closed.Nodes[node].Ready = n.Ready && !awaited[n.ID]
		open.Nodes[node].KeepsReplicas = n.KeepsReplicas || n.share(used[node]) < whole
	}
	if changes := plan(closed); len(changes) > 0 {
		return changes
	}
	at := c.positions()
	leavesFullNode := func(change Change) bool { return !open.Nodes[at[change.From]].KeepsReplicas }
	if changes := plan(open); slices.ContainsFunc(changes, leavesFullNode) {
		return changes
	}
	return nil
}

// planLastChance relieves a node that is not filling yet, if no plan could help it once all data has grown that far. A large
// replica can move only while another node still has the room for it.
func planLastChance(c Cluster) []Change {
	c.isProjected = true
	changes := newReplicaPlan(c).changes()
	if len(changes) == 0 {
		return nil
	}
	node, grown := c.positions()[changes[0].From], c.clone()
	grown.isProjected = false
	share := max(c.Nodes[node].share(c.sums(c.lasting)[node]), 1)
	for p := range grown.Partitions {
		grown.Partitions[p].Weight = grown.Partitions[p].Times(uint64(fillingShare+leastRelief), uint64(share))
	}
	if slices.ContainsFunc(newReplicaPlan(grown).changes(), func(later Change) bool { return later.From == changes[0].From }) {
		return nil
	}
	return changes
}

// reachable returns the cluster in which each partition that has to stay is where it is, and the nodes that such partitions await.
func (c Cluster) reachable() (reachable Cluster, awaited map[ring.NodeID]bool) {
	c, awaited = c.clone(), map[ring.NodeID]bool{}
	for p := range c.Partitions {
		partition := &c.Partitions[p]
		if len(partition.Staying) == 0 {
			continue
		}
		for _, id := range ring.Without(partition.Owners, partition.Holders) {
			awaited[id] = true
		}
		partition.Owners, partition.Pinned, partition.Staying = partition.Holders, partition.Holders, nil
	}
	return c, awaited
}

// ceiling returns the share of a node that a move may fill with bytes that eviction cannot free.
func (c Cluster) ceiling() int64 { return int64(c.Allowance.Lasting.Fill()) }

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
	r.packing = packing{used: c.sums(c.lasting), items: make([][]item, len(c.Nodes)), options: r.movesOf, isFeasible: r.occupancy.hasOrder}
	r.leastPrice = 1
	for node, n := range c.Nodes {
		r.capacity = append(r.capacity, n.capacity())
		if n.Ready {
			r.byFreeBytes = append(r.byFreeBytes, node)
		}
	}
	for p, partition := range c.Partitions {
		isSettled := partition.isSettled() && len(partition.Failing) == 0
		for _, id := range ring.Without(partition.Owners, partition.Pinned) {
			it := item{p, r.at[id], partition.lasting()}
			isAwaited := !r.holds(it.node, p)
			if it.size > 0 && (isAwaited || (isSettled && !c.Nodes[it.node].KeepsReplicas)) {
				r.items[it.node] = append(r.items[it.node], it)
			}
			if isAwaited {
				r.awaits[it.node] = true
				r.overbooked[it.node] = r.share(it.node) >= r.ceiling()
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
		trigger: r.trigger, floor: r.floor, ceiling: r.ceiling(), price: replicaPrice,
		worthwhile: r.worthwhile, prepare: r.prepare,
	})
	before := slices.Clone(r.used)
	r.shift(moves, 1)
	for _, m := range moves {
		from, change := r.Nodes[m.node], r.change(m)
		was, after := from.share(before[m.node]), percent(r.share(m.node))
		switch {
		case was <= comfortableShare || after >= percent(was):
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

// trigger returns the share above which a node is relieved. It is lower if the node has yet to receive replicas, or if the data has yet
// to arrive, because relief then copies little or nothing.
func (r *replicaPlan) trigger(node int) int64 {
	if r.awaits[node] || r.isProjected {
		return comfortableShare
	}
	return fillingShare
}

func (r *replicaPlan) floor(node int) int64 { return r.trigger(node) - leastRelief }

// change returns a move as a change without a reason.
func (r *replicaPlan) change(m move) Change {
	change := Change{Exception: ring.Exception{Partition: m.partition, From: r.Nodes[m.node].ID, To: r.Nodes[m.to].ID}}
	if !r.holds(m.to, m.partition) {
		change.Bytes = r.Partitions[m.partition].Memory
	}
	return change
}

// worthwhile returns the levels that are worth reaching for a node. Any gain will do if it lets waiting replicas arrive, or lets
// the node accept writes again.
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
	levels := []int64{lower}
	if r.overbooked[node] {
		levels = []int64{r.ceiling() - 1, lower}
	}
	if lower < whole && r.share(node) >= whole {
		levels = append(levels, whole-1)
	}
	return levels
}

func (r *replicaPlan) hasReadyNodeBelow(share int64) bool {
	return slices.ContainsFunc(r.byFreeBytes, func(node int) bool { return r.share(node) < share })
}

func (r *replicaPlan) prepare(sources []int, level int64) {
	r.sources, r.level, r.destinations = sources, level, map[item][]int{}
	free := func(node int) int64 { return r.capacity[node]*min(level, r.ceiling())/whole - r.used[node] }
	slices.SortStableFunc(r.byFreeBytes, func(a, b int) int { return cmp.Compare(free(b), free(a)) })
}

// movesOf appends the possible moves of a replica. Their cost is mainly the additional bytes that they copy.
func (r *replicaPlan) movesOf(list []move, it item, earlier []move) []move {
	partition, isHeld := &r.Partitions[it.partition], r.holds(it.node, it.partition)
	if isHeld && r.overbooked[it.node] && r.level >= r.ceiling() { // waiting replicas would only take its place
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
			cost += bytes * min(r.Nodes[to].share(int64(r.occupancy.loads[to].Lasting())+it.size), maxShare) / whole / 8 // an emptier node is better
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
	if isExcluded {
		return false
	}
	return n.Ready && n.share(it.size) < r.ceiling() && r.spread.Allows(owners, r.Nodes[it.node].ID, n.ID)
}
