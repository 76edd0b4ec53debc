package check

import "github.com/understudy-kv/understudy/ring"

// largeDirectory is the number of replicas of the directory group, if at least that many active members are alive.
const largeDirectory = 5

// Settled checks the placement once the controller has nothing left to do. It does not use the code that computes the
// placement, except to subtract the exceptions.
func (d *Directory) Settled() {
	m := d.newest
	alive := func(o ring.Member) bool { return o.State == ring.Active && !dead(m, o) }
	living, active := 0, 0
	for _, member := range m.Members {
		living, active = living+int(number(alive(member))), active+int(number(member.State == ring.Active))
	}
	// Exceptions depart from equal shares on purpose, so the shares are counted without them ([exempt.UnequalShares]).
	held, byRing := map[ring.NodeID]int{}, m
	if len(m.Balance.Exceptions) > 0 {
		byRing = ringPlacement(m)
	}
	for p := range m.Groups() {
		owners, want := m.OwnersOf(p), min(m.Settings.Replicas, living)
		switch {
		case p < m.Partitions():
			for _, id := range byRing.Owners[p] {
				held[id]++
			}
		case p != ring.Directory: // a group beyond the partition count holds no keys
		case m.Settings.Directory == ring.MatchedDirectory && len(owners) == min(max(m.Replicas, smallDirectory), living) && mayDepart(m):
			want = len(owners)
		case active >= largeDirectory:
			want = min(largeDirectory, living)
		default:
			want = min(smallDirectory, living)
		}
		if has := count(m, owners, alive); has != want {
			d.consensus.violate(PlacedWell, d.group(p), "%d of its owners %d are active and alive, but it needs %d of the %d active, live members", has, owners, want, living)
		}
	}
	if m.Settings.Directory == ring.MatchedDirectory {
		d.mustMatchPartitions()
	}
	for _, member := range m.Members {
		fair := fairShare(m, member.Zone, held, living)
		if n := held[member.ID]; n > fair+fair/8+1 {
			d.violate(PlacedWell, Node(member.ID), "node %d holds %d replicas, but its fair share is %d", member.ID, n, fair)
		}
	}
}

// fairShare returns how many replicas a node should hold. Each partition is spread over the zones, so with several zones a
// node can be compared only with the other nodes of its zone.
func fairShare(m ring.Map, zone string, held map[ring.NodeID]int, living int) int {
	fair := (m.Partitions()*m.Replicas + living - 1) / max(living, 1)
	if len(zoneNames(m)) < 2 {
		return fair
	}
	nodes, replicas := 0, 0
	for _, member := range m.Members {
		if member.Zone == zone && member.State == ring.Active && !dead(m, member) {
			nodes, replicas = nodes+1, replicas+held[member.ID]
		}
	}
	return max(fair, (replicas+nodes-1)/max(nodes, 1))
}
