package status

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/ring"
)

// The states of a [Rule].
const (
	// RuleActive means that the rule's keys are in one partition.
	RuleActive = "active"
	// RuleMoving means that its keys are moving there.
	RuleMoving = "moving"
	// RuleWaiting means that its keys are still hashed, or have yet to join its group.
	RuleWaiting = "waiting"
	// RuleLeaving means that the rule has been removed, by hand or automatically, and its keys are not yet hashed again.
	RuleLeaving = "leaving"
)

// PrefixRules describes the rules of a cluster. Prefixes are users' data, so it must not reach a port without a login.
type PrefixRules struct {
	// Automatic reports that the cluster chooses rules by itself.
	Automatic bool   `json:"automatic"`
	Rules     []Rule `json:"rules"`
	// Forbidden lists the prefixes for which an operator has forbidden automatic rules.
	Forbidden []Ban `json:"forbidden,omitempty"`
	// Spanning lists the busy prefixes whose calls need the coordinator.
	Spanning []Prefix `json:"spanning,omitempty"`
	// Suggested lists the rules that the cluster would choose, unless it is Automatic.
	Suggested []Prefix `json:"suggested,omitempty"`
	Notes     []string `json:"notes,omitempty"`
}

// A Prefix is the beginning of some keys, with the recent rate of the calls that use several of them.
type Prefix struct {
	Text string `json:"prefix"`
	// Hex holds the bytes of a prefix that is not valid UTF-8, which JSON cannot represent.
	Hex            string `json:"prefixHex,omitempty"`
	CallsPerSecond uint64 `json:"callsPerSecond"`
}

func newPrefix(text string, callsPerMinute uint64) Prefix {
	p := Prefix{Text: text, CallsPerSecond: (callsPerMinute + 30) / 60}
	if !utf8.ValidString(text) {
		p.Hex = hex.EncodeToString([]byte(text))
	}
	return p
}

// A Ban describes a [ring.Ban].
type Ban struct {
	Prefix
	Nested bool `json:"nested"`
}

// A Rule describes one prefix rule.
type Rule struct {
	Prefix
	Automatic bool   `json:"automatic"`
	State     string `json:"state"`
	// Group numbers the rules that must share a partition. It is zero for other rules.
	Group int `json:"group,omitempty"`
	// Partition is nil while the keys are hashed.
	Partition *int `json:"partition,omitempty"`
	// Size is nil if some partition has not measured the rule.
	Size *RuleSize `json:"size,omitempty"`
	// Shortage describes the node that the rule's keys overfill, if there is one.
	Shortage string `json:"shortage,omitempty"`
}

// A RuleSize estimates the keys of a rule, and the memory of one copy.
type RuleSize struct {
	Keys  uint64 `json:"keys"`
	Bytes uint64 `json:"bytes"`
}

// PrefixRules describes the rules of the view's map and layout.
func (v View) PrefixRules() PrefixRules {
	list := PrefixRules{Automatic: v.AutoRules, Rules: []Rule{}}
	if v.Level < directory.RulesLevel {
		return list
	}
	s := v.ruleStatistics()
	_, shortages := s.Place(v.Rules)
	for rule := range v.Rules.All() {
		list.Rules = append(list.Rules, v.describeRule(s, rule, shortages))
	}
	for rule := range v.Layout.Rules.All() {
		if _, wanted := v.Rules.Find(rule.Prefix); !wanted {
			leaving := v.describeRule(s, rule, nil)
			leaving.State = RuleLeaving
			list.Rules = append(list.Rules, leaving)
		}
	}
	for _, ban := range v.Bans {
		list.Forbidden = append(list.Forbidden, Ban{newPrefix(ban.Prefix, s.Calls(ban.Prefix)), ban.Nested})
	}
	for _, rate := range s.Spanning {
		if rate.Last >= rules.MinCalls && v.Span() > 1 {
			list.Spanning = append(list.Spanning, newPrefix(rate.Prefix, rate.Last))
		}
	}
	if !v.AutoRules {
		for _, prefix := range s.Suggestions() {
			list.Suggested = append(list.Suggested, newPrefix(prefix, s.Calls(prefix)))
		}
	}
	list.Notes = list.notes(s.HashingClients)
	return list
}

func (v View) describeRule(s rules.Inputs, rule ring.Rule, shortages []rules.Shortage) Rule {
	r := Rule{Prefix: newPrefix(rule.Prefix, s.Calls(rule.Prefix)), Automatic: rule.Automatic, State: RuleWaiting}
	if size, measured := s.Sizes[rule.Prefix]; measured {
		r.Size = &RuleSize{size.Keys, size.Bytes}
	}
	if placed, inForce := v.Layout.Rules.Find(rule.Prefix); inForce || v.Span() == 1 {
		r.State, r.Partition = RuleActive, new(v.Partition(placed.Slot))
	}
	if next, isPlanned := v.Resize.Rules.Find(rule.Prefix); isPlanned && v.Resizing() {
		if p := ring.Partition(next.Slot, v.Resize.Partitions); r.Partition == nil || *r.Partition != p {
			r.State, r.Partition = RuleMoving, &p
		}
	} else if r.State == RuleActive && v.ChangingRules() {
		r.State = RuleLeaving
	}
	r.Group = v.RuleGroup(rule.Prefix)
	keys := fmt.Sprintf("%q", rule.Prefix)
	if r.Group != 0 {
		members := v.RuleGroups.Without(func(other ring.Rule) bool { return v.RuleGroup(other.Prefix) != r.Group })
		keys = members.String()
		if r.State == RuleActive && !s.IsTogether(slices.Collect(members.All())) {
			r.State = RuleWaiting
		}
	}
	for _, short := range shortages {
		if short.Prefix == rule.Prefix {
			r.Shortage = fmt.Sprintf("with the keys of %s in one partition, node %d needs %.1f of the %.1f MiB that it can hold",
				keys, short.Node, float64(short.Bytes)/(1<<20), float64(s.Capacity[short.Node])/(1<<20))
		}
	}
	return r
}

func (p PrefixRules) notes(hashingClients []ring.NodeID) (notes []string) {
	for _, r := range p.Rules {
		note := r.Shortage + ": give the nodes more capacity, delete keys, or run 'understudy rules remove'"
		if r.Shortage != "" && !r.Automatic && !slices.Contains(notes, note) { // the rules of a group have the same shortage
			notes = append(notes, note)
		}
	}
	if len(hashingClients) > 0 && len(p.Rules) > 0 {
		notes = append(notes, "Go clients of an earlier release, which know no prefix rules, are connected to "+
			directory.NodeNames(hashingClients)+". Automatic rules are removed and new rules wait: upgrade or stop those programs")
	}
	if len(p.Spanning) > 0 {
		notes = append(notes, "calls on these prefixes span partitions, and so load the coordinator: "+describePrefixes(p.Spanning))
	}
	if len(p.Suggested) > 0 {
		notes = append(notes, "the keys of these prefixes are used together, which is fast only within one partition: "+
			describePrefixes(p.Suggested)+". Run 'understudy rules auto on' to keep them together")
	}
	return notes
}

func describePrefixes(list []Prefix) string {
	const shown = 5
	var parts []string
	for _, p := range list[:min(len(list), shown)] {
		parts = append(parts, fmt.Sprintf("%q (%d calls/s)", p.Text, p.CallsPerSecond))
	}
	if len(list) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(list)-shown))
	}
	return strings.Join(parts, ", ")
}
