package rules

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// partedPercent is the most load that a parted rule's new leader may have afterwards, relative to the old leader's load before.
const partedPercent = 85

// load returns the calls and plain commands per minute on a prefix.
func (s Inputs) load(prefix string) uint64 { return s.Calls(prefix) + s.Sizes[prefix].Plain }

// isBusy reports whether two rules like this one would make their leader busy.
func (s Inputs) isBusy(prefix string) bool { return 2*s.load(prefix) >= 60*s.BusyCalls }

// Part returns the rules in force, after it has moved busy rules that share a partition to quiet leaders. Moving leaders cannot
// separate such rules. The smallest rules move first, and groups never move. The inputs are the last that r has observed.
func (r *Review) Part(s Inputs) (placed ring.Rules, moved []string) {
	if s.Map.Balance.Mode != ring.BalanceOn || s.Scanned || len(s.Map.Moves) > 0 {
		return s.Map.Layout.Rules, nil
	}
	p := parting{plan: s.newPlan(s.Map.Layout.Rules), busy: map[int]int{}, led: map[ring.NodeID]uint64{}}
	var movable []ring.Rule
	loads := map[int]uint64{}
	for _, rule := range p.rules {
		loads[p.partitionOf(rule)] += s.load(rule.Prefix)
		c := r.records[rule.Prefix]
		if c.busy.time < busyTime {
			continue
		}
		p.busy[p.partitionOf(rule)]++
		if s.Map.RuleGroup(rule.Prefix) == 0 && !c.costly.holds && r.now >= c.cooldownUntil {
			movable = append(movable, rule)
		}
	}
	for i, partition := range s.Partitions {
		p.led[partition.Leader] += max(partition.Calls, loads[i])
	}
	slices.SortStableFunc(movable, s.compareSizes)
	for _, rule := range movable {
		if p.busy[p.partitionOf(rule)] > 1 && p.moveAway(rule) {
			moved = append(moved, rule.Prefix)
		}
	}
	return p.result(), moved
}

// A parting is a plan with the load of the present leaders.
type parting struct {
	*plan
	busy map[int]int            // the number of busy rules in each partition
	led  map[ring.NodeID]uint64 // the calls per minute of each leader
}

// moveAway moves a rule to the quietest leader that has a suitable partition. It reports false if that would gain too little.
func (p parting) moveAway(rule ring.Rule) bool {
	from, load := p.partitionOf(rule), p.load(rule.Prefix)
	leaderLoad := func(partition int) uint64 { return p.led[p.Partitions[partition].Leader] }
	p.remove(rule)
	order := p.byLoad()
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(leaderLoad(a), leaderLoad(b)) })
	for _, to := range order {
		gains := 100*(leaderLoad(to)+load) <= partedPercent*leaderLoad(from)
		if !gains || p.busy[to] > 0 || !p.isWhole(to) {
			continue
		}
		if _, isShort := p.shortage([]ring.Rule{rule}, to, ledger.ForNewRule); isShort {
			continue
		}
		p.add(rule, to)
		p.busy[from]--
		p.busy[to]++
		p.led[p.Partitions[from].Leader] -= load
		p.led[p.Partitions[to].Leader] += load
		return true
	}
	p.add(rule, from)
	return false
}

// isWhole reports whether no node of a partition is failing, so that keys which move there lose no copy.
func (s Inputs) isWhole(partition int) bool {
	return !slices.ContainsFunc(s.Map.Holders(partition), func(id ring.NodeID) bool {
		member, _ := s.Map.Member(id)
		return member.Failing()
	})
}

// isRelocating reports whether the running change takes a rule from one partition to another.
func (s Inputs) isRelocating(prefix string) bool {
	old, inForce := s.Map.Layout.Rules.Find(prefix)
	next, stays := s.Map.Resize.Rules.Find(prefix)
	return s.Map.ChangingRules() && inForce && stays && old.Slot != next.Slot
}
