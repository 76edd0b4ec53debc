package plan_test

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func hasInitCluster(p plan.Plan) bool {
	want := plan.Cluster{Nodes: 3, Partitions: 1, Replication: directory.DefaultReplicas, Auto: true}
	return p.Cluster == want && p.Elastic.Start == plan.FromInit
}

// allowsInit reports whether the cluster that init creates is within the ranges of a scenario, and provides what the
// scenario tests.
func allowsInit(s plan.Scenario) bool {
	aboutStaticMembers := []string{"clocks-and-members", "moving-members", "quick-returns"}
	has := func(r plan.Range, n int) bool { return r.Min <= n && n <= r.Max }
	inRange := has(s.Cluster.Nodes, 3) && has(s.Cluster.Partitions, 1) && has(s.Cluster.Replication, 3)
	startsOtherwise := s.Elastic.Start == plan.FromStatic || s.Elastic.Start == plan.FromIncomplete
	return s.Name == library.Combined || (inRange && !startsOtherwise && len(s.Drills) == 0 && !slices.Contains(aboutStaticMembers, s.Name))
}

// At least a third of the plans run on the cluster that users get, even in a short campaign.
func TestShareOfInitClusters(t *testing.T) {
	for _, s := range library.All() {
		if !s.Init && !allowsInit(s) {
			continue
		}
		count := 0
		for seed := sim.Seed(1); seed <= 12; seed++ {
			p := plan.Draw(s, seed)
			if err := p.Validate(); err != nil {
				t.Fatalf("%s, seed %d: %v", s.Name, seed, err)
			}
			if hasInitCluster(p) {
				count++
				if !s.Elastic.Enabled() && p.Elastic.Grace != directory.DefaultGrace {
					t.Errorf("%s, seed %d: the grace period is %v", s.Name, seed, p.Elastic.Grace)
				}
			}
			if seed > 1 && 3*count < int(seed) {
				t.Errorf("%s: only %d of the first %d plans have the cluster of init; add init: true to the scenario", s.Name, count, seed)
				break
			}
		}
	}
}

// The other seeds, other node counts and files without the field keep the cluster that the scenario describes.
func TestInitChangesOnlyItsOwnPlans(t *testing.T) {
	with, without, five := everything(t), everything(t), everything(t)
	without.Init, five.NodesOverride = false, 5
	for seed := range sim.Seed(20) {
		p, plain := plan.Draw(with, seed), plan.Draw(without, seed)
		if plain.Elastic.Enabled() || plan.Draw(five, seed).Cluster.Nodes != 5 {
			t.Errorf("seed %d has replaced the cluster", seed)
		}
		if !hasInitCluster(p) && string(p.Encode()) != string(plain.Encode()) {
			t.Errorf("seed %d has changed:\n%s", seed, p.Encode())
		}
	}
}

// The checks must know that keys can move if a cluster may outgrow its one partition.
func TestAutomaticPartitionCount(t *testing.T) {
	for _, c := range []struct {
		name          string
		spare, factor int
		want          int
	}{{"three nodes", 0, 3, 1}, {"a fourth node", 1, 3, 16}, {"a lower factor", 0, 2, 16}} {
		p := plan.Draw(everything(t), 2)
		p.Elastic.Spare, p.Strikes = c.spare, []plan.Strike{{Kind: plan.ChangeFactor, Factor: c.factor}}
		if p.MostPartitions() != c.want || p.Resizes() != (c.want > 1) {
			t.Errorf("%s: up to %d partitions, resizes %v", c.name, p.MostPartitions(), p.Resizes())
		}
	}
}
