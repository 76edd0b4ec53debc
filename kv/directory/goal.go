package directory

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// Goal returns the target placement: m with the owners that its groups should have, and without moves. The ring places
// the groups on the active members that are not dead. Dead members are used only if there are too few others. Then the
// map's exceptions apply. The goal does not depend on the moves, so it stays the same while groups move toward it.
//
// All data is in memory, so rebuilding the replicas after a large loss could exhaust the memory of the remaining nodes.
// If their shares would grow by more than half on average, Goal returns an error that asks an operator to decide.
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
	if len(m.Balance.Exceptions) > 0 {
		owners = newPlacement(m, owners).owners
	}
	goal := m.WithOwners(owners)
	goal.Moves = nil
	goal.DirectoryOwners, err = placeDirectory(members, alive)
	if err == nil && m.Settings.Directory == ring.MatchedDirectory {
		goal.DirectoryOwners, err = matchDirectory(goal, members[:alive])
	}
	return goal, err
}

// placeGroups returns the owners of all groups. Spare groups, which hold no keys, are placed separately, so that they
// do not count toward any node's share of the data. Groups that a change of the partition count is about to use do not
// count as spare here.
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

// activeMembers returns the active members. The first alive of them are not dead.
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

// The directory group has smallDirectory replicas, or largeDirectory replicas in a cluster with at least that many
// members.
const (
	smallDirectory = 3
	largeDirectory = 5
)

// placeDirectory returns the owners of the directory group under [ring.FixedDirectory]. The first alive of members are not
// dead. The death of a member never moves a replica off a live member.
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

// spreadLeaders makes another owner a partition's preferred leader if that owner leads at least two fewer partitions
// than the current one. This is needed because the ring enforces only an upper bound per node.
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
