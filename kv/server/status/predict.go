package status

import (
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A Prediction is where the controller's moves come to rest, if sizes stay the same and no node fails or returns.
type Prediction struct {
	// After has the map at rest, and the statuses that the nodes would then report.
	After View
	// Shortages are the nodes for whose room replicas then still wait.
	Shortages []controller.Shortage
	// Withheld are the lost copies that then have no room.
	Withheld []Withheld
	// CrowdsZones reports that some partitions then wait with most of their copies in one zone.
	CrowdsZones bool
}

// Predict runs the controller's planner until no step remains. Without a target placement, nothing moves.
func (v View) Predict() Prediction {
	if v.NoGoal != nil || !v.Bootstrapped() {
		return Prediction{After: v}
	}
	s := v.state()
	rest, plan := planner.Predict(s)
	p := Prediction{After: View{Map: rest.Map, Goal: rest.Goal, Answers: map[ring.NodeID]wire.NodeStatus{}, lagging: v.lagging}}
	p.CrowdsZones = slices.ContainsFunc(plan.Waits, planner.Wait.CrowdsZone)
	for _, member := range v.Members {
		if _, answered := v.Answers[member.ID]; answered {
			p.After.Answers[member.ID] = rest.Status(member.ID)
		}
	}
	for _, shortage := range planner.Shortages(s, plan) {
		p.Shortages = append(p.Shortages, controller.Shortage(shortage))
	}
	for _, w := range plan.Withheld {
		p.Withheld = append(p.Withheld, Withheld(w))
	}
	return p
}

// withDead returns the view in which exactly some nodes are down, apart from the nodes that are left behind, and all those are dead.
func (v View) withDead(dead []ring.NodeID) View {
	m := v.Map
	m.Members, v.Answers = slices.Clone(m.Members), maps.Clone(v.Answers)
	for i := range m.Members {
		member := &m.Members[i]
		member.Down = slices.Contains(dead, member.ID) || member.LeftBehind
		if member.Down {
			member.Downtime = m.Settings.Grace
			delete(v.Answers, member.ID)
		}
	}
	return v.WithMap(m)
}

// DeathWarnings says what would be left undone if the active members that are down never returned.
func (v View) DeathWarnings() (list []string) {
	var down, dying []ring.NodeID
	for _, m := range v.Members {
		if m.Down {
			down = append(down, m.ID)
		}
		if m.Down && m.State == ring.Active && !v.Dead(m) {
			dying = append(dying, m.ID)
		}
	}
	if len(dying) == 0 {
		return nil
	}
	condition, after := fmt.Sprintf("without %s, once the grace period is over, ", directory.NodeNames(dying)), v.withDead(down)
	if after.NoGoal != nil {
		return []string{condition + after.NoGoal.Error()}
	}
	rest := after.Predict()
	short := rest.After.GroupsWhere(func(p int) bool {
		return p != ring.Directory && !v.Spare(p) && len(ring.Without(rest.After.Owners[p], down)) < v.Replicas
	})
	if len(short) > 0 {
		list = append(list, fmt.Sprintf("%s%s would have fewer than %d copies", condition, GroupNames(short), v.Replicas))
	}
	held := rest.After.Held()
	for _, m := range v.Members {
		if isLeaving := m.State == ring.Draining || m.State == ring.Removing; isLeaving && !m.Down && held[m.ID] > 0 {
			list = append(list, fmt.Sprintf("%snode %d could not hand over all its replicas", condition, m.ID))
		}
	}
	for _, shortage := range rest.Shortages {
		list = append(list, condition+shortage.Sizes)
	}
	return list
}
