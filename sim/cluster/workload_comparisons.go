package cluster

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// comparisonPause is the mean time between two comparisons, unless a run would then have more than mostComparisons.
const comparisonPause, mostComparisons = 500 * time.Millisecond, 40

// startComparisons has random partitions compared until the faults end.
func (r *run) startComparisons() {
	chance, pause := r.plan.Seed.Stream("comparisons"), max(comparisonPause, r.plan.Duration/mostComparisons)
	var next func()
	next = func() {
		r.world.After(time.Duration(chance.IntN(int(2*pause/time.Millisecond)))*time.Millisecond, func() {
			if !r.monitor.healed && r.world.Now() < r.plan.Duration {
				r.requestComparison(chance.IntN(r.partitions()), ^raft.Index(0))
				next()
			}
		})
	}
	next()
}

func (r *run) requestComparison(partition int, after raft.Index) {
	if leader := actors.NodeID(r.leaderOf(partition)); leader != 0 && r.world.Up(leader) {
		r.world.Send(peerOf(leader, partition), message.CompareRequest{After: after})
	}
}

// countComparison starts watching for the next entry that begins a comparison of a group, and counts only that entry. A comparison
// that a fault has left incomplete is repeated a minute or more later, when the group may be idle.
func (r *run) countComparison(g check.Group) *int {
	count, committed := new(int), r.monitor.consensus.Committed(g)
	r.world.Observe(sim.KindsOf(sim.Shown), func(e *sim.Event) {
		m, is := e.Message.(Applied)
		isNew := is && check.Group(m.Group) == g && int(m.Entry.Index) > committed
		if machine, compares := r.monitor.newest[g].(peer.Comparing); isNew && compares && machine.BeginsComparison(m.Entry.Data) {
			*count = 1
		}
	})
	return count
}

// A comparisonID names one comparison of a group.
type comparisonID struct {
	group check.Group
	entry raft.Index
}

// digestSent checks that all sound replicas compute the same digest, even if their digests never meet.
func (o *monitor) digestSent(e *sim.Event, m peer.Digest) {
	id := comparisonID{groupOf(e.From.Name), m.Entry}
	if o.storeFaults.damage.affects(replicaID{id.group, e.Node}) {
		return
	}
	if first, known := o.digests[id]; known && first != m.Hash {
		o.fail(check.StateEquality, check.Node(e.Node),
			fmt.Sprintf("%v: node %v has another digest after entry %d than the first replica that sent one", id.group, e.Node, m.Entry))
		return
	}
	o.digests[id] = m.Hash
}

// replicaQuarantined checks that a replica which withholds its snapshots was damaged.
func (o *monitor) replicaQuarantined(id replicaID) {
	if !o.storeFaults.damage.affects(id) {
		o.fail(check.SoundNotAccused, check.Node(id.node), fmt.Sprintf("%v: the sound replica on node %v was quarantined", id.group, id.node))
	}
}
