package coordinator_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim/network"
)

// The round trip to partition 3 is longer than a router waits for a silent leader and then for its search.
func TestRoundsReachADistantPartition(t *testing.T) {
	w := newWorld(t)
	for near := range actors.NodeID(3) {
		for far := range actors.NodeID(3) {
			w.net.Add("distance", network.Slow{A: near + 1, B: far + 4, Wait: 250 * time.Millisecond})
		}
	}
	w.do("MSET a 1 b 2", "[OK]")
	w.within(2*time.Second, "MSET a 3 b 4", "[OK]")
	w.do("lua return redis.call('incrby', 'b', redis.call('get', 'a'))", "[7]")
}

// The call waits behind slow rounds each time that it is sent, which must not extend its timeout again and again.
func TestACallThatNeedsAnUnreachablePartitionTimesOutBehindSlowRounds(t *testing.T) {
	w := newWorld(t)
	w.net.Add("cut", network.Cut{From: []actors.NodeID{4, 5, 6}, To: []actors.NodeID{1, 2, 3}})
	w.net.Add("distance", network.Delay{Floor: 40 * time.Millisecond})
	c := w.start("MSET a 1 b 1")[0]
	for end := w.Now() + 10*time.Second; c.reply == "" && w.Now() < end; w.Run(100 * time.Millisecond) {
		w.start("MSET c 1 d 1")
	}
	if c.reply != "[Unavailable]" {
		t.Errorf("the reply is %q, want [Unavailable]", c.reply)
	}
}

// A search finds such a leader at once while it has a lease, and only after a round trip otherwise.
func TestRoundsWaitForLeadersWithDistantFollowers(t *testing.T) {
	for _, distance := range []time.Duration{150 * time.Millisecond, 180 * time.Millisecond, 220 * time.Millisecond} {
		w := newWorld(t)
		for a := range actors.NodeID(3) {
			w.net.Add("distance", network.Slow{A: a + 1, B: (a+1)%3 + 1, Wait: distance})
		}
		w.do("MSET b 0 c 0", "[OK]")
		for range 20 {
			w.within(11*distance, "MSET b 1 c 1", "[OK]")
		}
	}
}

// Each of these scripts fails after a write, and so needs a round of its own.
func TestPlainCallsTakeTurnsWithCostlyCallsAtADistance(t *testing.T) {
	const distance, scripts = 150 * time.Millisecond, 12
	w := newWorld(t)
	for far := actors.NodeID(4); far <= 6; far++ {
		for other := actors.NodeID(1); other < far; other++ {
			w.net.Add("distance", network.Slow{A: other, B: far, Wait: distance})
		}
	}
	w.do("MSET a 0 b 0", "[OK]")
	var load []*command
	for range scripts {
		load = append(load, w.start("lua redis.call('incr', 'a') redis.call('incr', 'b') return string.rep('x', 2^30)")...)
	}
	w.Run(time.Second)
	w.within(20*distance, "MSET {a}x 1 {b}x 1", "[OK]")
	for _, c := range load {
		w.RunUntil(func() bool { return c.reply != "" }, time.Minute)
		if !strings.Contains(c.reply, "undone") {
			t.Errorf("a script returned %s", c.reply)
		}
	}
}
