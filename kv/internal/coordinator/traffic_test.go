package coordinator

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestTheMoverCoolsDownOnlyForBusyClients(t *testing.T) {
	const move = 50 * time.Millisecond
	for name, test := range map[string]struct {
		seconds  []trafficCounts // the counters in each second
		cooldown time.Duration
	}{
		"nothing is measured yet":   {[]trafficCounts{{}}, move},
		"light load":                {[]trafficCounts{{}, {900, 900, 900}}, move / 16},
		"moderate load":             {[]trafficCounts{{}, {commands: 1500}}, move / 2},
		"reads at a follower":       {[]trafficCounts{{}, {commands: 5000}}, move},
		"Go clients":                {[]trafficCounts{{}, {led: 5000}}, move},
		"a few heavy scripts":       {[]trafficCounts{{}, {100, 100, 200_000}}, move},
		"a short pause in the load": {[]trafficCounts{{}, {led: 5000}, {led: 5000}}, move},
		"the counters start again":  {[]trafficCounts{{led: 90_000}, {led: 10}}, move / 16},
	} {
		s := capacities{nodes: map[ring.NodeID]*nodeCapacity{1: {}, 2: {}}}
		for i, c := range test.seconds {
			status := wire.NodeStatus{Recovered: true, Replicas: []message.Status{{Calls: c.led, Work: c.work}}}
			status.Process.Commands = c.commands
			s.receive(1, status, time.Duration(i+1)*time.Second)
		}
		if cooldown := new(pace).cooldownAfter(move, false, s.busyPercent(0)); cooldown != test.cooldown {
			t.Errorf("%s: the rest is %v, want %v", name, cooldown, test.cooldown)
		}
	}
}
