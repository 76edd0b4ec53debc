package rules

import (
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// costlyTime is how long a rule must cost more than it saves to be dropped, and crowdingTime applies if it also crowds a node.
	costlyTime, crowdingTime = 30 * time.Second, 2 * related.Window
	// A window in which a rule pays cancels forgivingFactor windows in which it did not.
	forgivingFactor = 3
	// unusedTime is how long a rule stays without keys and calls.
	unusedTime = 24 * time.Hour
	// busyTime is how long two rules must be busy to be parted, and cooldown is how long a parted rule then stays in place.
	busyTime, cooldown = 20 * time.Second, 15 * time.Minute
	// maxGap is the most time for which one observation counts.
	maxGap = 3 * related.Window
)

// A Review follows the rules of a map over time, so that only lasting conditions change them. The zero value has seen nothing.
type Review struct {
	now     time.Duration
	records map[string]record // by prefix
}

type record struct {
	families             related.Families // all that the rule's calls have used
	costly, unused, busy streak
	cooldownUntil        time.Duration
}

// A streak is how long a condition has held. It begins with the first observation that shows the condition.
type streak struct {
	holds bool
	time  time.Duration
}

// observe extends the streak if the condition still holds, and otherwise shortens it by the given loss.
func (s *streak) observe(holds bool, elapsed, loss time.Duration) {
	switch {
	case !holds:
		s.time -= min(s.time, loss)
	case s.holds:
		s.time += elapsed
	}
	s.holds = holds
}

// Observe adds inputs that have the sizes of all rules.
func (r *Review) Observe(s Inputs, now time.Duration) {
	elapsed, records := min(now-r.now, maxGap), map[string]record{}
	for rule := range s.Map.Rules.All() {
		c := r.records[rule.Prefix]
		c.families |= s.Families(rule.Prefix)
		c.costly.observe(rule.Automatic && !s.isWorthKeeping(rule.Prefix, c.families), elapsed, forgivingFactor*elapsed)
		c.unused.observe(s.isUnused(rule), elapsed, c.unused.time)
		c.busy.observe(s.isBusy(rule.Prefix), elapsed, c.busy.time)
		if s.isRelocating(rule.Prefix) {
			c.cooldownUntil = now + cooldown
		}
		records[rule.Prefix] = c
	}
	r.now, r.records = now, records
}

// Doubts reports whether the rule cost more than it saved in the last observation.
func (r *Review) Doubts(rule ring.Rule) bool { return r.records[rule.Prefix].costly.holds }

// A Drop is an automatic rule that should leave.
type Drop struct {
	Prefix string
	Reason Reason
}

// A Reason says why a rule is dropped.
type Reason string

// The reasons.
const (
	Fills  Reason = "its keys would fill a node"
	Costly Reason = "it costs more than it saves"
	Unused Reason = "it has had no keys and no calls for a day"
)

// Drops returns the rules that have been costly or unused for long enough. The inputs are the last that r has observed.
func (r *Review) Drops(s Inputs) (drops []Drop) {
	for rule := range s.Map.Rules.All() {
		switch c := r.records[rule.Prefix]; {
		case c.unused.time >= unusedTime:
			drops = append(drops, Drop{rule.Prefix, Unused})
		case !c.costly.holds:
		case c.costly.time >= costlyTime, c.costly.time >= crowdingTime && s.crowds(rule):
			drops = append(drops, Drop{rule.Prefix, Costly})
		}
	}
	return drops
}

// isUnused reports whether a rule is automatic, and has neither keys nor calls.
func (s Inputs) isUnused(rule ring.Rule) bool {
	size, measured := s.Sizes[rule.Prefix]
	return rule.Automatic && measured && size.Keys == 0 && size.Plain == 0 && s.Calls(rule.Prefix) == 0
}
