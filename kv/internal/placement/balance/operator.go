package balance

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Percentages returns how full the target placement makes each node, without the bytes that eviction can free.
func (c Cluster) Percentages() []int64 {
	list := c.sums(c.unevictable)
	for node, n := range c.Nodes {
		list[node] = percent(n.share(list[node]))
	}
	return list
}

// Explain returns the reasons for an empty [Plan].
func (c Cluster) Explain() []string {
	switch {
	case len(c.Partitions) < 2:
		return []string{"a single partition cannot be balanced"}
	case c.Map.Resizing() && !slices.ContainsFunc(c.Nodes, func(n Node) bool { return !n.KeepsReplicas }):
		return []string{"keys are moving between partitions, so sizes and calls are about to change"}
	}
	return []string{c.explainReplicas(), c.explainLeaders()}
}

func (c Cluster) explainReplicas() string {
	percentages := c.Percentages()
	most := slices.Max(percentages)
	n := c.Nodes[slices.Index(percentages, most)]
	isUnsettled := func(p Partition) bool {
		return slices.Contains(p.Owners, n.ID) && (!p.Healthy || !ring.SameNodes(p.Owners, p.Holders))
	}
	state := fmt.Sprintf("node %d is %d%% full, but ", n.ID, most)
	switch {
	case len(c.Nodes) <= c.Map.Replicas:
		return "every node must hold all the data"
	case most <= percent(fillingShare):
		return fmt.Sprintf("no node is more than %d%% full", percent(fillingShare))
	case n.KeepsReplicas:
		return state + "other files are filling its volume: free space there"
	case slices.ContainsFunc(c.Partitions, isUnsettled):
		return state + "some of its partitions are moving or lack a replica: see 'understudy status'"
	case slices.ContainsFunc(c.Partitions, func(p Partition) bool { return slices.Contains(p.Pinned, n.ID) }):
		return state + "replicas that you have placed there stay: see 'understudy balance reset --help'"
	}
	return state + "no move that fits and suits the zones would clearly relieve it: add nodes, or delete keys"
}

func (c Cluster) explainLeaders() string {
	led := c.led(c.calls)
	most := slices.Max(led)
	state := fmt.Sprintf("node %d serves %d calls per second, but ", c.Nodes[slices.Index(led, most)].ID, most)
	switch {
	case most <= c.busyCalls():
		return fmt.Sprintf("no node serves more than %d calls per second", c.busyCalls())
	case c.isEvenlyLoaded() || most*whole <= busyShare*c.averageCalls():
		return "the calls are spread evenly enough"
	case slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.KeepsLeaders }):
		return state + "leaders stay while another leader is moving, or while a cluster client is scanning keys"
	}
	return state + fmt.Sprintf("no possible move of leaders would lower that by %d%%", percent(leastSpreading))
}

// CheckOwners returns why the partitions cannot move to other owners now, or nil. It does not check the zones.
func (c Cluster) CheckOwners(owners [][]ring.NodeID) error {
	at, after := c.positions(), c.occupancy()
	var moves []move
	for p, partition := range c.Partitions {
		leaving := ring.Without(partition.Owners, owners[p])
		for i, id := range ring.Without(owners[p], partition.Owners) {
			moves = append(moves, move{item: item{partition: p, node: at[leaving[i]]}, to: at[id]})
			after.add(p, at[leaving[i]], -1)
		}
	}
	for _, m := range moves {
		switch n := c.Nodes[m.to]; {
		case !n.Ready && !c.holds(m.to, m.partition):
			return fmt.Errorf("partition %d would move to node %d, which is not up or has a full disk", m.partition, n.ID)
		case !after.fits(m.partition, m.to):
			return fmt.Errorf("partition %d would fill node %d to %d%%, and moves stop at %d%%",
				m.partition, n.ID, percent(n.load(after.total[m.to]+c.bytes(m.partition))), percent(after.ceiling))
		}
		after.add(m.partition, m.to, 1)
	}
	if !c.occupancy().hasOrder(moves) {
		return fmt.Errorf("the nodes cannot exchange their replicas without passing %d%% of their room", percent(after.ceiling))
	}
	return nil
}
