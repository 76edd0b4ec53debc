package rules

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// A Shortage is a rule whose keys would overfill a node.
type Shortage struct {
	Prefix string
	Node   ring.NodeID
	// Bytes is what the node would hold with the rule.
	Bytes uint64
}

// Place returns the rules for a layout, each with its slot, and the wanted rules that do not fit. It leaves those out,
// except for an operator's rules whose keys are together already. A rule keeps its slot while the partition count stays,
// unless it has to join its group.
//
// Sizes are projected onto the target placement, so a rule that would block healing or growth overfills a node there.
func (s Inputs) Place(wanted ring.Rules) (ring.Rules, []Shortage) {
	if len(s.Owners) == 1 {
		return ring.Rules{}, nil
	}
	p := s.newPlan(wanted)
	wasFull := p.hasFullNode()
	p.shed()
	// Beside a failed node, balancing may be unable to relieve a smaller node that the hashed keys fill.
	if !wasFull && p.hasFullNode() && slices.ContainsFunc(s.Map.Members, ring.Member.Failing) {
		p = s.newPlan(wanted)
	}
	units := slices.DeleteFunc(s.units(wanted), s.isPlaced)
	slices.SortStableFunc(units, func(a, b []ring.Rule) int { return cmp.Compare(s.callsOf(b), s.callsOf(a)) })
	for _, unit := range units {
		p.addAnywhere(unit)
	}
	return p.result(), p.shortages
}

// Project returns the bytes of each partition under the rules of another layout with the same partition count.
func (s Inputs) Project(placed ring.Rules) []uint64 {
	sizes, hashed := make([]uint64, len(s.Partitions)), s.Bytes
	for p, partition := range s.Partitions {
		sizes[p] = partition.Unruled
	}
	for rule := range placed.All() {
		sizes[s.partitionOf(rule)] += s.Sizes[rule.Prefix].Bytes
	}
	for _, size := range sizes {
		hashed -= min(hashed, size)
	}
	for p := range sizes {
		sizes[p] += hashed / uint64(len(sizes))
	}
	return sizes
}

// units divides rules into the sets that share a partition: the groups, and each other rule by itself.
func (s Inputs) units(rules ring.Rules) (units [][]ring.Rule) {
	positions := map[int]int{}
	for rule := range rules.All() {
		group := s.Map.RuleGroup(rule.Prefix)
		if i, found := positions[group]; found && group != 0 {
			units[i] = append(units[i], rule)
			continue
		}
		positions[group] = len(units)
		units = append(units, []ring.Rule{rule})
	}
	return units
}

func (s Inputs) callsOf(unit []ring.Rule) (calls uint64) {
	for _, rule := range unit {
		calls += s.Calls(rule.Prefix)
	}
	return calls
}

// placed returns the partition of a rule that has a slot for the partition count of s.
func (s Inputs) placed(rule ring.Rule) (partition int, found bool) {
	var rules ring.Rules
	switch m := s.Map; {
	case s.LacksCapacity && s.isRelocating(rule.Prefix) && m.RuleGroup(rule.Prefix) == 0: // a parted rule returns
		rules = m.Layout.Rules
	case m.Resizing() && m.Resize.Epoch != 0:
		rules = m.Resize.Rules
	case len(s.Owners) == m.Partitions():
		rules = m.Layout.Rules
	}
	rule, found = rules.Find(rule.Prefix)
	return s.partitionOf(rule), found
}

// isPlaced reports whether all rules of a unit have one slot for the partition count of s.
func (s Inputs) isPlaced(unit []ring.Rule) bool {
	first, _ := s.placed(unit[0])
	return !slices.ContainsFunc(unit, func(rule ring.Rule) bool {
		partition, found := s.placed(rule)
		return !found || partition != first
	})
}

// IsTogether reports whether the keys of a unit are in one partition now.
func (s Inputs) IsTogether(unit []ring.Rule) bool {
	first, _ := s.Map.Layout.Rules.Find(unit[0].Prefix)
	return s.Map.Partitions() == 1 || !slices.ContainsFunc(unit, func(rule ring.Rule) bool {
		placed, inForce := s.Map.Layout.Rules.Find(rule.Prefix)
		return !inForce || placed.Slot != first.Slot
	})
}

