package planner

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// This file has the rules for one group: which replicas must go, in which order, and which steps are safe.

// Group returns the state of the group p. A replica that has been stopped for the grace period counts as broken.
func (s State) Group(p int) survey.Group {
	g := s.Survey.Group(p)
	for _, id := range ring.Without(s.Map.Holders(p), g.Broken) {
		if s.hasStopped(p, id) {
			g.Broken = append(g.Broken, id)
		}
	}
	return g
}

func (s State) hasStopped(p int, id ring.NodeID) bool { return slices.Contains(s.Observed[id].Lost, p) }

// stopped returns why a node's replica of the group p is not running, or "".
func (s State) stopped(p int, id ring.NodeID) string {
	replica, _ := s.Status(id).Replica(p)
	return replica.Stopped
}

// going returns the owners that should leave the group p.
func (s State) going(p int, owners []ring.NodeID) []ring.NodeID {
	return filter(owners, func(id ring.NodeID) bool { return !s.Goal.Owns(id, p) || s.hasStopped(p, id) })
}

// fails reports whether a node cannot provide its replica of the group p now.
func (s State) fails(p int, id ring.NodeID) bool {
	return s.member(id).Failing() || s.hasStopped(p, id)
}

// isLost reports whether a node's replica of the group p is not expected back.
func (s State) isLost(p int, id ring.NodeID) bool {
	return survey.IsLost(s.Map, s.member(id)) || s.hasStopped(p, id)
}

// isGone reports whether the map marks a node as dead, and the node has not come back since.
func (s State) isGone(id ring.NodeID) bool {
	return s.Map.Dead(s.member(id)) && !survey.Serves(s.Status(id)) && !s.Observed[id].Reachable
}

// An Urgency says why a group should get a new replica. A lower value is more urgent.
type Urgency uint8

// The urgencies.
const (
	Missing  Urgency = iota // the group lacks a copy
	Required                // the new replica replaces a replica that cannot stay
	Optional                // it replaces a replica that could stay
)

// urgency returns why the group p should get a replica in place of a leaver, which is zero if no owner leaves.
func (s State) urgency(p int, leaver ring.NodeID) Urgency {
	switch {
	case leaver == 0 || s.isLost(p, leaver):
		return Missing
	case s.member(leaver).State != ring.Active || s.fails(p, leaver):
		return Required
	}
	return Optional
}

// leaver returns the owner that leaves a group when a newcomer joins it, or zero if the group needs them all. Without a newcomer, it
// returns an owner that the group has too many.
func (s State) leaver(g survey.Group, owners []ring.NodeID, newcomer ring.NodeID) ring.NodeID {
	p, going, zone := g.Partition, s.going(g.Partition, owners), ""
	if newcomer != 0 {
		owners, zone = with(owners, newcomer), s.member(newcomer).Zone
	}
	if len(owners) <= len(s.Goal.OwnersOf(p)) || len(going) == 0 {
		return 0
	}
	if newcomer != 0 { // if too few nodes are alive, the goal keeps dead owners, which would hold up the other moves for ever
		going = filter(owners, func(id ring.NodeID) bool { return slices.Contains(going, id) || s.isGone(id) })
	}
	return slices.MinFunc(going, func(a, b ring.NodeID) int {
		return cmp.Or(
			prefer(slices.Contains(g.Broken, a), slices.Contains(g.Broken, b)),
			prefer(!slices.Contains(g.Healthy, a), !slices.Contains(g.Healthy, b)),
			prefer(s.member(a).LeftBehind, s.member(b).LeftBehind), // its replica of a quiet group may still be healthy
			s.byCrowding(owners, zone, a, b),
			cmp.Compare(s.urgency(p, a), s.urgency(p, b)))
	})
}

// byCrowding orders two owners that should leave. The owner in the newcomer's zone comes first, and otherwise the owner whose zone
// holds more of the replicas, so that no step of a move spreads them worse than necessary.
func (s State) byCrowding(owners []ring.NodeID, newZone string, a, b ring.NodeID) int {
	replicasIn := func(zone string) int {
		return len(filter(owners, func(id ring.NodeID) bool { return s.member(id).Zone == zone }))
	}
	zoneA, zoneB := s.member(a).Zone, s.member(b).Zone
	return cmp.Or(prefer(zoneA == newZone, zoneB == newZone), cmp.Compare(replicasIn(zoneB), replicasIn(zoneA)))
}

// droppedFirst returns the dead voters that should leave the group p in a separate step, before their replacements are added. That
// lets a large group tolerate another failure sooner. A group of three gains nothing, and with two voters it could not survive a
// failure even after the dead node has returned. However, below feature level 4 a damaged replica waits for every member, so dead
// voters must leave first while any node runs such a release.
func (d *decision) droppedFirst(p int, voters []ring.NodeID) []ring.NodeID {
	dead := filter(d.going(p, voters), d.isGone)
	if len(voters)-len(dead) >= survey.SafeVoters || d.hasOldRelease {
		return dead
	}
	return nil
}

// weakenedBy returns the remaining voters that are not healthy, if changing the voters would remove a replica that is not broken.
// Such a change would make the group less available.
func weakenedBy(g survey.Group, from, to []ring.NodeID) []ring.NodeID {
	going := ring.Without(from, to)
	if len(ring.Without(going, g.Broken)) == 0 {
		return nil
	}
	return ring.Without(ring.Without(from, going), g.Healthy)
}
