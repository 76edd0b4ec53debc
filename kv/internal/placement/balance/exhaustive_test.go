package balance

import (
	"cmp"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

// placements visits each placement that spreads replicas over the zones as evenly as c, with the fill of its fullest node and the
// bytes that must be copied to reach it. It skips the placements that begin with a part for which isBetter is false.
func (c Cluster) placements(isBetter func(fill float64, copied uint64) bool, visit func(fill float64, copied uint64)) {
	var sets [][]ring.NodeID
	for mask := range uint(1) << len(c.Nodes) {
		var owners []ring.NodeID
		for rest := mask; rest != 0; rest &= rest - 1 {
			owners = append(owners, ring.NodeID(1+bits.TrailingZeros(rest)))
		}
		if len(owners) == c.Map.Replicas && c.crowding(owners) <= c.crowding(c.Partitions[0].Owners) {
			sets = append(sets, owners)
		}
	}
	used := make([]uint64, len(c.Nodes))
	var place func(rest []Partition, fill float64, copied uint64)
	place = func(rest []Partition, fill float64, copied uint64) {
		if !isBetter(fill, copied) {
			return
		}
		if len(rest) == 0 {
			visit(fill, copied)
			return
		}
		for _, owners := range sets {
			fill, copied := fill, copied
			for _, id := range owners {
				used[id-1] += rest[0].Memory
				fill = max(fill, float64(used[id-1])/float64(c.Nodes[id-1].Capacity))
				if !slices.Contains(rest[0].Owners, id) {
					copied += rest[0].Memory
				}
			}
			place(rest[1:], fill, copied)
			for _, id := range owners {
				used[id-1] -= rest[0].Memory
			}
		}
	}
	place(slices.SortedFunc(slices.Values(c.Partitions), func(a, b Partition) int { return cmp.Compare(b.Memory, a.Memory) }), 0, 0)
}

// bestFill returns the fill of the fullest node in the best placement.
func (c Cluster) bestFill() float64 {
	best := c.fullest()
	c.placements(func(fill float64, _ uint64) bool { return fill < best }, func(fill float64, _ uint64) { best = fill })
	return best
}

// leastCopied returns the fewest bytes that must be copied to keep all nodes within a fill, or most if that is less.
func (c Cluster) leastCopied(limit float64, most uint64) uint64 {
	isBetter := func(fill float64, copied uint64) bool { return fill <= limit+1e-6 && copied < most }
	c.placements(isBetter, func(_ float64, copied uint64) { most = copied })
	return most
}

// smallClusters runs a test on seeded clusters. The test returns the bytes that were copied, and the least that would leave the
// fullest node as full. Up to a tenth exceed twice that amount: the planner also relieves a node beside a fuller node that it
// cannot help, and it does not know how the data will grow.
func smallClusters(t *testing.T, test func(*testing.T, Cluster) (copied, least uint64)) {
	shapes := []Cluster{newCluster(t, 4, 1, 8, 3), newCluster(t, 5, 1, 8, 3), newCluster(t, 6, 1, 7, 3), newCluster(t, 6, 3, 8, 3)}
	var clusters, wasteful, allCopied, allLeast uint64
	seeds(t, 150, func(t *testing.T, random *rand.Rand) {
		copied, least := test(t, skewed(shapes[random.IntN(len(shapes))], random))
		clusters++
		allCopied += copied
		allLeast += least
		if copied > 2*least {
			wasteful++
		}
	})
	ratio := float64(allCopied) / float64(allLeast)
	t.Logf("%.2f times the least bytes were copied, and more than twice in %d of %d clusters", ratio, wasteful, clusters)
	if ratio > 1.5 || wasteful > 2+clusters/10 {
		t.Error("too many bytes were copied")
	}
}

func TestReliefAgainstExhaustiveSearch(t *testing.T) {
	smallClusters(t, func(t *testing.T, c Cluster) (copied, least uint64) {
		c.grow(0.9 / c.fullest())
		start := c.clone()
		copied = c.settle(t, PlanReplicas)
		if best := start.bestFill(); c.fullest() > max(0.851, best/0.85) {
			t.Errorf("the fullest node is at %.3f, and at %.3f in the best placement", c.fullest(), best)
		}
		return copied, start.leastCopied(c.fullest(), copied)
	})
}

func TestGrowthAgainstExhaustiveSearch(t *testing.T) {
	smallClusters(t, func(t *testing.T, c Cluster) (copied, least uint64) {
		c.grow(0.7 / c.fullest())
		start := c.clone()
		for c.fullest() < 1 {
			copied += c.settle(t, PlanReplicas)
			c.grow(1.04)
			start.grow(1.04)
		}
		if held := start.bestFill() / c.fullest(); held < 0.85 {
			t.Errorf("the cluster holds %.3f of what the best placement holds", held)
		}
		return copied, start.leastCopied(c.fullest(), copied)
	})
}

func TestLeadersAgainstExhaustiveSearch(t *testing.T) {
	shape := newCluster(t, 6, 1, 12, 3)
	seeds(t, 500, func(t *testing.T, random *rand.Rand) {
		c := skewed(shape, random)
		best, calls := uint64(math.MaxUint64), make([]uint64, len(c.Nodes))
		var lead func(rest []Partition, peak uint64)
		lead = func(rest []Partition, peak uint64) {
			if len(rest) == 0 || peak >= best {
				best = min(best, peak)
				return
			}
			for _, id := range rest[0].Owners {
				calls[id-1] += rest[0].Calls
				lead(rest[1:], max(peak, calls[id-1]))
				calls[id-1] -= rest[0].Calls
			}
		}
		lead(c.Partitions, 0)
		c.carryOut(t, planLeaders(c))
		if busiest := uint64(c.busiest()); 4*busiest > 5*best {
			t.Errorf("after one plan the busiest node has %d calls, and %d in the best placement", busiest, best)
		}
	})
}
