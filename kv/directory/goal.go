package directory

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Goal returns m with the owners that its groups are to have, and without moves. These are the
// active members that are not dead, as the ring places them; dead ones stay only where there are
// too few others. So the goal stands still while groups move towards it.
//
// All data is in memory, so to heal a large loss could end the other nodes, too. There is no goal
// if their shares would grow by more than half on average: the error asks an operator to decide.
func Goal(m ring.Map) (ring.Map, error) {
	members, alive := activeMembers(m)
	held, dead := m.Held(), members[alive:]
	slices.SortStableFunc(dead, func(a, b ring.Member) int { return cmp.Compare(held[b.ID], held[a.ID]) })
	placed := min(max(alive, m.Replicas), len(members))
	var replaced []ring.NodeID
	for _, member := range members[placed:] {
		if held[member.ID] > 0 {
			replaced = append(replaced, member.ID)
		}
	}
	if 2*len(replaced) > placed {
		return m, fmt.Errorf("the replicas of dead %s are not rebuilt, because the data on the other nodes would grow by more than half: "+
			"add nodes, or if the others have enough memory, run 'understudy node remove' for each dead node", NodeNames(replaced))
	}
	owners, err := placeGroups(m, members[:placed])
	if err != nil {
		return m, err
	}
	goal := m.WithOwners(owners)
	goal.Moves = nil
	goal.DirectoryOwners, err = placeDirectory(members, alive)
	return goal, err
}

// placeGroups returns the owners of all groups. Spare groups are placed separately, so that they do not count toward
// any node's share of the data. Groups that a change is about to use are not spare here.
func placeGroups(m ring.Map, members []ring.Member) ([][]ring.NodeID, error) {
	used := m.Span()
	if m.Resizing() && m.Resize.Partitions <= len(m.Owners) {
		used = max(used, m.Resize.Partitions)
	}
	owners, err := place(members, used, m.Replicas)
	if err != nil || used == len(m.Owners) {
		return owners, err
	}
	all, err := place(members, len(m.Owners), m.Replicas)
	if err != nil {
		return nil, err
	}
	return append(owners, all[used:]...), nil
}

// activeMembers returns the active members, of which the first so many are not dead.
func activeMembers(m ring.Map) (members []ring.Member, alive int) {
	var dead []ring.Member
	for _, member := range m.Members {
		switch {
		case member.State != ring.Active:
		case m.Dead(member):
			dead = append(dead, member)
		default:
			members = append(members, member)
		}
	}
	return append(members, dead...), len(members)
}

// The directory has so many replicas in a small cluster, and in one with at least as many members as
// the second number.
const (
	smallDirectory = 3
	largeDirectory = 5
)

// placeDirectory returns the owners of the directory among members of which the first so many are
// alive. The death of a member never takes a replica from one that lives.
func placeDirectory(members []ring.Member, alive int) ([]ring.NodeID, error) {
	replicas := min(smallDirectory, len(members))
	if len(members) >= largeDirectory {
		replicas = min(max(replicas, alive), largeDirectory)
	}
	owners, err := place(members[:max(alive, replicas)], 1, replicas)
	if err != nil {
		return nil, err
	}
	return owners[0], nil
}

func place(members []ring.Member, partitions, replicas int) ([][]ring.NodeID, error) {
	owners, err := ring.Place(ring.Config{Members: members, Partitions: partitions, Replicas: replicas})
	spreadLeaders(owners)
	return owners, err
}

// spreadLeaders puts another owner first wherever that leads at least two partitions fewer. The ring limits
// only how many a node leads at most.
func spreadLeaders(partitions [][]ring.NodeID) {
	leads := map[ring.NodeID]int{}
	for _, owners := range partitions {
		leads[owners[0]]++
	}
	for changed := true; changed; {
		changed = false
		for _, owners := range partitions {
			for i, other := range owners {
				if leads[other]+1 < leads[owners[0]] {
					leads[owners[0]]--
					leads[other]++
					owners[0], owners[i], changed = other, owners[0], true
				}
			}
		}
	}
}