func (s Inputs) partitionOf(placed ring.Rule) int { return ring.Partition(placed.Slot, len(s.Owners)) }

func (s Inputs) compareSizes(a, b ring.Rule) int {
	return cmp.Compare(s.Sizes[a.Prefix].Bytes, s.Sizes[b.Prefix].Bytes)
}

// crowds reports whether a rule takes one of its nodes beyond [ledger.ForCostlyRule], which hastens the end of such a rule.
func (s Inputs) crowds(rule ring.Rule) bool {
	p := s.newPlan(s.Map.Rules)
	partition, isPlaced := s.placed(rule)
	return isPlaced && slices.ContainsFunc(s.Owners[partition], func(id ring.NodeID) bool {
		return ledger.ForCostlyRule.IsExceeded(s.Capacity[id], p.bytes[id], p.gain(rule, partition, id))
	})
}

// A plan is a placement of rules that is being built.
type plan struct {
	Inputs
	rules     []ring.Rule
	shortages []Shortage
	replicas  map[ring.NodeID]int64 // the number of partitions on each node
	bytes     map[ring.NodeID]int64
	calls     map[string]uint64 // by prefix
}

// newPlan returns a plan with those of the rules that have a slot. It begins with the measured sizes of the partitions, and
// with the keys of all rules hashed. A change of the partition count hashes the other keys again too.
func (s Inputs) newPlan(rules ring.Rules) *plan {
	p := &plan{Inputs: s, replicas: map[ring.NodeID]int64{}, bytes: map[ring.NodeID]int64{}, calls: map[string]uint64{}}
	staying, hashed := make([]int64, len(s.Owners)), int64(s.Bytes)
	for i, partition := range s.Partitions {
		cache := min(partition.Unruled, partition.Evictable) // it fills its nodes on purpose
		hashed -= int64(cache)
		if !s.Map.Resizing() || s.Map.ChangingRules() {
			staying[i] = int64(partition.Unruled - cache)
			hashed -= staying[i]
		}
	}
	for i, owners := range s.Owners {
		for _, id := range owners {
			p.replicas[id]++
			p.bytes[id] += staying[i] + hashed/int64(len(s.Owners))
		}
	}
	for rule := range rules.All() {
		if partition, isPlaced := s.placed(rule); isPlaced {
			p.add(rule, partition)
		}
	}
	return p
}

// result returns the rules in the form of a layout.
func (p *plan) result() ring.Rules {
	for i := range p.rules {
		p.rules[i].Automatic = false
	}
	placed, _ := ring.NewRules(p.rules...) // a subset of valid prefixes
	return placed
}

// gain returns how much more a node holds if a rule's keys are in one partition instead of hashed. It may be negative.
func (p *plan) gain(rule ring.Rule, partition int, id ring.NodeID) int64 {
	size := int64(p.Sizes[rule.Prefix].Bytes)
	hashed := size * p.replicas[id] / int64(len(p.Owners))
	if slices.Contains(p.Owners[partition], id) {
		return size - hashed
	}
	return -hashed
}

func (p *plan) add(rule ring.Rule, partition int) {
	rule.Slot, _ = ring.SlotsOf(partition, len(p.Owners))
	p.rules = append(p.rules, rule)
	p.calls[rule.Prefix] = max(p.Calls(rule.Prefix), MinCalls) // idle rules are spread too
	for _, member := range p.Map.Members {
		p.bytes[member.ID] += p.gain(rule, partition, member.ID)
	}
}

// remove hashes the keys of a rule again, if the plan has the rule.
func (p *plan) remove(rule ring.Rule) {
	i := slices.IndexFunc(p.rules, func(other ring.Rule) bool { return other.Prefix == rule.Prefix })
	if i < 0 {
		return
	}
	for _, member := range p.Map.Members {
		p.bytes[member.ID] -= p.gain(rule, p.partitionOf(p.rules[i]), member.ID)
	}
	p.rules = slices.Delete(p.rules, i, i+1)
}

func (p *plan) hasFullNode() bool {
	isFull := func(m ring.Member) bool { return ledger.ForAnyKeys.IsExceeded(p.Capacity[m.ID], p.bytes[m.ID], 0) }
	return slices.ContainsFunc(p.Map.Members, isFull)
}

