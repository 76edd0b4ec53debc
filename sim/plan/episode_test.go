package plan_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestThirtySeedsGiveEveryFaultToEveryRole(t *testing.T) {
	for name, want := range map[string]int{"roles-of-three": 16 * 4, "roles-of-five": 18 * 4, "roles-of-six": 18 * 5, "roles-with-spares": 18 * 5} {
		s, err := library.Find(name)
		if err != nil {
			t.Fatal(err)
		}
		cases := map[plan.Absence]bool{}
		for seed := range sim.Seed(30) {
			p := plan.Draw(s, 77+seed)
			got, err := plan.Parse("plan.yaml", p.Encode())
			if err != nil || !reflect.DeepEqual(normal(got), normal(p)) || len(p.LastingPeriods()) != 3 {
				t.Fatalf("%v\n%s", err, p.Encode())
			}
			for _, a := range p.Absent {
				cases[plan.Absence{Role: a.Role, Kind: a.Kind, Links: a.Links, Cut: a.Cut}] = true
			}
		}
		if len(cases) != want {
			t.Errorf("%s has %d cases, want %d", name, len(cases), want)
		}
	}
}

func TestRolesSelectServersAndLinks(t *testing.T) {
	m := ring.Map{Owners: [][]ring.NodeID{{1, 2, 3}, {2, 4, 5}}, DirectoryOwners: []ring.NodeID{1, 3, 4}, SentinelMaster: 2}
	for id := range ring.NodeID(5) {
		m.Members = append(m.Members, ring.Member{ID: id + 1})
	}
	leaders := map[int]ring.NodeID{0: 1, 1: 5, ring.Directory: 3}
	for _, test := range []struct {
		absence plan.Absence
		node    int
		cut     []int
	}{
		{plan.Absence{Role: plan.SentinelMaster, Links: plan.TwoLinks}, 2, []int{4, 5}},
		{plan.Absence{Role: plan.SentinelMaster, Links: plan.AllButOneLink}, 2, []int{1, 4, 5}},
		{plan.Absence{Role: plan.PartitionLeader, Partition: 1}, 5, []int{1, 2, 3, 4}},
		{plan.Absence{Role: plan.DirectoryLeader, Links: plan.OneLink}, 3, []int{1}},
		{plan.Absence{Role: plan.Follower, Partition: 1, Pick: 2, Links: plan.OneLink}, 4, []int{5}},
		{plan.Absence{Role: plan.NoReplica, Links: plan.OneLink}, 4, []int{1}},
	} {
		test.absence.Kind = plan.CutOff
		a := test.absence.Resolve(m, func(p int) ring.NodeID { return leaders[p] })
		cut := slices.DeleteFunc([]int{1, 2, 3, 4, 5}, func(n int) bool { return n == a.Node || !a.Affects(n, a.Node) })
		if a.Node != test.node || !slices.Equal(cut, test.cut) {
			t.Errorf("%+v cuts node %d from %v", test.absence, a.Node, cut)
		}
	}
}
