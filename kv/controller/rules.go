package controller

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/ring"
)

// These constants are relative to Config.Interval.
const (
	// ruleIntervals is the longest pause between rounds while a layout has rules, whose keys may be filling a node, or
	// while a prefix may be about to get a rule.
	ruleIntervals = 4
	// choiceIntervals is the least time between two additions of automatic rules.
	choiceIntervals = 15
)

// settleTime is how long after a change of the layout the coordinator may still report calls from before its end.
const settleTime = 5 * related.Window

// A ruleHistory is what a controller remembers so that rules change rarely. Its successor starts without it.
type ruleHistory struct {
	candidates     []string       // the prefixes whose sizes the next round asks for
	nextChoice     time.Duration  // no automatic rule is added before this time
	bars           map[string]bar // by prefix
	suspendedUntil time.Duration  // automatic rules stay out of the layout until this time
	resizingAt     time.Duration  // when a round last saw a change of the layout
	review         rules.Review
	shortlist      rules.Shortlist
}

// A bar keeps a dropped rule from returning. It is remembered after its end, because some costs show only while the rule is
// in force, such as plain commands in pipelines.
type bar struct {
	until time.Duration
	// length doubles each time that the rule is dropped for its cost.
	length time.Duration
	// liftedBy is the number of calls per minute that ends the bar early, as when a paused queue resumes. If it is zero,
	// nothing ends the bar early.
	liftedBy uint64
	// families has what the calls used at each drop and early end. Another family ends the bar, as when workers return.
	families related.Families
}

const (
	// liftingFactor is how much busier a costly prefix must become to get its rule back early.
	liftingFactor = 10
	// maxBackoffs is the longest bar, and how long a bar is remembered, relative to Config.Backoff.
	maxBackoffs = 64
)

// followRules keeps the automatic rules up to date, and the layout in line with all rules. It runs after
// [round.resize], and holds back or completes that function's step.
func (r *round) followRules() {
	step := &r.steps.Resize
	if r.m.Resizing() {
		r.rules.resizingAt = r.now
	}
	hasRules := r.m.Rules.Len()+r.m.Layout.Rules.Len() > 0 || r.m.Resize.Rules.Len() > 0
	startsMoving := step.Kind == directory.MoveKeys
	if r.m.Level < directory.RulesLevel || (!hasRules && !r.m.AutoRules) || (step.Kind != 0 && !startsMoving) {
		return
	}
	if r.m.Layout.Rules.Len() > 0 {
		r.pause = min(r.pause, ruleIntervals*r.config.Interval)
	}
	s := rules.NewInputs(r.state.Survey, r.state.Ledger, r.goal)
	s.Settled = r.now >= max(r.rules.resizingAt, r.startedAt)+settleTime
	s.BusyCalls = cmp.Or(r.config.BusyCalls, balance.DefaultBusyCalls)
	if !s.Supported {
		return
	}
	// A node may have yet to receive the map. And no rule is dropped for a full disk that is about to be left behind.
	if !s.HasSizes(r.m.Rules) || r.awaitsMark() {
		*step = directory.ResizeStep{}
		r.watch()
		return
	}
	r.rules.review.Observe(s, r.now)
	if chosen := r.chooseRules(s); chosen != r.m.Rules {
		*step = directory.ResizeStep{Kind: directory.ChooseRules, Rules: chosen}
		return
	}
	placed, _ := s.Place(r.usableRules(s))
	if !r.m.Resizing() && placed == r.m.Layout.Rules {
		var parted []string
		placed, parted = r.rules.review.Part(s)
		for _, prefix := range parted {
			r.ctx.Log().Info("moving a busy rule, because it shares its partition with another busy rule", "prefix", prefix)
		}
	}
	switch {
	case startsMoving:
		step.Rules = placed
	case !r.m.Resizing() && placed != r.m.Layout.Rules, s.LacksCapacity && !r.m.Reversing() && placed != r.m.Resize.Rules:
		*step = directory.ResizeStep{Kind: directory.PlaceRules, Rules: placed}
		if r.m.Balance.Mode == ring.BalanceOn && !r.m.Resizing() {
			r.steps.Balance = new(balance.Anticipate(r.state.Survey, r.state.Ledger, r.goal, s.Project(placed)))
		}
	}
}

