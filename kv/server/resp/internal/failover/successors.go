package failover

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// leaderPatience is how long the successor of an unreachable master is not chosen, while this node knows no leader.
const leaderPatience = 3 * time.Second

// PlannedSuccessors returns the nodes that can take over from a healthy master, the most suitable first. It may ask other
// nodes, so a caller that drains the master calls it before that.
func (j *Judge) PlannedSuccessors(_ context.Context, v View) []ring.Member {
	if v.CutOff {
		return nil
	}
	return v.Candidates()
}

// Successor returns the node that should replace a lost master. It reports false while partition 0 elects a leader.
func (j *Judge) Successor(v View) (ring.Member, bool) {
	leader, known := v.leader()
	electing := !known || v.Silent[leader.ID]
	if v.CutOff || (electing && v.unreachableFor < leaderPatience) {
		return ring.Member{}, false
	}
	candidates := v.Candidates()
	if len(candidates) == 0 {
		return ring.Member{}, false
	}
	return candidates[0], true
}

// Candidates returns the nodes other than the master to which clients can be sent, the most suitable first. The leader
// wins among equals.
func (v View) Candidates() []ring.Member {
	preferred, _ := v.leader()
	rank := func(m ring.Member) int {
		switch {
		case m.LeadsLast():
			return 2
		case m.ID != preferred.ID:
			return 1
		}
		return 0
	}
	list := slices.DeleteFunc(slices.Clone(v.Members), func(m ring.Member) bool { return m.ID == v.Master.ID || !v.Serves(m.ID) })
	slices.SortStableFunc(list, func(a, b ring.Member) int { return rank(a) - rank(b) })
	return list
}
