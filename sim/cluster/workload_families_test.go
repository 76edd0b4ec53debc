package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Pipelines that keep their order only by key reorder their commands, even without faults. A client then sees a later
// write without an earlier one, which only a check of several keys together can notice.
func TestReorderedPipelinesAreFound(t *testing.T) {
	skipIfShort(t)
	s := leaderCrashes
	s.Duration, s.Faults, s.Cluster.Partitions = time.Second, nil, plan.Range{Min: 4, Max: 4}
	s.Workload.Ahead, s.Workload.Spanning, s.Workload.Ordered = 6, 1, 1
	s.Network.Reorder = 0.2
	for seed := range sim.Seed(10) {
		r := newRun(plan.Draw(s, seed))
		r.parts.unorderedPipelines = true
		report := r.execute(nil)
		if report.Verdict == check.Pass {
			continue
		}
		if v := report.Violations[0]; v.Check != check.Linearizability || !strings.HasPrefix(report.Judgement.Key, "<") {
			t.Fatalf("seed %d: want a family without an order, got %v", seed, v)
		}
		if ordered := Run(r.plan); ordered.Verdict != check.Pass {
			t.Errorf("with ordered pipelines: %v", ordered)
		}
		unexplained, _ := report.Judgement.Unexplained()
		t.Logf("seed %d: %v", seed, unexplained)
		return
	}
	t.Error("no reordering was found in 10 seeds")
}

func TestFamiliesAvoidTheDatabasesOfOtherWorkloads(t *testing.T) {
	for _, c := range []struct {
		name   string
		plan   plan.Plan
		lastDB uint8
	}{
		{"alone", plan.Plan{}, 13},
		{"beside tracking and publishing", plan.Plan{Work: plan.Work{Tracking: 0.1, Publishing: 0.1}}, 7},
		{"beside publishing", plan.Plan{Work: plan.Work{Publishing: 0.1}}, 9},
		{"beside eviction", plan.Plan{Work: plan.Work{Evicting: 0.1}}, 9},
		{"beside ballast", plan.Plan{Limits: plan.Limits{Memory: 1 << 20}}, 11},
	} {
		if got := check.PrivateDatabases[privatePairs(&c.plan)-1][1]; got != c.lastDB {
			t.Errorf("%s: the last database of a family is %d, want %d", c.name, got, c.lastDB)
		}
	}
}
