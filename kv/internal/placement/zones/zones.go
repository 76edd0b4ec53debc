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
