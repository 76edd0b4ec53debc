package survey

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Serves reports whether a node has read its journal, and its disk responds.
func Serves(s wire.NodeStatus) bool { return s.Recovered && !s.Stuck }

// Available reports whether a node serves, and is not shutting down.
func Available(s wire.NodeStatus) bool { return Serves(s) && !s.Leaving }

// Fitness says how suitable a node is as a leader or as the Sentinel master. A higher value is worse, and the worst that applies counts.
type Fitness uint8

// The degrees of fitness. [Avoided] and [Vacated] nodes are last resorts, and the nodes after them take no role.
const (
	Fit         Fitness = iota
	Avoided             // see [ring.Member.LeadsLast]
	Vacated             // it is not an active member
	Unreliable          // it has withdrawn, or its reliable links reach no majority of most partitions
	Unavailable         // see [Available]
)

// CanServe reports whether a node may take a role, at least as a last resort.
func (f Fitness) CanServe() bool { return f < Unreliable }

// Fitness returns how suitable a member is for a role.
func (s Survey) Fitness(id ring.NodeID) Fitness {
	status := s.Status(id)
	var unreliable []actors.NodeID
	for _, h := range status.Hearings {
		if h.Broken() || h.Flapping { // a node that has withdrawn reports all its links as flapping
			unreliable = append(unreliable, h.Node)
		}
	}
	switch {
	case !Available(status):
		return Unavailable
	case reach.IsCutOff(&s.Map, s.Map.Span(), unreliable):
		return Unreliable
	}
	member, _ := s.Map.Member(id)
	return FitnessByMap(member)
}

// FitnessByMap is [Survey.Fitness] for a caller that lacks the member's status.
func FitnessByMap(member ring.Member) Fitness {
	switch {
	case member.State != ring.Active:
		return Vacated
	case member.LeadsLast():
		return Avoided
	}
	return Fit
}

// CheckRole returns why a member can take no role, or nil.
func (s Survey) CheckRole(id ring.NodeID) error {
	switch status := s.Status(id); {
	case s.Fitness(id).CanServe():
		return nil
	case Available(status):
		return errors.New("it has too few reliable links: see 'understudy status --links'")
	case status.ID == 0:
		return errors.New("it does not answer")
	case !status.Recovered:
		return errors.New("it is still starting")
	case status.Leaving:
		return errors.New("it is shutting down")
	}
	return errors.New("its disk does not respond")
}

// CheckSuccessor returns why a member cannot take over a group that has a leader, apart from the health of its own replica. It must
// reach the other holders as well as that leader does.
func (s Survey) CheckSuccessor(g Group, id ring.NodeID) error {
	own, leaders := s.Status(id).Hearings, s.Status(g.Leader).Hearings
	unreached := slices.DeleteFunc(slices.Clone(s.Map.Holders(g.Partition)), func(other ring.NodeID) bool {
		isNeeded := slices.Contains(g.Healthy, other) || !reach.HearingOf(leaders, other).Broken() // even if it has not answered
		return !isNeeded || !reach.HearingOf(own, other).Broken()
	})
	if len(unreached) > 0 {
		return fmt.Errorf("it cannot reach %s", directory.NodeNames(unreached))
	}
	if reach.HearingOf(own, g.Leader).Flapping { // its outages may fall between two surveys
		return fmt.Errorf("its link to node %d keeps failing", g.Leader)
	}
	return s.CheckRole(id)
}

// BetterLeaders returns the owners that should lead the group p instead of a leader, by the map and the distances. It reports whether
// that leader is unsuitable. Otherwise it is merely not the assigned leader.
func (s Survey) BetterLeaders(p int, leader ring.NodeID) (better []ring.NodeID, isUnsuitable bool) {
	assigned, candidates, remote := directory.AssignedLeader(s.Map, p), directory.Candidates(s.Map, p), s.Remote(p, leader)
	switch member, _ := s.Map.Member(leader); {
	case member.LeadsLast() && !slices.Contains(candidates, leader):
		better, isUnsuitable = slices.Clone(candidates), true
	case p != ring.Directory && slices.Contains(remote, leader):
		better, isUnsuitable = ring.Without(candidates, remote), true
	case assigned != 0 && assigned != leader && !slices.Contains(remote, assigned):
		better = []ring.NodeID{assigned}
	}
	return slices.DeleteFunc(better, func(id ring.NodeID) bool {
		member, _ := s.Map.Member(id)
		return member.Down
	}), isUnsuitable
}

// IsLost reports whether a member's replicas are not expected back.
func IsLost(m ring.Map, member ring.Member) bool {
	return m.Dead(member) || (member.Failing() && member.State == ring.Removing)
}

// Receives reports whether a member can receive replicas, if it has room for them.
func (s Survey) Receives(id ring.NodeID) bool {
	member, _ := s.Map.Member(id)
	return member.State == ring.Active && !member.Failing() && Available(s.Status(id))
}
