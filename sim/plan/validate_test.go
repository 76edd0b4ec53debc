package plan_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/plan"
)

// A plan is rejected before it runs if it would never end, would overflow, or has conditions under which no cluster can
// work.
func TestTooLongRuns(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"pause: 20ms", "pause: 1ns", "f:11: workload.pause is too short (1ns): 2 clients would take too long to simulate for 20s; use 1"},
		{"pause: 20ms", "pause: 0s", "f:11: workload.pause must be greater than 0 and at most"},
		{"pause: 20ms", "pause: 2000000h", "f:11: workload.pause must be greater than 0 and at most"},
		{"duration: 20s", "duration: 1h", ""},
		{"duration: 20s\n", "duration: 1h\nfaults: [{kind: crash, target: all, every: 1ns, for: 1s}]\n", "f:3: faults[0].every is too short (1ns): a run would have more than 100000 faults"},
		{"duration: 20s\n", "duration: 20s\nfaults: [{kind: crash, target: any, every: 2562047h, for: 1s}]\n", "f:3: faults[0].every must be greater than 0 and at most"},
		{"duration: 20s\n", "duration: 20s\nfaults: [{kind: crash, target: any, every: 1s, for: 2562047h}]\n", "f:3: faults[0].for must be greater than 0 and at most"},
		{"  clients: 2\n", "  clients: 64\n  ahead: 64\n", ""},
		{"duration: 20s\nswarm: false\ncluster:\n  nodes: 3\n  partitions: 1..2\n  replication: 3\nworkload:\n  clients: 2", "duration: 1h\nswarm: false\ncluster:\n  nodes: 3\n  partitions: 1..2\n  replication: 3\nworkload:\n  ahead: 64\n  clients: 64",
			"f:2: duration is too long (1h0m0s): 64 clients would run about 691 million operations"},
		{"latency: 1ms", "latency: 2562047h", "f:13: network.latency must be greater than 0 and at most 1m0s"},
		{"sync: 500us", "sync: 5h", "f:14: disk.sync must be greater than 0 and at most 1m0s"},
		{"disk: {sync: 500us}\n", "", "f:1: disk.sync is missing: it must be greater than 0 and at most 1m0s"},
		{"  pause: 20ms\n", "", "f:9: workload.pause is missing: it must be greater than 0"},
		{"  nodes: 3\n", "", "f:5: cluster.nodes is missing: it must be in the range 1.."},
		{"disk:", "clock: {offset: 2562047h}\ndisk:", "f:14: clock.offset must be between"},
	} {
		text := strings.Replace(small, c.old, c.new, 1)
		if text == small {
			t.Errorf("nothing to replace: %q", c.old)
		}
		if _, err := plan.ParseScenario("f", []byte(text)); (err == nil) != (c.want == "") || (err != nil && !strings.HasPrefix(err.Error(), c.want)) {
			t.Errorf("with %q: %v, want %q", c.new, err, c.want)
		}
	}
}