// shed records the rules that overfill a node, and removes the automatic rules among them. It begins with the largest.
func (p *plan) shed() {
	largestFirst := func(a, b ring.Rule) int { return p.compareSizes(b, a) }
	for _, rule := range slices.SortedStableFunc(slices.Values(p.rules), largestFirst) {
		partition := p.partitionOf(rule)
		i := slices.IndexFunc(p.Owners[partition], func(id ring.NodeID) bool {
			return slices.ContainsFunc(ledger.ForKeptRule, func(l ledger.RuleLimit) bool {
				return l.IsExceeded(p.Capacity[id], p.bytes[id], p.gain(rule, partition, id))
			})
		})
		if i >= 0 {
			id := p.Owners[partition][i]
			p.shortages = append(p.shortages, Shortage{rule.Prefix, id, uint64(p.bytes[id])})
		}
		if i >= 0 && rule.Automatic {
			p.remove(rule)
		}
	}
}

// addAnywhere adds a unit to the least busy partition that has capacity for it. A group prefers the partition of its largest rule.
func (p *plan) addAnywhere(unit []ring.Rule) {
	l, isAutomatic := ledger.ForRequestedRule, unit[0].Automatic
	if isAutomatic && !p.IsTogether(unit) {
		l = ledger.ForNewRule
	}
	order := p.byLoad()
	for _, rule := range slices.SortedStableFunc(slices.Values(unit), p.compareSizes) {
		if partition, isPlaced := p.placed(rule); isPlaced {
			p.remove(rule)
			order = slices.Insert(order, 0, partition)
		}
	}
	for _, partition := range order {
		if _, isShort := p.shortage(unit, partition, l); !isShort {
			for _, rule := range unit {
				p.add(rule, partition)
			}
			return
		}
	}
	short, _ := p.shortage(unit, order[0], l)
	for _, rule := range unit {
		short.Prefix = rule.Prefix
		p.shortages = append(p.shortages, short)
		switch partition, isPlaced := p.placed(rule); {
		case isAutomatic:
		case isPlaced:
			p.add(rule, partition)
		case p.IsTogether(unit):
			p.add(rule, order[0])
		case p.IsTogether([]ring.Rule{rule}):
			p.add(rule, p.byLoad()[0])
		}
	}
}

// shortage returns a node that a new unit would overfill, if there is one. The result has no prefix.
func (p *plan) shortage(unit []ring.Rule, partition int, l ledger.RuleLimit) (Shortage, bool) {
	for _, id := range p.Owners[partition] {
		var gain int64
		for _, rule := range unit {
			gain += p.gain(rule, partition, id)
		}
		if l.IsExceeded(p.Capacity[id], p.bytes[id]+gain, gain) {
			return Shortage{Node: id, Bytes: uint64(p.bytes[id] + gain)}, true
		}
	}
	return Shortage{}, false
}

// byLoad returns the partitions in the order in which they should get a rule. Partitions without rules come first, because no
// move of a replica or a leader can separate two rules. The next criterion is the least busy nodes, of which a leader counts
// twice. Among equals it prefers a partition that the Sentinel master leads, which saves that node's clients a hop. Then comes
// partition 0, where a growing cluster has the keys.
func (p *plan) byLoad() []int {
	calls, nodeWork := make([]uint64, len(p.Owners)), map[ring.NodeID]uint64{}
	for _, rule := range p.rules {
		calls[p.partitionOf(rule)] += p.calls[rule.Prefix]
	}
	for partition, owners := range p.Owners {
		nodeWork[owners[0]] += calls[partition]
		for _, id := range owners {
			nodeWork[id] += calls[partition]
		}
	}
	order, work, hops := make([]int, len(p.Owners)), make([]uint64, len(p.Owners)), make([]int, len(p.Owners))
	for partition, owners := range p.Owners {
		order[partition], work[partition] = partition, nodeWork[owners[0]]
		for _, id := range owners {
			work[partition] += nodeWork[id]
		}
		if owners[0] != p.Map.SentinelMaster {
			hops[partition] = 1
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		byUse := cmp.Compare(min(calls[a], 1), min(calls[b], 1))
		return cmp.Or(byUse, cmp.Compare(work[a], work[b]), cmp.Compare(calls[a], calls[b]), cmp.Compare(hops[a], hops[b]))
	})
	return order
}
