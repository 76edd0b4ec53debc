package balance

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// DefaultBusyCalls is the default of [Cluster.BusyCalls].
const DefaultBusyCalls = 100

const (
	// busyShare is the share of the average node's calls above which a node gives up leaders.
	busyShare = 1200
	// leastSpreading is the share of a node's calls that a plan must take away.
	leastSpreading = 150
	// leaderPrice is the [aim.price] for leaders. It is high, because moving a leader copies nothing.
	leaderPrice = 16
	// evenShare is the share of the average partition's calls up to which a load counts as even.
	evenShare = 1250
)

// planLeaders moves leadership off the nodes that serve far more than the average. A move costs the calls that it disturbs, so
// quiet partitions make way for a hot partition, which stays where it is.
func planLeaders(c Cluster) (changes []Change) {
	if len(c.Partitions) < 2 || c.isEvenlyLoaded() {
		return nil
	}
	at, average := c.positions(), c.averageCalls()
	k := packing{
		capacity: slices.Repeat([]int64{average}, len(c.Nodes)), used: c.led(c.calls), items: make([][]item, len(c.Nodes)),
		isFeasible: func([]move) bool { return true }, leastPrice: 1,
	}
	before := slices.Clone(k.used)
	k.options = func(list []move, it item, _ []move) []move {
		for _, id := range c.Partitions[it.partition].Electable {
			if to := at[id]; to != it.node && c.Nodes[to].Ready && !c.Nodes[to].KeepsLeaders {
				list = append(list, move{it, to, it.size + (average+before[to])/64}) // fewer moves and quieter nodes are better
			}
		}
		return list
	}
	for p, partition := range c.Partitions {
		if node := at[partition.Leader]; len(partition.Electable) > 0 && partition.Calls > 0 && !c.Nodes[node].KeepsLeaders {
			k.items[node] = append(k.items[node], item{p, node, c.calls(p)})
		}
	}
	k.sortItems()
	moves := k.relieve(aim{
		trigger: func(int) int64 { return max(busyShare, c.busyCalls()*whole/average) },
		floor:   func(int) int64 { return whole },
		ceiling: math.MaxInt64, price: leaderPrice,
		worthwhile: func(node int) []int64 { return []int64{k.share(node) * (whole - leastSpreading) / whole} },
		prepare:    func([]int, int64) {},
	})
	k.shift(moves, 1)
	for _, m := range moves {
		from := c.Nodes[m.node].ID
		reason := fmt.Sprintf("node %d serves %d calls per second, and %d after this plan", from, before[m.node], k.used[m.node])
		if k.used[m.node] >= before[m.node] {
			reason = fmt.Sprintf("node %d takes over a busier partition", from)
		}
		changes = append(changes, Change{Exception: ring.Exception{Partition: m.partition, To: c.Nodes[m.to].ID}, Reason: reason})
	}
	return changes
}

func (c Cluster) calls(p int) int64 { return int64(c.Partitions[p].Calls) }

func (c Cluster) busyCalls() int64 { return int64(cmp.Or(c.BusyCalls, DefaultBusyCalls)) }

// led adds up the calls of the partitions that each node leads.
func (c Cluster) led(calls func(p int) int64) []int64 {
	sums, at := make([]int64, len(c.Nodes)), c.positions()
	for p, partition := range c.Partitions {
		if partition.Leader != 0 {
			sums[at[partition.Leader]] += calls(p)
		}
	}
	return sums
}

func (c Cluster) totalCalls() (total int64) {
	for p := range c.Partitions {
		total += c.calls(p)
	}
	return total
}

// averageCalls returns the calls that each node would serve if they were spread evenly. The result is at least 1.
func (c Cluster) averageCalls() int64 {
	leaders := 0
	for i, n := range c.Nodes {
		if n.Ready && !c.Map.Members[i].LeadsLast() {
			leaders++
		}
	}
	leaders = max(min(leaders, len(c.Partitions)), 1)
	return max(c.totalCalls()/int64(leaders), 1)
}

// isEvenlyLoaded reports whether the ring's choice of leaders stands, and spreads the load because all partitions are equally busy.
func (c Cluster) isEvenlyLoaded() bool {
	most := c.totalCalls() * evenShare / whole / int64(len(c.Partitions))
	standsOut := func(p Partition) bool { return int64(p.Calls) > most }
	return len(c.Map.Balance.Exceptions) == 0 && !slices.ContainsFunc(c.Partitions, standsOut)
}
