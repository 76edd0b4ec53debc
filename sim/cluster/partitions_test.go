package cluster

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestPartitionCounts(t *testing.T) {
	const change = "kind: change-partitions, target: 1"
	for _, c := range []struct{ name, faults, want string }{
		{"up", "{at: 2s, partitions: 6, " + change + "}", "6 of 6"},
		{"down", "{at: 2s, partitions: 1, " + change + "}", "1 of 4"},
		{"down and up again", "{at: 2s, partitions: 1, " + change + "}, {at: 6s, partitions: 3, " + change + "}", "3 of 4"},
		{"reversed", "{at: 2s, for: 100ms, brief: true, partitions: 6, " + change + "}", "4 of 6"},
		{"a third count", "{at: 2s, partitions: 6, " + change + "}, {at: 2030ms, partitions: 2, " + change + "}", "6 of 6"},
		{"a leader of a later group", "{at: 1s, for: 100ms, kind: crash, target: leader of 5}, {at: 3s, partitions: 6, " + change + "}", "6 of 6"},
	} {
		r := elasticRun(t, plan.FromMembers, c.faults)
		report := r.execute(nil)
		if got := fmt.Sprint(r.partitions(), " of ", len(r.newestMap().Owners)); report.Verdict != check.Pass || got != c.want {
			t.Errorf("%s: %s groups hold keys, want %s; %v", c.name, got, c.want, report)
		}
	}
}
