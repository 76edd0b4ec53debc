package cluster

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of disk space must not trust a node's own estimates. They measure the data by writing snapshots of private
// replicas, which follow the committed logs.

// A privateReplica applies its entries only when it is measured.
type privateReplica struct {
	machine peer.StateMachine
	last    raft.Index
	behind  []raft.Entry
}

// watchSizes starts the private replicas, if the plan has volumes that can fill up.
func (r *run) watchSizes() {
	if r.plan.Volume() == 0 {
		return
	}
	r.privateReplicas = map[check.Group]*privateReplica{}
	for p := range r.plan.MostPartitions() {
		r.privateReplicas[groupAt(p)] = &privateReplica{machine: r.withFirstLevel(newMachine(r.plan), p)}
	}
	r.world.Observe(sim.KindsOf(sim.Shown), func(e *sim.Event) {
		if m, is := e.Message.(Applied); is {
			if replica := r.privateReplicas[check.Group(m.Group)]; replica != nil && m.Entry.Index == replica.last+1 {
				replica.last, replica.behind = m.Entry.Index, append(replica.behind, m.Entry)
			}
		}
	})
}

func (p *privateReplica) snapshotBytes() (bytes int) {
	for _, e := range p.behind {
		p.machine.Apply(e)
	}
	p.behind = nil
	capture := p.machine.Capture()
	defer capture.Close()
	for more := true; more; {
		var piece []byte
		piece, more = capture.Next(64 << 10)
		bytes += len(piece)
	}
	return bytes
}

// neededBytes returns how much disk space a server needs for the snapshots of its partitions, and for replacing the largest.
func (r *run) neededBytes(n actors.NodeID) int64 {
	sum, largest := 0, 0
	for p := range r.groupMap().Owners {
		if g := groupAt(p); r.monitor.consensus.Configuration(g).Has(check.Node(n)) {
			bytes := r.privateReplicas[g].snapshotBytes()
			sum, largest = sum+bytes, max(largest, bytes)
		}
	}
	return int64(sum + largest)
}

// mayBeFull reports whether a server is allowed to refuse data. A node keeps an eighth of its volume free. Another
// eighth allows for its other files, and for estimates that err on the safe side.
func (r *run) mayBeFull(n actors.NodeID) bool {
	return r.plan.Volume() > 0 && r.disks[n] != nil && r.neededBytes(n) > r.volumeOf(n)*3/4
}
