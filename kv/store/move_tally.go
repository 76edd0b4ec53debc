package store

import (
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/ring"
)

// Clients keep creating and deleting keys while the partition count changes, so the number of keys that the change has
// passed says little about the work that is left. Each table therefore keeps running totals for the range that its
// store's layout has already placed. The totals are not replicated, and no log entry depends on them.

// placedRange returns the range of a layout, which is zero unless the layout is changing. A change of the rules skips
// most of that range, and counting it would visit every key. So the rest of the current prefix takes its place.
func placedRange(l ring.Layout) table.Range {
	if !l.Changing() || l.Next != l.Count {
		return table.Range{From: l.From, Until: l.Until}
	}
	rest, _ := RuleBacklog(l, l.From != "")
	return table.Range{From: rest.From, Until: max(rest.From, rest.Until)}
}

// RuleBacklog returns the next keys that a change of only the rules has to move, or that its reversal has to move back.
// They all have one prefix. It reports false if no keys are left.
func RuleBacklog(l ring.Layout, reversal bool) (keys KeyRange, found bool) {
	if !reversal {
		keys.From, keys.Until, found = l.Rules.NextDifference(l.NextRules, l.Until)
		return keys, found
	}
	keys.From, keys.Until, found = l.Rules.NextDifference(l.NextRules, l.From)
	if keys.Until == "" || keys.Until > l.Until {
		keys.Until = l.Until
	}
	return keys, found && keys.From < l.Until
}

// tallyLoaded starts the tallies of a store that has just been loaded.
func (s *Store) tallyLoaded() {
	s.placing = placedRange(s.place.layout)
	for _, t := range &s.tables {
		if t != nil {
			t.TrackFilled(s.placing)
		}
	}
}

// advanceTallies adapts the tallies to a new layout.
func (s *Store) advanceTallies() {
	s.placing = placedRange(s.place.layout)
	for _, t := range &s.tables {
		if t != nil {
			t.Track(s.placing, s.pacer)
		}
	}
}

// measureRest returns the keys and the memory of the range that a change of the partition count has yet to pass.
func (s *Store) measureRest(keys KeyRange) (records, bytes int) {
	for _, t := range &s.tables {
		switch {
		case t == nil:
		case keys.Until == "":
			passed, passedBytes := t.Measure(table.Range{Until: keys.From}, s.pacer)
			records += t.Len() - passed
			bytes += t.MemoryBytes() - passedBytes
		default:
			rest, restBytes := t.Measure(table.Range(keys), s.pacer)
			records += rest
			bytes += restBytes
		}
	}
	return records, bytes
}

// PlacedKeys returns how many keys of the store lie in the range that its layout places by the next partition count. While
// only the rules change, it counts the keys in the [RuleBacklog].
func (s *Store) PlacedKeys() (keys int) {
	for _, t := range s.visibleTables() {
		if t != nil {
			keys += t.TrackedLen()
		}
	}
	return keys
}