// chooseRules returns the rules that the map should have.
func (r *round) chooseRules(s rules.Inputs) ring.Rules {
	h := &r.rules
	r.liftBars(s)
	undoubted := r.m.Rules.Without(h.review.Doubts) // the queues within a costly rule are measured before it leaves
	asked := h.candidates
	h.candidates = nil
	if r.m.AutoRules {
		unbarred := slices.DeleteFunc(s.Candidates(undoubted), func(prefix string) bool { return r.now < h.bars[prefix].until })
		h.candidates = h.shortlist.Next(s, unbarred)
	}
	if len(h.candidates) > len(asked) {
		r.watch()
	} else if undoubted != r.m.Rules || (r.m.AutoRules && s.HasNewPrefix()) {
		r.pause = min(r.pause, ruleIntervals*r.config.Interval)
	}
	candidates, reviewed := h.candidates, h.review.Drops(s)
	if (r.now < h.nextChoice && len(reviewed) == 0) || (r.m.Resizing() && r.m.Resize.Epoch != 0) {
		candidates, reviewed = nil, nil
	}
	chosen, dropped := s.Choose(candidates, reviewed)
	for _, drop := range dropped {
		r.ctx.Log().Info("dropping an automatic rule, because "+string(drop.Reason), "prefix", drop.Prefix)
		r.barRule(s, drop)
	}
	if chosen != r.m.Rules && len(dropped) == 0 && r.m.Partitions() > 1 { // with one partition, no key has to move
		h.nextChoice = r.now + choiceIntervals*r.config.Interval
	}
	return chosen
}

// barRule keeps a rule from returning soon, unless it was merely unused.
func (r *round) barRule(s rules.Inputs, drop rules.Drop) {
	b := r.rules.bars[drop.Prefix]
	switch drop.Reason {
	case rules.Unused:
		return
	case rules.Fills:
		b.until, b.liftedBy = r.now+r.config.Backoff, 0
	case rules.Costly:
		b.length = min(max(2*b.length, r.config.Backoff), maxBackoffs*r.config.Backoff)
		b.until, b.liftedBy = r.now+b.length, max(liftingFactor*s.Calls(drop.Prefix), rules.MinCalls)
		b.families |= s.Families(drop.Prefix)
	}
	r.rules.bars[drop.Prefix] = b
}

// liftBars ends the bars of costly rules whose calls have changed, and forgets old bars.
func (r *round) liftBars(s rules.Inputs) {
	bars := r.rules.bars
	maps.DeleteFunc(bars, func(_ string, b bar) bool { return b.until+maxBackoffs*r.config.Backoff <= r.now })
	for prefix, b := range bars { // any order: the bars are independent
		if b.until <= r.now || b.liftedBy == 0 {
			continue
		}
		if families := b.families | s.Families(prefix); families != b.families || s.Calls(prefix) >= b.liftedBy {
			b.until, b.families = r.now, families
			bars[prefix] = b
		}
	}
}

// usableRules returns the rules of the map that the layout may have now.
func (r *round) usableRules(s rules.Inputs) ring.Rules {
	hasHashingClients := len(s.HashingClients) > 0
	if hasHashingClients && r.m.Layout.Rules.Len() > 0 {
		r.rules.suspendedUntil = r.now + r.config.Backoff // such a program may run every few minutes
	}
	return r.m.Rules.Without(func(rule ring.Rule) bool {
		_, inForce := r.m.Layout.Rules.Find(rule.Prefix)
		_, isMoving := r.m.Resize.Rules.Find(rule.Prefix)
		switch {
		case s.LacksCapacity && !inForce && !isMoving: // another goal would start the paused change again
			return true
		case rule.Automatic:
			return hasHashingClients || r.now < r.rules.suspendedUntil
		}
		return hasHashingClients && !inForce
	})
}
