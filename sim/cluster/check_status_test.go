package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// quiesced executes a run, and returns the status and the map that node 1 reported at the end.
func idleRun(t *testing.T) (r *run, status wire.NodeStatus, places wire.ClusterMap) {
	r = newRun(plan.Draw(leaderCrashes, 1))
	report := r.execute([]func(*sim.Event){func(e *sim.Event) {
		if e.Kind != sim.Sent || e.Node != 1 || e.To != (actors.Ref{}) {
			return
		}
		switch m := e.Message.(type) {
		case wire.NodeStatus:
			status = m
		case wire.ClusterMap:
			places = m
		}
	}})
	if report.Verdict != check.Pass || len(status.Replicas) == 0 || len(places.Leaders) == 0 {
		t.Fatalf("%v; node 1 says %+v, and %+v", report, status, places)
	}
	return r, status, places
}

func TestWrongStatus(t *testing.T) {
	r, status, places := idleRun(t)
	for _, lie := range []struct {
		tell func(*wire.NodeStatus, *wire.ClusterMap)
		want string // expected text of the violation
	}{
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Recovered = false }, "has not read its journal"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Waiting = true }, "is waiting to be admitted"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Leaving = true }, "is shutting down"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Stuck = true }, "disk is not responding"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Hearings[0].Silent = true }, "node 2 is unreachable"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Replicas = nil }, "no status for its replica of partition 0"},
		{func(s *wire.NodeStatus, _ *wire.ClusterMap) { s.Replicas[0].Raft.Commit++ }, "commit index"},
		{func(_ *wire.NodeStatus, m *wire.ClusterMap) { m.Leaders = []ring.NodeID{0} }, "node 0 leads"},
		{func(_ *wire.NodeStatus, m *wire.ClusterMap) { m.Owners = [][]ring.NodeID{{1, 2}} }, "is on nodes [1 2] ("},
	} {
		s, m := status, places
		s.Hearings, s.Replicas = slices.Clone(s.Hearings), slices.Clone(s.Replicas)
		lie.tell(&s, &m)
		r.violations = nil
		r.checkAnswer(1, s)
		r.checkAnswer(1, m)
		if len(r.violations) != 1 || r.violations[0].Check != check.StatusTrue || !strings.Contains(r.violations[0].Text, lie.want) {
			t.Errorf("want one complaint with %q, not %v", lie.want, r.violations)
		}
	}
}

func TestStatusOfDownNode(t *testing.T) {
	r, status, _ := idleRun(t)
	r.world.Crash(2)
	r.checkAnswer(1, status)
	if len(r.violations) != 1 || !strings.Contains(r.violations[0].Text, "node 2 is alive") {
		t.Errorf("node 1 says of node 2, which is down, that it lives: %v", r.violations)
	}
}

func TestStatusWithoutAnswer(t *testing.T) {
	r, _, _ := idleRun(t)
	r.world.Pause(2)
	r.checkStatus()
	if len(r.violations) == 0 || !strings.HasPrefix(r.violations[0].Text, "only 6 of 9 status requests") {
		t.Errorf("found %v", r.violations)
	}
}

// Servers keep as much log and journal as their settings allow. The checks fail if they assume lower limits.
func TestLogNotCompacted(t *testing.T) {
	skipIfShort(t)
	small := plan.Limits{Snapshot: 5000, Trailing: 3000, Generation: 20000}
	for _, c := range []struct {
		name  string
		allow plan.Limits // the limits that the checks assume; the servers ran with small
		rule  string      // the check that must fail, or empty
		want  string
	}{
		{"what is allowed", small, "", ""},
		{"a log from before its snapshot", plan.Limits{Snapshot: 5000, Trailing: 1, Generation: 20000}, check.LogsCompacted, "that its snapshot covers"},
		{"a log behind its snapshot", plan.Limits{Snapshot: 1, Trailing: 3000, Generation: 20000}, check.LogsCompacted, "after its snapshot"},
		{"entries that no snapshot replaces", plan.Limits{Snapshot: 5000, Trailing: 3000, Generation: 1}, check.JournalsCompacted, "that no snapshot covers"},
		{"a journal that is not rewritten", plan.Limits{Snapshot: 5000, Trailing: 3000, Generation: 1}, check.JournalsCompacted, "has not compacted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Limits = small
			r := newRun(p)
			if report := r.execute(nil); report.Verdict != check.Pass {
				t.Fatal(report)
			}
			// A log may be as long as its snapshot, and may just have been replaced. So the checks see it at several lengths.
			for range 6 {
				r.plan.Limits = small
				for range 15 {
					r.checkProgress()
				}
				r.checkConvergence()
				r.checkQuiesced()
				r.plan.Limits = c.allow
				r.checkJournals()
				r.checkStatus()
			}
			told := func(v check.Violation) bool { return v.Check == c.rule && strings.Contains(v.Text, c.want) }
			if (c.rule == "" && len(r.violations) > 0) || (c.rule != "" && !slices.ContainsFunc(r.violations, told)) {
				t.Errorf("want a complaint of %q with %q, not %v", c.rule, c.want, r.violations)
			}
		})
	}
}

// An entry that is larger than a generation makes the journal request snapshots before the entry is applied, so no
// snapshot covers it.
func TestEntryLargerThanGeneration(t *testing.T) {
	skipIfShort(t)
	long := leaderCrashes
	long.Duration, long.Faults = 5*time.Second, nil
	long.Workload.Pause, long.Workload.Reads, long.Workload.Long = 100*time.Millisecond, 0.2, 0.5
	long.Workload.Keys = plan.Range{Min: 12, Max: 12}
	long.Cluster.Partitions = plan.Range{Min: 4, Max: 4}
	for seed := range sim.Seed(20) {
		p := plan.Draw(long, seed)
		p.Limits = plan.Limits{Snapshot: 20_000, Trailing: 200, Generation: 6000}
		if report := Run(p); report.Verdict != check.Pass {
			t.Errorf("%v", report)
		}
	}
}
