package directory

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

// zoneLayouts returns every division of n nodes into zones of at most largest nodes, as one letter for each node.
func zoneLayouts(n, largest int, first rune) (layouts []string) {
	if n == 0 {
		return []string{""}
	}
	for size := 1; size <= min(n, largest); size++ {
		for _, rest := range zoneLayouts(n-size, size, first+1) {
			layouts = append(layouts, strings.Repeat(string(first), size)+rest)
		}
	}
	return layouts
}

// zonedMap returns a map with one member for each letter of layout. The letter a stands for a node without a zone.
func zonedMap(t *testing.T, layout string, partitions, factor int) ring.Map {
	var members []ring.Member
	for i, zone := range layout {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Zone: strings.Trim(string(zone), "a")})
	}
	m, err := FirstMap(1, "", members, partitions, ring.Settings{Replicas: factor})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// weakness describes a failure that only the directory group does not survive, or returns "".
func weakness(m ring.Map) string {
	spare := func(lostZone string, groups ...[]ring.NodeID) int {
		least := ring.MaxVoters
		for _, owners := range groups {
			left := slices.DeleteFunc(slices.Clone(owners), func(id ring.NodeID) bool {
				return m.Members[id-1].Down || m.Members[id-1].Zone == lostZone
			})
			least = min(least, len(left)-len(owners)/2-1)
		}
		return least
	}
	if want := spare("none", m.Owners...); want >= 0 && spare("none", m.DirectoryOwners) < want {
		return fmt.Sprint(want, " nodes")
	}
	for _, member := range m.Members {
		if spare(member.Zone, m.DirectoryOwners) < 0 && spare(member.Zone, m.Owners...) >= 0 {
			return fmt.Sprintf("zone %q", member.Zone)
		}
	}
	return ""
}

// checkMatched returns an error unless the matched placement of m is strong enough, and changes nothing without need.
func checkMatched(m ring.Map) error {
	fixed, err := Goal(m)
	if err != nil {
		return nil // too many nodes are dead
	}
	m.Settings.Directory = ring.MatchedDirectory
	goal, err := Goal(m)
	members, alive := activeMembers(m)
	zones := map[string]bool{}
	for _, member := range members[:alive] {
		zones[member.Zone] = true
	}
	needsSingleReplica := m.Replicas == 1 && len(zones) <= 2
	switch owners := goal.DirectoryOwners; {
	case err != nil:
		return err
	case weakness(goal) != "" && !needsSingleReplica:
		return fmt.Errorf("the directory group %d does not survive the loss of %s", owners, weakness(goal))
	case len(owners) < min(smallDirectory, len(members)):
		return fmt.Errorf("the directory group %d is too small", owners)
	case weakness(fixed) == "" && !slices.Equal(owners, fixed.DirectoryOwners):
		return fmt.Errorf("the directory group moves from %d to %d without need", fixed.DirectoryOwners, owners)
	case !reflect.DeepEqual(goal.Owners, fixed.Owners):
		return fmt.Errorf("the partitions move from %d to %d", fixed.Owners, goal.Owners)
	}
	return goal.Validate()
}

func TestMatchedDirectoryIsAsStrongAsThePartitions(t *testing.T) {
	most, counts := 9, []int{1, 16}
	if testing.Short() {
		most, counts = 7, []int{2}
	}
	for n := 1; n <= most; n++ {
		for _, layout := range zoneLayouts(n, n, 'a') {
			for factor := 1; factor <= n; factor++ {
				for _, partitions := range counts {
					m := zonedMap(t, layout, partitions, factor)
					for dead, next := range []int{n / 2, n - 1, 0} {
						if err := checkMatched(m); err != nil {
							t.Fatalf("zones %s, factor %d, %d partitions, %d dead: %v", layout, factor, partitions, dead, err)
						}
						m.Members[next].Down, m.Members[next].Downtime = true, DefaultGrace
					}
				}
			}
		}
	}
}

func TestDirectoryPlacementChangesOnlyOnRequest(t *testing.T) {
	old, raise := steps(Steps{Level: matchedLevel - 1}), steps(Steps{Level: matchedLevel})
	request := set(ring.Settings{Directory: ring.MatchedDirectory})
	for _, test := range []struct {
		name     string
		commands []Command
		replicas int
	}{
		{"upgraded", []Command{old, raise}, 5},
		{"requested too early", []Command{old, request, raise}, 5},
		{"requested", []Command{old, raise, request}, 7},
		{"reverted", []Command{raise, request, set(ring.Settings{Directory: ring.FixedDirectory})}, 5},
		{"new", []Command{steps(Steps{Level: matchedLevel, MatchDirectory: true})}, 7},
	} {
		for i, c := range test.commands {
			test.commands[i], _ = DecodeCommand(c.AppendTo(nil))
		}
		goal, err := Goal(cluster(t, 7, append(test.commands, set(ring.Settings{Replicas: 7}))...))
		if err != nil || len(goal.DirectoryOwners) != test.replicas {
			t.Errorf("%s: the directory group is on %d (%v), want %d replicas", test.name, goal.DirectoryOwners, err, test.replicas)
		}
	}
	if _, refusal := Apply(cluster(t, 3, raise), set(ring.Settings{Directory: ring.MatchedDirectory + 1})); refusal == nil {
		t.Error("an unknown placement was accepted")
	}
}
