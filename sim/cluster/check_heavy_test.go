package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

type endlessHeavyJob struct{ peer.Job }

func (endlessHeavyJob) Run(time.Duration) bool { return false }
func (endlessHeavyJob) IsHeavy() bool          { return true }

func TestOverlappingHeavyWritesAreFound(t *testing.T) {
	r := newRun(plan.Draw(leaderCrashes, 1))
	r.build(nil)
	defer r.world.Close()
	runOn := func(n check.Node) {
		s := observedStore{observedMachine: &observedMachine{node: n, monitor: r.monitor, applyPace: applyPace{effort: 1}}}
		s.watch(endlessHeavyJob{}, func([]byte) {}).Run(time.Millisecond)
	}
	runOn(1)
	runOn(2)
	r.world.Crash(1)
	r.boot(1)
	runOn(1)
	if len(r.violations) > 0 {
		t.Fatalf("one heavy write in each process: found %v", r.violations)
	}
	runOn(1)
	if len(r.violations) != 1 || r.violations[0].Check != check.HeavyWritesTakeTurns {
		t.Errorf("two heavy writes in one process: found %v", r.violations)
	}
}
