package balance

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Percentages returns how full the target placement makes each node, without the bytes that eviction can free.
func (c Cluster) Percentages() []int64 {
	list := c.sums(c.lasting)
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
	reasons, plan := []string{c.explainReplicas(), c.explainLeaders()}, newReplicaPlan(c)
	if c.Map.Balance.Mode == ring.BalanceOn && len(plan.comfortable(plan.returnable(homes(c.Map)))) > 0 {
		reasons = append(reasons, "replicas that balancing has moved will return once their places have had room for a few minutes")
	}
	return reasons
}

func (c Cluster) explainReplicas() string {
	percentages := c.Percentages()
	most := slices.Max(percentages)
	n := c.Nodes[slices.Index(percentages, most)]
	isUnsettled := func(p Partition) bool {
		return slices.Contains(p.Owners, n.ID) && (!p.isSettled() || len(p.Failing) > 0)
	}
	state := fmt.Sprintf("node %d is %d%% full, but ", n.ID, most)
	switch {
	case len(c.Nodes) <= c.Map.Replicas:
		return "every node must hold all the data"
	case most <= percent(fillingShare):
		text := fmt.Sprintf("no node is more than %d%% full", percent(fillingShare))
		if slices.ContainsFunc(c.Partitions, func(p Partition) bool { return p.Evictable > 0 }) {
			text += ", not counting the keys that it can evict"
		}
		return text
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
