package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// plannedKinds are the kinds of fault that stand for an operator's planned work.
var plannedKinds = []FaultKind{Stop, Lead, Avoid, Join, Drain, Remove, Keep}

// spaceStrikes postpones planned work and strikes on the master until they follow one another, and removes those that
// then do not fit into the run. Overlapping strikes on the master would mostly leave no majority to replace it.
func (d *drawing) spaceStrikes() {
	const (
		formationTime = 4 * time.Second // for a new cluster to replicate its partitions
		shutdownTime  = 5 * time.Second
		catchUpTime   = 2 * time.Second // for a restarted node to catch up
	)
	var spaced []Strike
	earliest := formationTime
	for _, s := range d.plan.Strikes {
		if !d.plan.Planned && !s.Target.Master {
			spaced = append(spaced, s)
			continue
		}
		s.At = max(s.At, earliest)
		if s.Kind == Stop && d.plan.Planned {
			s.For = max(s.For, shutdownTime)
			s.Grace = s.For
		}
		if s.At+s.For < d.plan.Duration {
			spaced = append(spaced, s)
			earliest = s.At + s.For + catchUpTime
		}
	}
	slices.SortStableFunc(spaced, func(a, b Strike) int { return cmp.Compare(a.At, b.At) })
	d.plan.Strikes = spaced
}

// validatePlanned checks that a scenario of planned work has no other faults.
func (s Scenario) validatePlanned() error {
	if !s.Planned {
		return nil
	}
	if s.Absent > 0 {
		return badField("absent", "cannot be combined with planned: true")
	}
	for i, f := range s.Faults {
		if !slices.Contains(plannedKinds, f.Kind) {
			return badField(fmt.Sprintf("faults[%d].kind", i), "%s is not planned work; use one of %v, or remove planned: true", f.Kind, plannedKinds)
		}
	}
	return nil
}
