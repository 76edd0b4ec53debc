package check

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// mayDepart reports whether a matched directory group can have a reason to differ from the fixed placement.
func mayDepart(m ring.Map) bool {
	return m.Replicas > largeDirectory || len(zoneNames(m)) > 1
}

func zoneNames(m ring.Map) (names []string) {
	for _, member := range m.Members {
		if member.State == ring.Active && !dead(m, member) && !slices.Contains(names, member.Zone) {
			names = append(names, member.Zone)
		}
	}
	return names
}

// mustMatchPartitions checks that the directory group tolerates as many failed nodes as the partitions, and the loss of every
// zone that they all survive.
func (d *Directory) mustMatchPartitions() {
	m, g := d.newest, d.group(ring.Directory)
	// spare returns how many voters beyond a majority the directory group and the weakest partition have.
	spare := func(remains func(ring.Member) bool) (directory, partitions int) {
		of := func(owners []ring.NodeID) int { return count(m, owners, remains) - len(owners)/2 - 1 }
		partitions = ring.MaxVoters
		for _, owners := range m.Owners[:m.Span()] {
			partitions = min(partitions, of(owners))
		}
		return of(m.DirectoryOwners), partitions
	}
	if has, want := spare(func(o ring.Member) bool { return !dead(m, o) }); has < want {
		d.consensus.violate(PlacedWell, g, "its owners %d have a failure tolerance of %d, but the partitions have %d", m.DirectoryOwners, has, want)
	}
	zones := zoneNames(m)
	if m.Replicas == 1 && len(zones) == 2 { // the directory group keeps three replicas, so it depends on one of the zones
		return
	}
	for _, zone := range zones {
		if has, want := spare(func(o ring.Member) bool { return !dead(m, o) && o.Zone != zone }); has < 0 && want >= 0 {
			d.consensus.violate(PlacedWell, g, "its owners %d have no majority without zone %q, but all partitions do", m.DirectoryOwners, zone)
		}
	}
}
