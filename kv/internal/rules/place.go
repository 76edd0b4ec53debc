package rules

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// A Shortage is a rule whose keys would overfill a node.
type Shortage struct {
	Prefix string
	Node   ring.NodeID
	// Bytes is what the node would hold with the rule.
	Bytes uint64
}

// A limit says when a rule overfills a node. Both fields are percentages of the node's capacity.
type limit struct {
	filled int64 // the node holds more than this
	excess int64 // and it would hold at least this much less if the rule's keys were hashed
}

// The gap between the limits for adding and for dropping an automatic rule prevents oscillation.
var (
	addLimit      = limit{filled: 75, excess: 1}
	operatorLimit = limit{filled: 90, excess: 1}
	dropLimits    = []limit{{filled: 90, excess: 5}, {filled: 100, excess: 2}}
)

// Place returns the rules for a layout, each with its slot, and the wanted rules that do not fit. It leaves those out,
// except for an operator's rules whose keys are together already. A rule keeps its slot while the partition count stays.
//
// Sizes are projected onto the target placement, so a rule that would block healing or growth overfills a node there.
func (s Survey) Place(wanted ring.Rules) (ring.Rules, []Shortage) {
	if len(s.Owners) == 1 {
		return ring.Rules{}, nil
	}
	p := s.newPlan()
	var added []ring.Rule
	for rule := range wanted.All() {
		if old, placed := s.placed().Find(rule.Prefix); placed {
			p.add(rule, ring.Partition(old.Slot, len(s.Owners)))
		} else {
			added = append(added, rule)
		}
	}
	p.shed()
	slices.SortStableFunc(added, func(a, b ring.Rule) int { return cmp.Compare(s.Calls(b.Prefix), s.Calls(a.Prefix)) })
	for _, rule := range added {
		p.addAnywhere(rule)
	}
	for i := range p.rules {
		p.rules[i].Automatic = false
	}
	placed, _ := ring.NewRules(p.rules...) // a subset of valid prefixes
	return placed, p.shortages
}

// placed returns the rules that have slots for the surveyed partition count.
func (s Survey) placed() ring.Rules {
	switch m := s.Map; {
	case m.Resizing() && m.Resize.Epoch != 0:
		return m.Resize.Rules
	case len(s.Owners) == m.Partitions():
		return m.Layout.Rules
	}
	return ring.Rules{}
}

// A plan is a placement of rules that is being built.
type plan struct {
	Survey
	rules     []ring.Rule
	shortages []Shortage
	replicas  map[ring.NodeID]int64 // the number of partitions on each node
	bytes     map[ring.NodeID]int64
	work      map[ring.NodeID]uint64 // the calls of the rules on each node, in which a leader counts twice
	calls     []uint64               // the calls of the rules in each partition
}

func (s Survey) newPlan() *plan {
	p := &plan{
		Survey: s, calls: make([]uint64, len(s.Owners)),
		replicas: map[ring.NodeID]int64{}, bytes: map[ring.NodeID]int64{}, work: map[ring.NodeID]uint64{},
	}
	for _, owners := range s.Owners {
		for _, id := range owners {
			p.replicas[id]++
			p.bytes[id] += int64(s.Bytes) / int64(len(s.Owners))
		}
	}
	return p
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
	for _, member := range p.Map.Members {
		p.bytes[member.ID] += p.gain(rule, partition, member.ID)
	}
	calls := max(p.Calls(rule.Prefix), MinCalls) // idle rules are spread too
	p.calls[partition] += calls
	p.work[p.Owners[partition][0]] += calls
	for _, id := range p.Owners[partition] {
		p.work[id] += calls
	}
}

// exceeds reports whether a node with so many bytes, of which a rule causes the given gain, is beyond a limit.
func (p *plan) exceeds(l limit, id ring.NodeID, bytes, gain int64) bool {
	capacity := int64(p.Capacity[id])
	return capacity > 0 && 100*bytes > l.filled*capacity && 100*gain >= l.excess*capacity
}

// shed records the rules that overfill a node, and removes the automatic rules among them. It begins with the largest.
func (p *plan) shed() {
	slices.SortStableFunc(p.rules, func(a, b ring.Rule) int { return cmp.Compare(p.Sizes[b.Prefix].Bytes, p.Sizes[a.Prefix].Bytes) })
	var kept []ring.Rule
	for _, rule := range p.rules {
		partition := ring.Partition(rule.Slot, len(p.Owners))
		i := slices.IndexFunc(p.Owners[partition], func(id ring.NodeID) bool {
			return slices.ContainsFunc(dropLimits, func(l limit) bool { return p.exceeds(l, id, p.bytes[id], p.gain(rule, partition, id)) })
		})
		if i >= 0 {
			id := p.Owners[partition][i]
			p.shortages = append(p.shortages, Shortage{rule.Prefix, id, uint64(p.bytes[id])})
		}
		if i < 0 || !rule.Automatic {
			kept = append(kept, rule)
			continue
		}
		for _, member := range p.Map.Members {
			p.bytes[member.ID] -= p.gain(rule, partition, member.ID)
		}
	}
	p.rules = kept
}

// addAnywhere adds a rule to the least busy partition that has room for it.
func (p *plan) addAnywhere(rule ring.Rule) {
	_, isTogether := p.Map.Layout.Rules.Find(rule.Prefix)
	isTogether = isTogether || p.Map.Partitions() == 1
	l := operatorLimit
	if rule.Automatic && !isTogether {
		l = addLimit
	}
	order := p.byLoad()
	for _, partition := range order {
		if _, isShort := p.shortage(rule, partition, l); !isShort {
			p.add(rule, partition)
			return
		}
	}
	short, _ := p.shortage(rule, order[0], l)
	p.shortages = append(p.shortages, short)
	if isTogether && !rule.Automatic {
		p.add(rule, order[0])
	}
}

// shortage returns a node that a new rule would overfill, if there is one.
func (p *plan) shortage(rule ring.Rule, partition int, l limit) (Shortage, bool) {
	for _, id := range p.Owners[partition] {
		if gain := p.gain(rule, partition, id); p.exceeds(l, id, p.bytes[id]+gain, gain) {
			return Shortage{rule.Prefix, id, uint64(p.bytes[id] + gain)}, true
		}
	}
	return Shortage{}, false
}

// byLoad returns the partitions, with the least busy nodes first. Among equals it prefers a partition that the Sentinel
// master leads, which saves that node's clients a hop. Then comes partition 0, where a growing cluster has the keys.
func (p *plan) byLoad() []int {
	order, work, hops := make([]int, len(p.Owners)), make([]uint64, len(p.Owners)), make([]int, len(p.Owners))
	for partition, owners := range p.Owners {
		order[partition], work[partition] = partition, p.work[owners[0]]
		for _, id := range owners {
			work[partition] += p.work[id]
		}
		if owners[0] != p.Map.SentinelMaster {
			hops[partition] = 1
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(work[a], work[b]), cmp.Compare(p.calls[a], p.calls[b]), cmp.Compare(hops[a], hops[b]))
	})
	return order
}
