package cluster_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// outage runs a plan. It returns the longest time for which partition 0 answered no client after its first answer, and
// the number of hints that the harness sent.
func outage(t *testing.T, p plan.Plan) (longest time.Duration, hints int) {
	t.Helper()
	var last time.Duration
	report := cluster.Run(p, func(e *sim.Event) {
		if e.Kind != sim.Sent || e.At > p.Duration {
			return
		}
		switch m := e.Message.(type) {
		case peer.NodeEnded:
			if e.From.Name == "" {
				hints++
			}
		case message.Response:
			if m.Outcome == message.Done && e.From.Name == message.PeerName(wire.Group(0)) {
				if last > 0 {
					longest = max(longest, e.At-last)
				}
				last = e.At
			}
		}
	})
	if report.Verdict != check.Pass {
		t.Errorf("%v", report)
	}
	return max(longest, p.Duration-last), hints
}

// If both followers get a hint, failover is fast. Otherwise it takes an election timeout.
func TestFailoverTime(t *testing.T) {
	seen := map[bool]bool{}
	for seed := range sim.Seed(10) {
		p := plan.Draw(calm, seed)
		p.Strikes = []plan.Strike{{At: 2 * time.Second, For: 3 * time.Second, Kind: plan.Crash, Target: plan.LeaderOf(0)}}
		took, hints := outage(t, p)
		hinted := hints == 2
		seen[hinted] = true
		if (hinted && took > 650*time.Millisecond) || (!hinted && took < 900*time.Millisecond) {
			t.Errorf("seed %d: no answer for %v, with %d hints", seed, took, hints)
		}
	}
	if len(seen) < 2 {
		t.Error("hints are always there, or always missing")
	}
}

// After a restart, the election timeout runs while the journal is being read.
func TestRestartTime(t *testing.T) {
	for seed := range sim.Seed(5) {
		p := plan.Draw(calm, seed)
		p.Disk.Open = 150 * time.Millisecond
		for n := range 3 {
			p.Strikes = append(p.Strikes, plan.Strike{At: 3 * time.Second, For: time.Millisecond, Kind: plan.Crash, Target: plan.On(n + 1)})
		}
		if took, _ := outage(t, p); took < time.Second || took > 1300*time.Millisecond {
			t.Errorf("seed %d: no answer for %v", seed, took)
		}
	}
}
