package balance

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// These constants bound the search.
const (
	maxChanges = 32        // moves in one solution
	beamWidth  = 24        // partial solutions that are extended at each step
	maxItems   = 16        // items of a node that are tried at each step
	patience   = 4         // steps without progress after which the search ends
	maxEffort  = 1_000_000 // moves that one plan tries
	// excessPenalty is the estimated cost of removing one more unit from a node.
	excessPenalty = 3
)

// An item is a replica, or the leadership of a partition. Nodes are indexes into [Cluster.Nodes].
type item struct {
	partition int
	node      int
	size      int64
}

// A move takes an item to another node.
type move struct {
	item
	to   int
	cost int64
}

// A packing is a set of nodes with items. Replicas and leaders are both balanced as a packing.
type packing struct {
	capacity, used []int64
	// items holds the movable items of each node, the largest first.
	items [][]item
	// options appends the moves that are possible for an item after the earlier moves.
	options func(list []move, it item, earlier []move) []move
	// isFeasible reports whether a solution can be carried out.
	isFeasible func([]move) bool
	// leastPrice is the least that moving one unit costs.
	leastPrice int64
	// effort counts the moves that have been tried.
	effort int
}

func (k *packing) share(node int) int64 { return k.used[node] * whole / k.capacity[node] }

func (k *packing) sortItems() {
	for _, items := range k.items {
		slices.SortStableFunc(items, func(a, b item) int { return cmp.Compare(b.size, a.size) })
	}
}

// shift applies moves if the sign is 1, and undoes them if it is -1.
func (k *packing) shift(moves []move, sign int64) {
	for _, m := range moves {
		k.used[m.node] -= sign * m.size
		k.used[m.to] += sign * m.size
	}
}

// An attempt is a partial solution: the earlier moves, followed by the last.
type attempt struct {
	earlier      []move
	last         move
	cost, excess int64
}

func (a attempt) moves() []move {
	if a.last.size == 0 {
		return nil
	}
	return append(slices.Clip(a.earlier), a.last)
}

// search returns the cheapest moves it can find that bring all nodes within their limits, or nil. Only the
// sources may exceed their limits at first. A move may take its destination over the limit, so that later moves free capacity there.
//
// This is a beam search. Each step extends the most promising attempts by one move off the node with the largest excess.
func (k *packing) search(sources []int, limits []int64) []move {
	s := searcher{packing: k, sources: sources, limits: limits, best: attempt{cost: math.MaxInt64}}
	var start attempt
	for _, node := range sources {
		start.excess += s.excess(node, 0)
	}
	s.beam = []attempt{start}
	leastExcess, progressAt := start.excess, 0
	for step := 0; step < min(maxChanges, progressAt+patience) && k.effort < maxEffort; step++ {
		beam := s.beam
		s.beam = make([]attempt, 0, beamWidth+1)
		for _, a := range beam {
			s.extend(a)
		}
		for _, a := range s.beam {
			if a.excess < leastExcess {
				leastExcess, progressAt = a.excess, step+1
			}
		}
	}
	return s.best.moves()
}

// A searcher holds the state of one search.
type searcher struct {
	*packing
	sources []int
	limits  []int64
	beam    []attempt // the most promising first
	best    attempt   // the cheapest solution so far

	// These buffers belong to extend.
	unmoved  []item
	possible []move
}

// excess returns by how much a node would exceed its limit with more units.
func (s *searcher) excess(node int, more int64) int64 {
	return max(s.used[node]+more-s.limits[node], 0)
}

// consider keeps an attempt if it is the best solution, or among the most promising partial solutions.
func (s *searcher) consider(a attempt) {
	s.effort++
	switch {
	case a.cost+a.excess*s.leastPrice >= s.best.cost:
	case a.excess == 0:
		if s.isFeasible(a.moves()) {
			s.best = a
		}
	case len(s.beam) == beamWidth && a.estimate() >= s.beam[beamWidth-1].estimate():
	default:
		i := sort.Search(len(s.beam), func(i int) bool { return s.beam[i].estimate() > a.estimate() })
		if i == 0 || !a.resembles(s.beam[i-1]) {
			s.beam = slices.Insert(s.beam, i, a)
			s.beam = s.beam[:min(len(s.beam), beamWidth)]
		}
	}
}

// estimate returns the probable cost of a solution that begins with a.
func (a attempt) estimate() int64 { return a.cost + excessPenalty*a.excess }

// resembles reports whether two attempts are probably the same moves in another order.
func (a attempt) resembles(other attempt) bool {
	return a.cost == other.cost && a.excess == other.excess && slices.Contains(other.earlier, a.last)
}

// extend considers the attempts that add one move to a. No item moves twice.
func (s *searcher) extend(a attempt) {
	earlier := a.moves()
	s.shift(earlier, 1)
	defer s.shift(earlier, -1)
	node := slices.MaxFunc(s.sources, func(a, b int) int { return cmp.Compare(s.excess(a, 0), s.excess(b, 0)) })
	for _, m := range earlier {
		if s.excess(m.to, 0) > s.excess(node, 0) {
			node = m.to
		}
	}
	excess := s.excess(node, 0)
	s.unmoved = append(s.unmoved[:0], s.items[node]...)
	items := slices.DeleteFunc(s.unmoved, func(it item) bool {
		isTooSmall := 2*maxChanges*it.size < excess
		return isTooSmall || slices.ContainsFunc(earlier, func(m move) bool { return m.item == it })
	})
	for i := 0; i < len(items); i += 1 + (len(items)-1)/maxItems {
		s.possible = s.options(s.possible[:0], items[i], earlier)
		for _, m := range s.possible {
			change := s.excess(node, -m.size) - excess + s.excess(m.to, m.size) - s.excess(m.to, 0)
			s.consider(attempt{earlier, m, a.cost + m.cost, a.excess + change})
		}
	}
}
