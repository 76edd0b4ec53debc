package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each of these stores has one planted bug.
type (
	hidesReleases   struct{ peer.Store }
	refusesReleases struct{ peer.Store }
)

func (s hidesReleases) IsStep(command []byte) (step, release bool) {
	step, _ = store.IsStep(command)
	return step, false
}

func (refusesReleases) StartApply(raft.Entry) peer.Job { return nil }

func (s refusesReleases) Apply(e raft.Entry) []byte {
	if _, release := store.IsStep(e.Data); release {
		return store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.Mismatch}}}.AppendTo(nil)
	}
	return s.Store.Apply(e)
}

// roundsPlan returns a plan with enough servers that one partition can lose its majority while the others keep theirs.
func roundsPlan() plan.Plan {
	s := leaderCrashes
	s.Duration, s.Faults, s.Workload.Transfers = time.Second, nil, 1
	s.Cluster.Nodes, s.Cluster.Partitions = plan.Range{Min: 5, Max: 5}, plan.Range{Min: 4, Max: 4}
	return plan.Draw(s, 1)
}

func roundsRun(t *testing.T, plant func(*parts)) *run {
	r := newRun(roundsPlan())
	plant(&r.parts)
	r.build(nil)
	t.Cleanup(r.world.Close)
	r.heal()
	return r
}

func TestRoundDrillsReachTheirEnd(t *testing.T) {
	r := roundsRun(t, func(*parts) {})
	for _, next := range roundDrills {
		r.play([]step{{next.name, func(d *drill) {
			next.play(d)
			if d.ended {
				t.Errorf("%s: ended early: %v", d.name, r.violations)
			}
		}}})
	}
	if crashes := r.world.Stats().Crashes; crashes != 4 || len(r.violations) > 0 {
		t.Errorf("%d servers crashed, want two coordinators and one majority; violations: %v", crashes, r.violations)
	}
}

func TestRoundDrillsNoticePlantedBugs(t *testing.T) {
	refuse := plantStore(func(s peer.Store) peer.Store { return refusesReleases{s} })
	for _, c := range []struct {
		rule  string
		plant func(*parts)
		play  func(*drill)
	}{
		{check.LockWaitsShort, plantStore(func(s peer.Store) peer.Store { return hidesReleases{s} }), (*drill).writeBetweenRounds},
		{check.LocksReleased, refuse, func(d *drill) { d.crashCoordinator(true) }},
		{check.FailuresContained, refuse, (*drill).avoidLostPartition},
	} {
		r := roundsRun(t, c.plant)
		r.play([]step{{"planted", c.play}})
		if !slices.ContainsFunc(r.violations, func(v check.Violation) bool { return v.Check == c.rule }) {
			t.Errorf("found %v, want %s", r.violations, c.rule)
		}
	}
}

func TestStrikeWaitsForItsPhase(t *testing.T) {
	p := roundsPlan()
	p.Strikes = []plan.Strike{{At: time.Millisecond, For: time.Second, Kind: plan.Crash, Target: plan.Target{Phase: plan.Decided}}}
	p.Duration = phaseWait
	r := newRun(p)
	decided := false
	r.build([]func(*sim.Event){func(e *sim.Event) {
		for partition := 0; e.Kind == sim.Crashed && partition < p.Cluster.Partitions; partition++ {
			decided = decided || r.monitor.rounds.Decided(partition)
		}
	}})
	defer r.world.Close()
	r.start()
	r.world.RunUntil(func() bool { return r.world.Stats().Crashes > 0 }, p.Duration)
	if !decided {
		t.Errorf("no step was between its decision and its release when the coordinator crashed at %v", r.world.Now())
	}
}

func TestRoundWorkDrillsReachTheirEnd(t *testing.T) {
	for _, next := range roundWorkDrills {
		r := roundsRun(t, func(*parts) {})
		r.play([]step{{next.name, func(d *drill) {
			began := d.run.world.Now()
			next.play(d)
			if d.ended || d.run.world.Now() == began || len(r.violations) > 0 {
				t.Errorf("%s: was skipped or ended early: %v", d.name, r.violations)
			}
		}}})
	}
}
