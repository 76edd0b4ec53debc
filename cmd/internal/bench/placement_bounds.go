package bench

import "slices"

// The references of the placement cases share no code with the cluster's planner. Each is a bound that no placement can
// beat, so an inexact reference only makes the cluster look worse.

func sumOf(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}

// mostStored is an upper bound on the size of one copy of the data: every node is filled to its limit.
func mostStored(limits []float64, replicas int) float64 {
	return sumOf(limits) / float64(replicas)
}

// leastBusiest is a lower bound on the calls of the busiest leader. It lets any node lead any queue.
func leastBusiest(calls []float64, nodes int) float64 {
	return max(slices.Max(calls), sumOf(calls)/float64(nodes))
}

// leastMoved is a lower bound on the bytes that must be copied so that no node exceeds its limit. The argument held has
// the sizes of each node's replicas. Each node sheds the cheapest set of them, whether or not another node has capacity.
func leastMoved(held [][]float64, limits []float64) (moved float64) {
	for node, sizes := range held {
		moved += sumOf(sizes) - mostKept(sizes, limits[node])
	}
	return moved
}

// mostKept returns the largest sum of a subset of sizes that is within the limit.
func mostKept(sizes []float64, limit float64) float64 {
	if len(sizes) == 0 {
		return 0
	}
	without := mostKept(sizes[1:], limit)
	if sizes[0] > limit {
		return without
	}
	return max(without, sizes[0]+mostKept(sizes[1:], limit-sizes[0]))
}
