package balance

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// TooLarge returns the partitions that fill a node wherever they are placed. It returns none if the partitions are even, or if each
// node holds all of them.
func (c Cluster) TooLarge() (list []int) {
	if len(c.Partitions) < 2 || len(c.Nodes) <= c.Map.Replicas {
		return nil
	}
	var total int64
	for p := range c.Partitions {
		total += c.lasting(p)
	}
	at, spread := c.positions(), c.spread()
	for p, partition := range c.Partitions {
		isFilled := func(n Node) bool { return n.share(partition.lasting()) > comfortableShare }
		isStuck := func(id ring.NodeID) bool {
			return isFilled(c.Nodes[at[id]]) && !slices.ContainsFunc(c.Nodes, func(n Node) bool {
				return n.Ready && !isFilled(n) && !slices.Contains(partition.Owners, n.ID) && spread.Allows(partition.Owners, id, n.ID)
			})
		}
		standsOut := partition.lasting() > total/int64(len(c.Partitions))*evenShare/whole
		if standsOut && slices.ContainsFunc(partition.Owners, isStuck) {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(c.lasting(b), c.lasting(a)) })
	return list
}

// TooBusy returns the partitions that alone have more than twice the calls of the average node.
func (c Cluster) TooBusy() (list []int) {
	most := max(2*c.averageCalls(), c.busyCalls())
	for p := range c.Partitions {
		if c.calls(p) > most {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(c.calls(b), c.calls(a)) })
	return list
}
