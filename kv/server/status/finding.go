package status

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// A finding is something that needs attention. Each finding is a warning. Those that no other finding explains are also a [Problem].
// The texts are clauses, without a capital letter or a period.
type finding struct {
	// The warning is "cause, so consequence: remedy". Only the cause is required.
	cause, consequence, remedy string
	// effect is what applications notice, if they notice more than the loss of replicas.
	effect string
	// outlook says whether and when the fault ends by itself. If it is empty, the fault stays.
	outlook string
	// action replaces the remedy in a problem.
	action string

	// nodes have the fault. If impairs is set, their partitions cannot rely on them.
	nodes   []ring.NodeID
	impairs bool
	// explainedBy lists the nodes whose impairment would explain this finding.
	explainedBy []ring.NodeID
	// kind, unless empty, merges the findings of several nodes into one problem.
	kind string
}

func (f finding) warning() string {
	text := f.cause
	if f.consequence != "" {
		text += ", so " + f.consequence
	}
	if f.remedy != "" {
		text += ": " + f.remedy
	}
	return text
}

func warningsOf(findings []finding) (list []string) {
	for _, f := range findings {
		list = append(list, f.warning())
	}
	return list
}

// addFindings sets the warnings of a summary, and keeps the findings for [View.Problems]. Causes come before what they may explain.
func (s *Cluster) addFindings(v View, links []Link) {
	placement, faultyLinks, level, locks := v.placementFindings(), linkFindings(links), v.levelFindings(), v.lockFindings()
	reported, lags, archive := s.reportedFindings(), v.lagFindings(), s.archiveFindings()
	s.Warnings = slices.Concat(
		warningsOf(slices.Concat(placement, faultyLinks, level, locks)), slices.Sorted(slices.Values(warningsOf(reported))),
		warningsOf(slices.Concat(lags, archive)))
	if s.Warnings == nil {
		s.Warnings = []string{} // JSON has an empty list
	}
	s.findings = slices.Concat(faultyLinks, reported, lags, placement, level, locks, archive)
}

// holdersOf returns the nodes that hold some groups, or are meant to.
func (v View) holdersOf(groups []int) (nodes []ring.NodeID) {
	for _, p := range groups {
		nodes = append(append(nodes, v.Holders(p)...), v.goalOwners(p)...)
	}
	return nodes
}

// goalOwners is nil if a caller has built the view without a goal.
func (v View) goalOwners(p int) []ring.NodeID {
	if !v.Goal.HasGroup(p) {
		return nil
	}
	return v.Goal.OwnersOf(p)
}
