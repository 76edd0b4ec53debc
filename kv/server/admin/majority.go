package admin

import (
	"context"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/readiness"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Kubernetes uses one probe both for a Service and for a disruption budget. A node that serves clients but cannot count toward a
// majority must fail that probe, or the budget would let a healthy node go. It therefore fails /servez?majority.

// enoughUnready is the number of unready pods at which a budget of one refuses every eviction, including the evictions of these pods.
// Further nodes stay in the Service, so a fault that affects all nodes does not empty it.
const enoughUnready = 2

// blocksEvictions reports whether a node must fail /servez?majority although it can serve clients.
func (m *Monitor) blocksEvictions(ctx context.Context, s *State) bool {
	own := uncountedGroups(s.Map, s.NodeStatus)
	if len(own) == 0 {
		return false
	}
	v, self := m.Cluster(ctx).View, ring.NodeID(s.ID)
	halted := haltedGroups(v)
	isRunning := func(p int) bool { return !slices.Contains(halted, p) } // a halted group has no majority to lose
	unready := 0
	for id, held := range v.Held() {
		if id == self || held == 0 {
			continue
		}
		other := v.Answers[id]
		isDamaged := slices.ContainsFunc(other.Replicas, func(r message.Status) bool { return r.Raft.Damaged })
		failsAnyway := !survey.Available(other) || !other.CaughtUp || isDamaged
		if failsAnyway || (id < self && slices.ContainsFunc(uncountedGroups(v.Map, other), isRunning)) {
			unready++
		}
	}
	return unready < enoughUnready && slices.ContainsFunc(own, isRunning)
}

// uncountedGroups returns the groups in which a node has a vote, but cannot store entries.
func uncountedGroups(m ring.Map, s wire.NodeStatus) (groups []int) {
	member, _ := m.Member(ring.NodeID(s.ID))
	for p := range m.Groups() {
		replica, _ := s.Replica(p)
		isUseless := (member.LeftBehind && p != ring.Directory) || replica.Stopped != "" || replica.CatchUp.Stage.NeedsSnapshot()
		if isUseless && !m.Spare(p) && len(m.OwnersOf(p)) > 1 && readiness.CountsOn(m, p, s) {
			groups = append(groups, p)
		}
	}
	return groups
}

// haltedGroups returns the groups that stopped replicas have left without a leader.
func haltedGroups(v status.View) []int {
	return v.GroupsWhere(func(p int) bool { return v.Leader(p) == 0 && len(v.StoppedOn(p)) > 0 })
}
