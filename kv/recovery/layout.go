package recovery

import "github.com/understudy-kv/understudy/ring"

// A group that has lost entries may have an older layout than the other groups, or none. Some keys would then belong to
// two partitions, and others to none. So if any group may have lost entries, all stores adopt the newest layout that
// any of them has. Stores receive only committed layouts, so no key has been written under a later layout, except in
// lost groups.
//
// Each key then shares the outcome of its partition, even if it has moved there from a complete partition. Spare groups hold no
// keys, so their loss does not count.

// commonLayout returns the newest layout in the map or in any of the partition states that are kept.
func (s reportSet) commonLayout() ring.Layout {
	newest := s.old.Placement()
	for p := range s.old.Owners {
		if l, _ := ring.DecodeLayout(s.best(p).replica(p).Layout); l.Number > newest.Number {
			newest = l
		}
	}
	return newest
}

// withLayout returns m, updated with the change of the partition count that produced the layout l if the directory
// group has lost that change.
func withLayout(m ring.Map, l ring.Layout) ring.Map {
	if l.Epoch <= max(m.Resize.Epoch, m.Layout.Epoch) {
		return m
	}
	m.Founding = min(m.Founding, max(len(m.Owners)-l.Span(), 0))
	if !l.Changing() {
		m.Layout, m.Resize = l, ring.Resize{}
		return m
	}
	if m.Partitions() != l.Count || m.Layout.Rules != l.Rules {
		m.Layout = ring.Layout{Number: m.Layout.Number + 1, Epoch: m.Layout.Epoch, Count: l.Count, Rules: l.Rules}
	}
	m.Resize = ring.Resize{Partitions: l.Next, From: l.Count, Epoch: m.Epoch, Rules: l.NextRules}
	if l.From != "" {
		m.Resize.Partitions, m.Resize.From, m.Resize.Rules = l.Count, l.Next, l.Rules
	}
	return m
}

// needsLayout reports whether the stores may disagree about the layout. If no group has lost entries, the coordinator
// resolves a half-finished move of keys like any other transaction.
func (p Plan) needsLayout(l ring.Layout) bool {
	mayHaveMoved := l.Number > 0 || p.Map.Resizing()
	return mayHaveMoved && p.mayLoseEntries()
}
