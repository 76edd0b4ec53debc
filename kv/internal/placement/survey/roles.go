package survey

import (
	"github.com/understudy-kv/understudy/actors"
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
	member, _ := s.Map.Member(id)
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
	case member.State != ring.Active:
		return Vacated
	case member.LeadsLast():
		return Avoided
	}
	return Fit
}

// Receives reports whether a member can receive replicas, if it has room for them.
func (s Survey) Receives(id ring.NodeID) bool {
	member, _ := s.Map.Member(id)
	return member.State == ring.Active && !member.Failing() && Available(s.Status(id))
}
