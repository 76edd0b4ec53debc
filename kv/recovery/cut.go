package recovery

import (
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A replay stops before an entry that panics, or that the operator has named. The plan still chooses the most up-to-date state,
// so a log is cut only if no survivor has got further. Survivors with another state drop their replicas, as in any recovery.
//
// No disk records which entries were applied, and another binary may have applied the dropped entries without a panic. They
// therefore count as acknowledged, unless the witnesses prove that they were never committed.

// A Cut describes the entries that a plan drops from the end of a group's log.
type Cut struct {
	Partition int      `json:"partition"` // or ring.Directory
	First     Position `json:"first"`
	Last      Position `json:"last"`
	// Recurs reports that expiry panics in the state before First, so the group would stop again. Earlier, unless zero, is
	// an entry before which it does not.
	Recurs  bool       `json:"recurs,omitzero"`
	Earlier raft.Index `json:"earlier,omitzero"`
}

// isCutAfter reports whether the replay stopped at the given entry although the log continues.
func (r Replica) isCutAfter(last Position) bool { return r.Cut.Index > 0 && r.Readable == last }

// cut returns the entries that follow a group's chosen state in the most up-to-date log, if there are any.
func (s reportSet) cut(p int) (c Cut, found bool) {
	kept := s.best(p).replica(p).Readable
	c.Partition = p
	for _, report := range s.reports {
		r := report.replica(p)
		if !r.isCutAfter(kept) {
			continue
		}
		if r.Logged.Compare(c.Last) > 0 {
			c.First, c.Last = r.Cut, r.Logged
		}
		if earlier, recurs := report.Recurring[p]; recurs {
			c.Recurs, c.Earlier = true, max(c.Earlier, earlier)
		}
	}
	return c, c.First.Index > 0
}

// panicked reports whether the replay of a group panicked on any survivor.
func (s reportSet) panicked(p int) bool {
	return slices.ContainsFunc(s.reports, func(r Report) bool { return r.replica(p).Panicked })
}

// validateCuts checks that the operator has named the same entries on all survivors, and that these entries exist.
func (s reportSet) validateCuts() error {
	first := s.reports[0]
	for _, r := range s.reports[1:] {
		if !maps.Equal(r.CutBefore, first.CutBefore) {
			return fmt.Errorf("nodes %d and %d were inspected with different cuts: pass the same --cut-before on every survivor", first.Node, r.Node)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(first.CutBefore)) {
		index := first.CutBefore[p]
		if !slices.ContainsFunc(s.reports, func(r Report) bool { return r.replica(p).Logged.Index >= index }) {
			return fmt.Errorf("no survivor has entry %d of %s: correct --cut-before, and inspect the nodes again", index, ring.GroupName(p))
		}
	}
	return nil
}
