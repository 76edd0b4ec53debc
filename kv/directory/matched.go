package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// matchDirectory returns the owners of the directory group under [ring.MatchedDirectory], given the goal under
// [ring.FixedDirectory] and the active members that are not dead.
//
// The fixed placement stays wherever it is as strong as the partitions, because subcommands of earlier releases wait for it.
// Otherwise the group takes the live owners of partition 0, and so survives every failure that all partitions survive. It never
// shrinks below smallDirectory replicas for that, because it would then depend on a single disk.
func matchDirectory(goal ring.Map, alive []ring.Member) ([]ring.NodeID, error) {
	zones := make(liveZones, len(alive))
	for _, member := range alive {
		zones[member.ID] = member.Zone
	}
	partitions := goal.Owners[:goal.Span()]
	if len(alive) < smallDirectory || zones.matches(goal.DirectoryOwners, partitions) {
		return goal.DirectoryOwners, nil
	}
	if owners := zones.live(partitions[0]); len(owners) >= smallDirectory {
		return owners, nil
	}
	small, err := place(alive, 1, smallDirectory)
	if err != nil || !zones.matches(small[0], partitions) {
		return goal.DirectoryOwners, err
	}
	return small[0], nil
}

// liveZones holds the zone of each active member that is not dead.
type liveZones map[ring.NodeID]string

// live returns the owners that are not dead.
func (z liveZones) live(owners []ring.NodeID) (live []ring.NodeID) {
	for _, id := range owners {
		if _, isLive := z[id]; isLive {
			live = append(live, id)
		}
	}
	return live
}

// tolerated returns how many more of its owners a group can lose.
func (z liveZones) tolerated(owners []ring.NodeID) int {
	return len(z.live(owners)) - (len(owners)/2 + 1)
}

// survives reports whether a group keeps its majority without a zone.
func (z liveZones) survives(owners []ring.NodeID, zone string) bool {
	remaining := slices.DeleteFunc(z.live(owners), func(id ring.NodeID) bool { return z[id] == zone })
	return 2*len(remaining) > len(owners)
}

// matches reports whether a group tolerates as many failed nodes as the partitions, and the loss of each zone that they all survive.
func (z liveZones) matches(owners []ring.NodeID, partitions [][]ring.NodeID) bool {
	for _, id := range z.live(owners) {
		needsZone := func(group []ring.NodeID) bool { return !z.survives(group, z[id]) }
		if needsZone(owners) && !slices.ContainsFunc(partitions, needsZone) {
			return false
		}
	}
	return z.tolerated(owners) >= z.tolerated(partitions[0]) // a goal has dead owners in all partitions or in none
}
