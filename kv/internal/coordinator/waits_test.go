package coordinator_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// roundWaits returns the waits for rounds that the nodes of partition 0 report.
func (w *world) roundWaits() waits.Tally {
	var sum waits.Tallies
	var reported [4]waits.Tallies // by node
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.NodeStatus); is && e.From.Node <= 3 {
			reported[e.From.Node] = status.Coordinator.Waits
		}
	})
	for range 2 { // a status holds the coordinator's answer to the previous status poll
		for n := range actors.NodeID(3) {
			w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
		}
		w.Run(10 * time.Millisecond)
	}
	for i := range reported {
		sum.Add(&reported[i])
	}
	return sum[waits.Round]
}

func TestOnlyUnusualWaitsForARoundCount(t *testing.T) {
	command := "MSET" + strings.Repeat(" a 1 b 1", 50) // a scaled round holds only one
	for _, c := range []struct {
		name     string
		distance time.Duration
		calls    int
		counts   bool
	}{
		{"behind a short round", 0, 2, false},
		{"behind a slow round", 100 * time.Millisecond, 2, true},
		{"in a queue that one round cannot take", 0, 4, true},
	} {
		w := newScaledWorld(t, 50)
		w.do(command, "[OK]")
		for near := range actors.NodeID(3) {
			for far := range actors.NodeID(3) {
				w.net.Add("distance", network.Slow{A: near + 1, B: far + 4, Wait: c.distance})
			}
		}
		commands := w.start(command)
		w.Run(time.Millisecond)
		for len(commands) < c.calls {
			commands = append(commands, w.start(command)...)
		}
		for i := range commands {
			w.expect(commands[i:i+1], "[OK]")
		}
		if got := w.roundWaits(); got.Waiting != 0 || (got.Waits > 0) != c.counts || (got.Time > 0) != c.counts {
			t.Errorf("%s: the tally is %+v", c.name, got)
		}
	}
}
