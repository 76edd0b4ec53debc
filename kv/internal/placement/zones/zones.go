// Package zones decides whether a replica may move from one zone to another.
package zones

import "github.com/understudy-kv/understudy/ring"

// A Spread describes how a placement spreads replicas over zones.
type Spread struct {
	zoneOf map[ring.NodeID]string
	// needed holds the zones without which some partition has no majority.
	needed map[string]bool
}

// NewSpread describes the placement of the given partitions.
func NewSpread(members []ring.Member, partitions [][]ring.NodeID) Spread {
	s := Spread{zoneOf: make(map[ring.NodeID]string, len(members)), needed: map[string]bool{}}
	for _, member := range members {
		s.zoneOf[member.ID] = member.Zone
	}
	for _, owners := range partitions {
		for _, id := range owners {
			if 2*s.count(owners, id) >= len(owners) {
				s.needed[s.zoneOf[id]] = true
			}
		}
	}
	return s
}

// Same reports whether two nodes are in the same zone.
func (s Spread) Same(a, b ring.NodeID) bool { return s.zoneOf[a] == s.zoneOf[b] }

// Allows reports whether one of a partition's owners may be replaced by another node. The replicas must stay as evenly spread,
// and the cluster must still survive the loss of each zone that it survives now.
func (s Spread) Allows(owners []ring.NodeID, from, to ring.NodeID) bool {
	if s.Same(from, to) {
		return true
	}
	after := s.count(owners, to) + 1
	isMinority := 2*after < len(owners)
	return after <= s.count(owners, from) && (isMinority || s.needed[s.zoneOf[to]])
}

// Joins reports whether a node can join some owners without giving its zone more replicas than one, or than it has in the goal.
func (s Spread) Joins(owners, goal []ring.NodeID, id ring.NodeID) bool {
	return s.count(owners, id) < max(s.count(goal, id), 1)
}

// Strengthens reports whether a partition with the given voters, of which only some work, tolerates more node failures with the next
// voters, and still survives the loss of each zone that it survives now.
func (s Spread) Strengthens(voters, next []ring.NodeID, works func(ring.NodeID) bool) bool {
	// spare returns how many more failures a group tolerates after it has lost some nodes. It is negative without a majority.
	spare := func(group []ring.NodeID, isLost func(ring.NodeID) bool) (left int) {
		for _, id := range group {
			if works(id) && !isLost(id) {
				left++
			}
		}
		return left - (len(group)/2 + 1)
	}
	for _, member := range next {
		isInZone := func(id ring.NodeID) bool { return s.Same(id, member) }
		if spare(voters, isInZone) >= 0 && spare(next, isInZone) < 0 {
			return false
		}
	}
	none := func(ring.NodeID) bool { return false }
	return spare(next, none) > spare(voters, none)
}

// Majority returns the zone that holds a majority of the owners, if there is one.
func (s Spread) Majority(owners []ring.NodeID) (zone string, found bool) {
	for _, id := range owners {
		if 2*s.count(owners, id) > len(owners) {
			return s.zoneOf[id], true
		}
	}
	return "", false
}

// count returns how many owners are in the zone of a node.
func (s Spread) count(owners []ring.NodeID, id ring.NodeID) (count int) {
	zone := s.zoneOf[id]
	for _, owner := range owners {
		if s.zoneOf[owner] == zone {
			count++
		}
	}
	return count
}
