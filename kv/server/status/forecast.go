package status

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// A Forecast describes a cluster before and after a change of its members or settings.
type Forecast struct {
	Before Outlook `json:"before"`
	After  Outlook `json:"after"`
}

// An Outlook is one side of a [Forecast].
type Outlook struct {
	// Zones counts the zones that have an active member that is not dead.
	Zones     int      `json:"zones"`
	Directory []uint64 `json:"directory"`
	// Memory has an entry for each node that answers.
	Memory   map[uint64]Memory `json:"memory"`
	Survival Survival          `json:"survival"`
}

// Forecast compares the cluster with its state once it has moved as far toward the target placement of next as it can. It returns nil if
// next has no target placement.
func (v View) Forecast(next ring.Map) *Forecast {
	moving := v.WithMap(next)
	if moving.NoGoal != nil {
		return nil
	}
	after := moving.Predict().After
	held := after.Held()
	after.Members = slices.DeleteFunc(slices.Clone(after.Members), func(m ring.Member) bool { return m.State == ring.Removing && held[m.ID] == 0 })
	return &Forecast{Before: v.outlook(), After: after.outlook()}
}

// Warnings returns the notes about the losses that would stop the cluster after the change, unless it is already as vulnerable.
func (f Forecast) Warnings() []string {
	stops := func(l Loss) bool { return !l.Survives }
	before, after := f.Before.Survival, f.After.Survival
	needsNode := slices.ContainsFunc(after.Nodes, stops) && !slices.ContainsFunc(before.Nodes, stops)
	needsZone := slices.ContainsFunc(after.Zones, stops) && !slices.ContainsFunc(before.Zones, stops)
	if !needsNode && !needsZone {
		return nil
	}
	return after.outageNotes
}

func (v View) outlook() Outlook {
	zones, _ := v.activeZones()
	o := Outlook{Zones: len(zones), Directory: v.DirectoryOwners, Memory: map[uint64]Memory{}, Survival: v.Survival()}
	for _, m := range v.Members {
		if answer, answered := v.Answers[m.ID]; answered {
			o.Memory[m.ID] = newMemory(answer)
		}
	}
	return o
}
