package coordinator

import (
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A move places one range of keys by another partition count or other rules.
type move struct {
	keys store.KeyRange
	// backlog begins like keys, and ends where the change ends. If only the rules change, it ends with the current prefix.
	backlog  store.KeyRange
	to       ring.Layout // only its count and its rules are set
	reversal bool        // the keys return to their places before the change
	spreads  bool        // the change adds partitions, or removes a rule
	span     int         // the number of partitions that take part
	// abandoned is the number of further groups that only get the new layout: see [Actor.abandonedGroups].
	abandoned int
}

// planMove returns the move of the whole backlog between a layout and a goal. If the layout is on its way to another
// goal, or a reversal has begun, the keys first move back.
func planMove(l ring.Layout, goal ring.Resize) move {
	m := move{keys: store.KeyRange{From: l.From, Until: l.Until}, to: ring.Layout{Count: l.Count, Rules: l.Rules}, reversal: true}
	if !l.Changing() || (l.Next == goal.Partitions && l.NextRules == goal.Rules && l.From == "") {
		l.Next, l.NextRules = goal.Partitions, goal.Rules
		m = move{keys: store.KeyRange{From: l.Until}, to: ring.Layout{Count: l.Next, Rules: l.NextRules}, spreads: goal.Spreads(l)}
	}
	if keys, found := store.RuleBacklog(l, m.reversal); found && l.Next == l.Count {
		m.keys = keys // the keys before it have the same place under both sets of rules
	}
	m.backlog, m.span = m.keys, l.Span()
	return m
}

// after returns the layout that follows a move, whose range holds the given number of keys.
func (m move) after(l ring.Layout, goal ring.Resize, passed uint64) ring.Layout {
	l.Number++
	if m.to.Count == goal.Partitions && m.to.Rules == goal.Rules {
		l.Epoch = goal.Epoch
	}
	isLast := m.keys.Until == ""
	if m.reversal {
		l.From, l.Passed = m.keys.Until, l.Passed-min(passed, l.Passed)
		isLast = l.From == l.Until
	} else {
		l.Next, l.NextRules = m.to.Count, m.to.Rules
		l.Until, l.Passed = m.keys.Until, l.Passed+passed
	}
	if _, rulesDiffer := store.RuleBacklog(l, m.reversal); isLast || (l.Next == l.Count && !rulesDiffer) {
		return ring.Layout{Number: l.Number, Epoch: l.Epoch, Count: m.to.Count, Rules: m.to.Rules}
	}
	return l
}

// endBefore shortens the range, unless next is nil.
func (m *move) endBefore(next []byte) {
	if next != nil && m.keys.Holds(next) {
		m.keys.Until = string(next)
	}
}

// export returns the [store.ExportRange] of some keys of the move.
func (m move) export(keys store.KeyRange, bytes int) store.Op {
	return keys.Op(store.ExportRange, m.to.Count, bytes).WithPrefixRules(m.to.Rules)
}

// force lets an operation pass the leader's check of the memory limit: see capacity.go. A move that spreads keys frees disk
// space, so it may also use what a full disk keeps for commands that add no data overall.
func (m move) force(o store.Op) store.Op {
	o.Forced, o.Grows = true, !m.spreads
	return o
}
