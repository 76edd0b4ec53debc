package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestCatchUpDrillNoticesAMissingBacklog(t *testing.T) {
	skipIfShort(t)
	scenario, err := library.Find("busy-catch-up")
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(plan.Draw(scenario, 5)) // this seed has no disturbance
	r.parts.settings = func(c *node.Config) { c.Raft.CatchUpBytes = 0 }
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.CatchUpsEnd {
		t.Errorf("want a violation of %s, got %v", check.CatchUpsEnd, found)
	}
}
