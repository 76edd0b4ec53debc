package coordinator

import (
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/scale"
)

// The mover waits between moves so that clients keep their share of the nodes. Clients that hardly use the nodes gain nothing from that, so
// the rest depends on the traffic that the nodes' statuses show.

const (
	// Up to quietCalls per second, a node has time to spare on any machine. At twice that rate, the mover takes its full cooldown.
	quietCalls = 1000
	// workPerCall is how many operations of a store take as long as a short call does with its messages. Heavy scripts
	// and commands therefore count as many calls.
	workPerCall = 32
)

// A traffic measures the calls per second at one node.
type traffic struct {
	counts   trafficCounts
	at       time.Duration // when the counts arrived, or zero
	rate     uint64
	measured bool
}

// trafficCounts are counters of a node. A call may show in several of them.
type trafficCounts struct {
	commands uint64 // received from Redis clients, which includes the reads that followers answer
	led      uint64 // served as a leader, which includes the calls of Go clients
	work     uint64 // applied by all its replicas
}

// note takes the counters of a status. A burst counts at once, and fades over the next statuses.
func (t *traffic) note(status *wire.NodeStatus, now time.Duration) {
	elapsed := now - t.at
	if t.at != 0 && elapsed < statusInterval/2 {
		return
	}
	counts := trafficCounts{commands: status.Process.Commands}
	for i := range status.Replicas {
		counts.led += status.Replicas[i].Calls
		counts.work += status.Replicas[i].Work
	}
	if t.at != 0 {
		before := t.counts
		calls := max(increase(before.commands, counts.commands), increase(before.led, counts.led))
		calls = max(calls, increase(before.work, counts.work)/workPerCall)
		t.rate, t.measured = max(uint64(float64(calls)/elapsed.Seconds()), t.rate*3/4), true
	}
	t.counts, t.at = counts, now
}

// increase is zero for a counter that has started again.
func increase(before, after uint64) uint64 { return after - min(before, after) }

// busyPercent returns how much of its usual cooldown the mover needs for the clients of the busiest node.
func (s *capacities) busyPercent(sizes scale.Percent) int {
	var rate uint64
	measured := false
	for _, n := range s.nodes { // any order: the result is a maximum
		rate, measured = max(rate, n.traffic.rate), measured || n.traffic.measured
	}
	quiet := uint64(sizes.Count(quietCalls))
	if !measured || rate >= 2*quiet {
		return 100
	}
	return int(100 * increase(quiet, rate) / quiet)
}
