package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// often returns many repetitions of a strike.
func often(s plan.Strike) (list []plan.Strike) {
	for i := range time.Duration(frequent) {
		s.At = 3*time.Second + i*time.Second/2
		list = append(list, s)
	}
	return list
}

// calmPlan returns a plan with three servers, and no faults other than the given strikes.
func calmPlan(strikes ...plan.Strike) plan.Plan {
	calm := leaderCrashes
	calm.Faults = nil
	p := plan.Draw(calm, 1)
	p.Strikes = strikes
	return p
}

// A run in which the faults of its plan did not happen proves nothing.
func TestVacuousRun(t *testing.T) {
	skipIfShort(t)
	down := plan.Strike{At: 2 * time.Second, For: 7 * time.Second, Kind: plan.Crash, Target: plan.On(1)}
	pauses := often(plan.Strike{For: time.Second, Kind: plan.Pause, Target: plan.On(1)})
	single := calmPlan(append([]plan.Strike{down}, pauses...)...)
	single.Cluster.Nodes, single.Cluster.Replication = 1, 1
	silent := calmPlan()
	silent.Work.Only = []plan.Selection{{Client: 1, Operations: []plan.Range{{Min: 0, Max: 0}}}}
	for name, c := range map[string]struct { // any order: the runs are independent
		plan    plan.Plan
		missing []string
	}{
		"a pause of a server that is down each time": {single, []string{"pause"}},
		"cuts that are over before a packet comes": {
			calmPlan(often(plan.Strike{For: 1, Kind: plan.CutLink, Target: plan.On(1), To: 2})...), []string{"cut-link"},
		},
		"cuts that last": {
			calmPlan(often(plan.Strike{For: time.Second, Kind: plan.CutLink, Target: plan.On(1), To: 2})...), nil,
		},
		"a cut that comes once":        {calmPlan(plan.Strike{At: time.Second, For: 1, Kind: plan.CutLink, Target: plan.On(1), To: 2}), nil},
		"clients that never ask":       {silent, []string{"a reply to a client"}},
		"a file that is never written": {calmPlan(often(plan.Strike{For: time.Second, Kind: plan.FailFile, Target: plan.On(1)})...), nil},
	} {
		want := check.Pass
		if len(c.missing) > 0 {
			want = check.Vacuous
		}
		if report := Run(c.plan); report.Verdict != want || !slices.Equal(report.Missing, c.missing) {
			t.Errorf("%s: %v, want %v", name, report, c.missing)
		}
	}
}

// A fault that waits for a write does not count as injected if no write comes.
func TestStrikeWithoutTarget(t *testing.T) {
	skipIfShort(t)
	written := calmPlan(often(plan.Strike{For: time.Second, Kind: plan.FailFile, Target: plan.On(1)})...)
	written.Limits.Snapshot = 500
	for name, c := range map[string]struct { // any order: the runs are independent
		plan plan.Plan
		want bool
	}{
		"files that are written": {written, true},
		"none":                   {calmPlan(often(plan.Strike{For: time.Second, Kind: plan.FailFile, Target: plan.On(1)})...), false},
	} {
		report := Run(c.plan)
		struck := slices.ContainsFunc(report.Faults, func(c Count) bool { return c.Name == string(plan.FailFile) })
		if struck != c.want || report.Verdict != check.Pass {
			t.Errorf("%s: %v, %v", name, report, report.Faults)
		}
	}
}

// A strike that damages a snapshot picks a server that has a snapshot.
func TestFaultSearchesTarget(t *testing.T) {
	skipIfShort(t)
	elsewhere := 0
	for seed := range sim.Seed(5) {
		wide := leaderCrashes
		wide.Faults, wide.Cluster.Nodes = nil, plan.Range{Min: 5, Max: 5}
		for target := 1; target <= 5; target++ {
			p := plan.Draw(wide, seed)
			p.Limits.Snapshot = 2000
			p.Strikes = []plan.Strike{{At: 5 * time.Second, For: time.Second, Kind: plan.LoseSnapshot, Target: plan.On(target)}}
			report := Run(p)
			struck := report.Plan.Strikes[0].Struck
			if report.Verdict != check.Pass || struck == 0 {
				t.Errorf("seed %d, on %d: %v, struck %d", seed, target, report, struck)
			}
			if struck != target {
				elsewhere++
			}
		}
	}
	if elsewhere != 10 { // two of the five servers hold no replica
		t.Errorf("%d of 25 strikes were moved", elsewhere)
	}
}
