package rules

import (
	"cmp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// MinCalls is the number of calls per minute that a prefix needs in two consecutive windows.
	MinCalls = 120
	// A prefix that contains longer busy prefixes needs 1/widePart of all their calls for itself. A call across
	// partitions costs about that many calls within a partition.
	widePart = 40
	// When no further rule fits, a prefix needs displacingFactor times the calls of the quietest rule, and
	// at least that multiple of MinCalls.
	displacingFactor = 10
	// maxCandidates bounds the work of one choice.
	maxCandidates = 8 * ring.MaxRules
)

// Candidates returns the prefixes that are busy enough for an automatic rule beside the given rules. The busiest prefix comes
// first, so a prefix precedes the longer prefixes that it contains.
func (s Inputs) Candidates(beside ring.Rules) (prefixes []string) {
	rules, calls := slices.Collect(beside.All()), map[string]uint64{}
	for _, rate := range sumByPrefix(append(s.pipelined(), s.Rates...)) {
		if min(rate.Last, rate.Before) < MinCalls || s.isTaken(rules, rate.Prefix) || len(prefixes) == maxCandidates {
			continue
		}
		calls[rate.Prefix] = s.Calls(rate.Prefix)
		if widePart*rate.Last >= calls[rate.Prefix] {
			prefixes = append(prefixes, rate.Prefix)
		}
	}
	slices.SortStableFunc(prefixes, func(a, b string) int { return cmp.Compare(calls[b], calls[a]) })
	return prefixes
}

// A Shortlist limits how many candidates are measured at once. Costly candidates take turns in the places that the others leave.
type Shortlist struct {
	turn       int
	rejectedIn map[string]int // the last turn in which each candidate was too costly
}

// Next returns the candidates to measure next, in their given order.
func (l *Shortlist) Next(s Inputs, candidates []string) []string {
	l.turn++
	rejectedIn := map[string]int{}
	for _, prefix := range candidates {
		if _, measured := s.Sizes[prefix]; !measured {
			rejectedIn[prefix] = l.rejectedIn[prefix]
		} else if !s.isWorthAdding(prefix) {
			rejectedIn[prefix] = l.turn
		}
	}
	l.rejectedIn = rejectedIn
	due := slices.SortedStableFunc(slices.Values(candidates), func(a, b string) int { return cmp.Compare(rejectedIn[a], rejectedIn[b]) })
	due = due[:min(len(due), ring.MaxRules)]
	return slices.DeleteFunc(slices.Clone(candidates), func(prefix string) bool { return !slices.Contains(due, prefix) })
}

// pipelined returns the calls that need the coordinator despite their rules, under the prefix that those rules share. A
// connection that uses several queues sends such calls, because its commands must take effect in order.
func (s Inputs) pipelined() (rates []related.Rate) {
	if !s.Settled {
		return nil
	}
	previous := ""
	for rule := range s.Map.Layout.Rules.All() {
		rate := sumWithin(s.Spanning, rule.Prefix)
		if rate.Last == 0 {
			continue
		}
		if rate.Prefix = related.Common(previous, rule.Prefix); rate.Prefix != "" {
			rates = append(rates, rate)
		}
		previous = rule.Prefix
	}
	return rates
}

// isTaken reports whether a rule covers the prefix already, an operator's rule lies within it, or it is forbidden.
func (s Inputs) isTaken(rules []ring.Rule, prefix string) bool {
	return s.Map.Forbids(prefix) || slices.ContainsFunc(rules, func(rule ring.Rule) bool {
		return strings.HasPrefix(prefix, rule.Prefix) || (!rule.Automatic && rule.Overlaps(prefix))
	})
}

// Choose returns the rules that the map should have. It drops the automatic rules that a review has named, and those that do
// not fit. If all fit, it adds the candidates that have been measured, are worth their cost and fit. So the queues within a
// costly rule get their own rules in the same step. An idle rule stays, because its queue may be busy again.
func (s Inputs) Choose(candidates []string, reviewed []Drop) (chosen ring.Rules, dropped []Drop) {
	chosen = s.Map.Rules.Without(func(rule ring.Rule) bool {
		return slices.ContainsFunc(reviewed, func(drop Drop) bool { return drop.Prefix == rule.Prefix })
	})
	_, shortages := s.Place(chosen)
	chosen = chosen.Without(func(rule ring.Rule) bool {
		_, inForce := s.Map.Layout.Rules.Find(rule.Prefix)
		isStuck := s.LacksCapacity && s.Map.ChangingRules() && !inForce // the estimate was too low
		isShort := slices.ContainsFunc(shortages, func(short Shortage) bool { return short.Prefix == rule.Prefix })
		if rule.Automatic && (isShort || isStuck) {
			dropped = append(dropped, Drop{rule.Prefix, Fills})
			return true
		}
		return false
	})
	if len(dropped) > 0 {
		return chosen, append(dropped, reviewed...)
	}
	for _, prefix := range candidates {
		next, ok := s.with(chosen, prefix)
		if !ok || !s.HasSizes(next) || !s.isWorthAdding(prefix) {
			continue
		}
		if _, after := s.Place(next); len(after) <= len(shortages) {
			chosen = next
		}
	}
	return chosen, reviewed
}

// with adds an automatic rule in place of the automatic rules that it contains. It reports false if that is not possible.
func (s Inputs) with(rules ring.Rules, prefix string) (ring.Rules, bool) {
	list := slices.Collect(rules.All())
	if s.isTaken(list, prefix) {
		return rules, false
	}
	list = slices.DeleteFunc(list, func(rule ring.Rule) bool { return rule.Overlaps(prefix) })
	if len(list) == ring.MaxRules {
		list = s.withoutQuietest(list, s.Calls(prefix)/displacingFactor)
	}
	next, err := ring.NewRules(append(list, ring.Rule{Prefix: prefix, Automatic: true})...)
	return next, err == nil
}

// withoutQuietest removes an unused rule. If there is none, it removes the automatic rule with the fewest calls, provided that
// these calls and MinCalls are within the limit.
func (s Inputs) withoutQuietest(list []ring.Rule, limit uint64) []ring.Rule {
	if i := slices.IndexFunc(list, s.isUnused); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	if limit < MinCalls {
		return list
	}
	var quietest ring.Rule
	for _, rule := range list {
		if calls := s.Calls(rule.Prefix); rule.Automatic && calls <= limit {
			quietest, limit = rule, calls
		}
	}
	return slices.DeleteFunc(list, func(rule ring.Rule) bool { return rule == quietest })
}

// HasNewPrefix reports whether a prefix without a rule has just become busy, and may be a candidate after the next window.
func (s Inputs) HasNewPrefix() bool {
	rules := slices.Collect(s.Map.Rules.All())
	return slices.ContainsFunc(s.Rates, func(rate related.Rate) bool {
		return rate.Last >= MinCalls && rate.Before < MinCalls && !s.isTaken(rules, rate.Prefix)
	})
}

// BusiestCandidates returns as many candidates as are measured at once.
func (s Inputs) BusiestCandidates() []string {
	candidates := s.Candidates(s.Map.Rules)
	return candidates[:min(len(candidates), ring.MaxRules)]
}

// Suggestions returns the busiest candidates that are worth their cost, and that no busier suggestion contains.
func (s Inputs) Suggestions() (prefixes []string) {
	for _, prefix := range s.BusiestCandidates() {
		if s.isWorthAdding(prefix) && !slices.ContainsFunc(prefixes, ring.Rule{Prefix: prefix}.Overlaps) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}
