package bench

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

// TestPlacementBounds compares the bounds with all placements of four partitions, with two replicas each, on four nodes.
func TestPlacementBounds(t *testing.T) {
	const nodes, partitions, placements = 4, 4, 6 * 6 * 6 * 6
	pairs := [][]int{{0, 1}, {2, 0}, {3, 0}, {1, 2}, {1, 3}, {2, 3}} // the first node leads
	exactMoves, exactCalls := 0, 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var sizes, limits []float64
		var first [][]int
		held := make([][]float64, nodes)
		for p := range partitions {
			sizes = append(sizes, float64(1+random.IntN(10)))
			first = append(first, pairs[random.IntN(len(pairs))])
			for _, node := range first[p] {
				held[node] = append(held[node], sizes[p])
			}
		}
		for range nodes {
			limits = append(limits, float64(10+random.IntN(12)))
		}
		bestStored, bestMoved, bestCalls := 0.0, math.Inf(1), math.Inf(1)
		for placement := range placements {
			var bytes, calls [nodes]float64
			var moved, fullest float64
			for p, size := range sizes {
				owners := pairs[placement%len(pairs)]
				placement /= len(pairs)
				calls[owners[0]] += size
				for _, node := range owners {
					bytes[node] += size
					fullest = max(fullest, bytes[node]/limits[node])
					if !slices.Contains(first[p], node) {
						moved += size
					}
				}
			}
			bestStored, bestCalls = max(bestStored, sumOf(sizes)/fullest), min(bestCalls, slices.Max(calls[:]))
			if fullest <= 1 {
				bestMoved = min(bestMoved, moved)
			}
		}
		stored, moved, calls := mostStored(limits, 2), leastMoved(held, limits), leastBusiest(sizes, nodes)
		if stored < bestStored-1e-9 || moved > bestMoved || calls > bestCalls {
			t.Errorf("seed %d: the search found %v, %v and %v, beyond the bounds %v, %v and %v", seed, bestStored, bestMoved, bestCalls, stored, moved, calls)
		}
		if moved > 0 && moved == bestMoved {
			exactMoves++
		}
		if calls == bestCalls {
			exactCalls++
		}
	}
	if exactMoves < 50 || exactCalls < 200 {
		t.Errorf("the bounds were exact for the moves of only %d seeds, and the calls of %d seeds", exactMoves, exactCalls)
	}
}

// TestFillCasesCanReachTheirReference builds a placement that fills every node exactly.
func TestFillCasesCanReachTheirReference(t *testing.T) {
	for _, c := range []struct {
		fillCase
		queueNodes [][]int
	}{
		{fillCase{largeNodes: 2}, nil},
		{fillCase{backlogs: unevenBacklogs}, [][]int{{0, 1, 2}, {3, 4, 5}, {3, 4, 5}, {0, 1, 2}}},
		{fillCase{backlogs: unevenBacklogs, largeNodes: 2}, [][]int{{0, 1, 2}, {0, 1, 3}, {3, 4, 5}, {2, 4, 5}}},
	} {
		free, partitions := c.limits(), partitionsFor(placementNodes)
		total := mostStored(free, 3)
		var queues []float64
		for _, writes := range c.backlogs {
			queues = append(queues, total*float64(writes)/fillCycle)
		}
		hashed := (total - sumOf(queues)) / float64(partitions)
		for i, nodes := range c.queueNodes {
			for _, node := range nodes {
				free[node] -= queues[i] + hashed
			}
		}
		for range partitions - len(queues) {
			slices.Sort(free)
			for node := placementNodes - 3; node < placementNodes; node++ {
				free[node] -= hashed
			}
		}
		if slices.Min(free) < -1 || slices.Max(free) > 1 {
			t.Errorf("%+v leaves the nodes with %v free bytes", c.fillCase, free)
		}
	}
}

func TestMovedBytesIncludeDetours(t *testing.T) {
	placed := func(second ring.NodeID) ring.Map { return ring.Map{Owners: [][]ring.NodeID{{1, 2}, {second, 3}}} }
	result := filled{sizes: []float64{30 * mib, 5 * mib}, moves: moveLog{first: placed(1), last: placed(1)}}
	for _, node := range []ring.NodeID{1, 4, 4, 1, 5} {
		result.moves.record(placed(node))
	}
	want := PlacementFigures{Value: 15, Reference: 5, Ratio: 3}
	if got := result.movedRow(fillCase{}.limits()).PlacementFigures; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
