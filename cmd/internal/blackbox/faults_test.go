package blackbox

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

func TestExemptionsEndWithTheirFaults(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		kind          plan.FaultKind
		elastic       plan.Elastic
		during, after bool // a healthy majority exists
	}{
		{plan.CutLink, plan.Elastic{}, false, true},
		{plan.Pause, plan.Elastic{Start: plan.FromInit}, false, true},
		{plan.Pause, plan.Elastic{}, true, true},
		{plan.Corrupt, plan.Elastic{}, true, true},
		{plan.ChangePartitions, plan.Elastic{}, true, true},
		{plan.JumpClock, plan.Elastic{}, false, false},
	} {
		p := plan.Plan{Elastic: test.elastic, Strikes: []plan.Strike{{Kind: test.kind, At: s, For: 2 * s, Struck: 1, To: 2}}}
		p.Cluster.Replication = 3
		faults := FaultsOf(p, func(node int) string { return string(rune('0' + node)) })
		if during, after := faults.LeaveMajority(2*s), faults.LeaveMajority(7*s); during != test.during || after != test.after {
			t.Errorf("%s: a majority exists during it: %t, and after it: %t", test.kind, during, after)
		}
	}
}
