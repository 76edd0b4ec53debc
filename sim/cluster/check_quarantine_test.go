package cluster_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The first server returns to a copy from when it was the only member, and an isolation gives it time to elect itself.
// The other servers would pass its answers on to their Redis clients, so it must refuse them until it learns that it is
// outdated.
func TestOldCopyServesNoOtherServer(t *testing.T) {
	p, _, err := library.Load("old-copies", 44000, func(*plan.Scenario) {})
	if err != nil {
		t.Fatal(err)
	}
	staleDisk := plan.Strike{At: 400 * time.Millisecond, For: 12 * time.Second, Kind: plan.StaleDisk, Target: plan.On(1)}
	isolation := plan.Strike{At: 6350 * time.Millisecond, For: 2 * time.Second, Kind: plan.Isolate, Target: plan.On(1)}
	p.Strikes = []plan.Strike{staleDisk, isolation} // the copy is used from the middle of its strike
	live := cluster.Open(p)
	w := live.World()
	w.Run(isolation.At + time.Second)

	asked, halted := 0, false
	w.Observe(sim.AllKinds, func(e *sim.Event) { // other observers do not see the server while it runs on the copy
		halted = halted || (e.Kind == sim.Halted && e.Node == 1)
		if e.Kind == sim.Received && e.Node == 1 && e.From.Name == "forwarder" {
			asked++
		}
	})
	f := &forwarder{}
	w.Spawn(2, "forwarder", f)
	w.Run(2 * time.Second)
	if asked == 0 || f.answers > 0 || !halted {
		t.Errorf("the copy received %d reads and delivered %d answers; it has halted: %v", asked, f.answers, halted)
	}
}

// A forwarder keeps reading from the first server, as another server does for its Redis clients.
type forwarder struct{ answers int }

func (f *forwarder) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if r, isResponse := m.(message.Response); isResponse {
		if r.Outcome != message.NotLeader {
			f.answers++
		}
		return
	}
	ctx.Send(actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}, message.Request{ID: 1, Read: true})
	ctx.After(time.Millisecond, struct{}{})
}
