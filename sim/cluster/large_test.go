package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Campaigns leave the scenario with 100 nodes out, so this test runs one seed of it.
func TestLargeCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates 100 nodes")
	}
	s, err := library.Find(library.Large)
	if err != nil {
		t.Fatal(err)
	}
	r, atOnce := newRun(plan.Draw(s, 1)), 0
	report := r.execute([]func(*sim.Event){func(e *sim.Event) {
		if change, is := e.Message.(MapChange); is && e.Kind == sim.Shown {
			held, lost := change.After.Held(), 0
			for _, n := range r.fleet.lost {
				lost += min(held[ring.NodeID(n)], 1)
			}
			atOnce = max(atOnce, lost)
		}
	}})
	if report.Verdict != check.Pass {
		t.Fatal(report)
	}
	for _, kind := range []plan.FaultKind{plan.LoseNode, plan.LoseVolume, plan.Replace} {
		if r.strikes[kind] < 2 {
			t.Errorf("%s was injected %d times, want at least 2", kind, r.strikes[kind])
		}
	}
	t.Logf("%d nodes were lost, and up to %d of them still held replicas at the same time", len(r.fleet.lost), atOnce)
	if atOnce < 3 {
		t.Error("fewer than 3 losses overlapped")
	}
}
