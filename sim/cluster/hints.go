package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
)

// The simulated network has no connections, so the harness gives the hints that a real network gets from refused dials.
const (
	// hintChance is the chance that there are any hints. A machine without power refuses no connections, and most
	// firewalls drop packets.
	hintChance   = 0.5
	hintLoss     = 0.1 // for each server
	maxHintDelay = 200 * time.Millisecond
)

// hintAtEnds lets servers notice that processes end.
func (r *run) hintAtEnds() {
	r.world.Observe(sim.KindsOf(sim.Crashed), func(e *sim.Event) { r.hintEnded(e.Node) })
}

// hintEnded may notify the other servers that the process of n has ended, whether it has or not.
func (r *run) hintEnded(n actors.NodeID) {
	random := r.world.Stream("hints", uint64(n), uint64(r.world.Now()))
	if n.IsClient() || !random.Chance(hintChance) {
		return
	}
	for _, other := range r.others(n) {
		if !random.Chance(hintLoss) {
			r.world.After(random.Between(0, maxHintDelay), func() {
				r.world.Send(actors.Ref{Node: other, Name: wire.Name}, peer.NodeEnded{Node: n})
			})
		}
	}
}
