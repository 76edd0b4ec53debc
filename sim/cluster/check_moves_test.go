package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Two nodes have started with four times the memory that the check assumes, so healing seems to overfill them.
func TestMovesCheckFindsOverfilledNodes(t *testing.T) {
	r := startedRun(t, "healing-zones", 1, func(p *plan.Plan) {
		p.Cluster = plan.Cluster{Nodes: 4, Partitions: 4, Replication: 3, Fill: 40}
		p.Elastic.Grace, p.Lasting.From = time.Second, fillTime+reportAge
		p.Absent = []plan.Absence{{Node: 1, Kind: plan.Down}}
	})
	r.world.Run(r.plan.Lasting.From)
	r.memory.small, r.memory.smallLimit = nodeIDs([]int{3, 4}), r.plan.Limits.Memory/4
	r.waitFor(func() bool { return len(r.violations) > 0 }, healLimit)
	if len(r.violations) == 0 || r.violations[0].Check != check.MovesLeaveRoom {
		t.Errorf("got %v with %q", r.violations, r.describeMap())
	}
}
