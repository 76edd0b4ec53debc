package coordinator_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
)

func TestCommittedRoundsCountAsLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates rounds for a whole window of the load")
	}
	w := newWorld(t)
	var busy uint64
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.CoordinatorStatus); is {
			busy = max(busy, status.BusyPercent)
		}
	})
	for end := w.Now() + 20*time.Second; w.Now() < end; {
		w.do("MSET b 1 c 2", "[OK]")
	}
	for n := range actors.NodeID(3) {
		w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
	}
	w.Run(time.Second)
	if busy < 80 {
		t.Errorf("a coordinator that always has a call reports a load of %d%%", busy)
	}
}
