package balance

import (
	"cmp"
	"slices"
)

const (
	// maxSources is how many nodes one plan relieves.
	maxSources = 8
	// leastStep is the least share by which a plan goes further than necessary.
	leastStep = 20
)

// An aim says how far nodes are relieved. All values are shares of a node's capacity.
type aim struct {
	// trigger returns the share above which a node is relieved, and floor returns the share at which its relief ends.
	trigger, floor func(node int) int64
	// ceiling is the most that a node which needs no relief may end with.
	ceiling int64
	// price is the most that a plan may pay for each unit that it takes off the sources beyond a worthwhile level.
	price int64
	// worthwhile returns the shares that are worth reaching for a node, in the order in which they are tried.
	worthwhile func(node int) []int64
	// prepare is called before each search for moves that bring the sources to a level.
	prepare func(sources []int, level int64)
}

// relieve returns the moves that relieve the fullest node that can be helped, if possible together with the next fullest nodes.
func (k *packing) relieve(a aim) []move {
	var sources []int
	for node := range k.used {
		if k.share(node) > a.trigger(node) && len(k.items[node]) > 0 {
			sources = append(sources, node)
		}
	}
	slices.SortStableFunc(sources, func(a, b int) int { return cmp.Compare(k.share(b), k.share(a)) })
	for i, node := range sources {
		together := sources[i:min(i+maxSources, len(sources))]
		for _, level := range a.worthwhile(node) {
			moves := k.descend(a, together, level)
			if moves == nil && len(together) > 1 && k.share(together[1]) >= level {
				moves = k.descend(a, together[:1], level)
			}
			if moves != nil {
				return moves
			}
		}
	}
	return nil
}

// descend returns moves that bring the sources to the given level, or lower if that is worth its cost. Going all the way at once
// is cheaper than several plans that undo each other's moves.
func (k *packing) descend(a aim, sources []int, level int64) (best []move) {
	var bestRelief int64
	for {
		moves := k.reach(a, sources, level)
		if moves == nil {
			return best
		}
		peak := min(k.peakAfter(sources, moves), level)
		if relief := k.above(sources, peak); best == nil || costOf(moves)-costOf(best) <= a.price*(relief-bestRelief) {
			best, bestRelief = moves, relief
		}
		floor := a.floor(sources[0])
		if peak <= floor {
			return best
		}
		level = max(floor, peak-max(leastStep, peak/40))
	}
}

// above returns how much the sources hold above a level.
func (k *packing) above(sources []int, level int64) (units int64) {
	for _, node := range sources {
		units += max(k.used[node]-k.capacity[node]*level/whole, 0)
	}
	return units
}

// reach returns moves that bring the sources to a level, and raise no other node above it.
func (k *packing) reach(a aim, sources []int, level int64) []move {
	largest := slices.Max(k.capacity)
	fitsNowhere := func(node int) bool { return k.items[node][0].size > largest*level/whole }
	if k.effort >= maxEffort || slices.ContainsFunc(sources, fitsNowhere) {
		return nil
	}
	k.effort += len(k.used)
	limits := make([]int64, len(k.used))
	var free int64
	for node, used := range k.used {
		limit := k.capacity[node] * min(level, a.ceiling) / whole
		if k.share(node) >= level && slices.Contains(sources, node) {
			limits[node] = k.capacity[node] * level / whole
		} else {
			limits[node] = max(limit, used)
		}
		free += limits[node] - used
	}
	if free < 0 {
		return nil
	}
	a.prepare(sources, level)
	return k.search(sources, limits)
}

// peakAfter returns the highest share of the sources and of the nodes that the moves fill further.
func (k *packing) peakAfter(sources []int, moves []move) (peak int64) {
	before := slices.Clone(k.used)
	k.shift(moves, 1)
	defer k.shift(moves, -1)
	for node, used := range k.used {
		if used > before[node] || slices.Contains(sources, node) {
			peak = max(peak, k.share(node))
		}
	}
	return peak
}

func costOf(moves []move) (cost int64) {
	for _, m := range moves {
		cost += m.cost
	}
	return cost
}
