package cluster

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
)

// The simulated network has no connections, so the harness itself sends the hints that a process has exited. A real
// network derives them from refused connection attempts.
const (
	// hintChance is the probability that an exit produces any hints. A machine without power refuses no connections,
	// and most firewalls drop packets.
	hintChance   = 0.5
	hintLoss     = 0.1 // the probability that a given server misses a hint
	maxHintDelay = 200 * time.Millisecond
)

// hintAtEnds arranges for servers to get hints when processes exit.
func (r *run) hintAtEnds() {
	r.world.Observe(sim.KindsOf(sim.Crashed), func(e *sim.Event) { r.hintEnded(e.Node) })
}

// hintEnded may notify the other servers that the process of n has exited, whether or not that is true.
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
