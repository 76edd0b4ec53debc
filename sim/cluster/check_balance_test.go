package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestBalancingMeetsEveryFault(t *testing.T) {
	s, err := library.Find("balancing-everything")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range plan.Kinds() {
		// Only static clusters take change-members, and the start of a cluster brings its own upgrades.
		if !slices.Contains(s.Kinds(), kind) && kind != plan.ChangeMembers && kind != plan.Upgrade {
			t.Errorf("the scenario lacks the fault %v", kind)
		}
	}
}

// The data and the load of the scenarios must make the controller act while faults can still strike.
func TestScenariosCauseBalancing(t *testing.T) {
	skipIfShort(t)
	r := startedRun(t, "balancing-everything", 1, func(p *plan.Plan) {
		p.Cluster = plan.Cluster{Nodes: 5, Partitions: 8, Replication: 3, Fill: 85, Large: 1}
		p.Elastic.Start, p.Strikes, p.Work.Skewed = plan.FromMembers, nil, 0.5
	})
	hasMovedBoth := func() bool { return r.balanced.replicas > 0 && r.balanced.leaders > 0 }
	if !r.waitFor(hasMovedBoth, r.plan.Duration) || len(r.violations) > 0 {
		t.Errorf("balanced %+v with the violations %v", r.balanced, r.violations)
	}
}

func TestBalanceChecksCanFail(t *testing.T) {
	skipIfShort(t)
	r := startedRun(t, "balanced-memory", 1, func(p *plan.Plan) {
		p.Cluster = plan.Cluster{Nodes: 4, Partitions: 4, Replication: 3, Zones: 3, Fill: 30}
		p.Duration, p.Strikes = 3*time.Second, nil
	})
	expect := func(rule string) {
		t.Helper()
		if !slices.ContainsFunc(r.violations, func(v check.Violation) bool { return v.Check == rule }) {
			t.Errorf("got %v, want %s", r.violations, rule)
		}
		r.violations = nil
	}
	propose := func(steps directory.Steps) {
		steps.Epoch = r.newestMap().Epoch
		r.monitor.decisions.controller.StepsProposed(r.leaderOf(ring.Directory), steps)
	}
	r.world.Run(fillTime + 2*reportAge)

	// Node 4 shares its zone with another node, and has more memory than the check assumes.
	r.memory.small, r.memory.smallLimit = []actors.NodeID{4}, r.loadsOf(r.newestMap().Owners)[4]
	r.checkRelieved()
	expect(check.BalanceRelieves)

	propose(directory.Steps{Balance: &ring.Balance{Mode: ring.BalanceOff}})
	expect(check.BalanceRests)

	r.moveReplica(&plan.Strike{}, 4)
	r.world.Run(2 * idleTime)
	e := r.newestMap().Balance.Exceptions[0]
	third := ring.Without(r.newestMap().Owners[e.Partition], []ring.NodeID{e.To})[0]
	propose(directory.Steps{Moves: []ring.Move{{Partition: e.Partition, To: []ring.NodeID{e.From, e.To, third}}}})
	expect(check.BalanceSafe)
}
