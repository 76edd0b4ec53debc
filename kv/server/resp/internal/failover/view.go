package failover

import (
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A View is the cluster as one node sees it.
type View struct {
	wire.ClusterMap
	Self   ring.NodeID
	Master ring.Member
	// Silent holds the nodes that count as down.
	Silent map[ring.NodeID]bool
	// UnreachableAt holds the time since which this node cannot reach another. It must not be modified.
	UnreachableAt map[ring.NodeID]time.Time
	// CutOff means that this node reaches too few replicas to judge the master, or has just woken from a pause.
	CutOff bool

	// These fields are set if this node cannot reach the master.
	unreachableFor time.Duration
	verdict        verdict

	// statuses is set if a successor is needed: see [candidateStatuses].
	statuses map[ring.NodeID]wire.NodeStatus
}

// SetMaster replaces the master, and discards the verdict on the former master.
func (v *View) SetMaster(next ring.Member) {
	v.Master, v.verdict, v.unreachableFor = next, undecided, 0
}

// Serves reports whether clients can be sent to a node.
func (v View) Serves(id ring.NodeID) bool {
	member, _ := v.Member(id)
	return member.Standalone != "" && !member.Down && !v.Silent[id]
}

// NeedsNewMaster reports whether the master is known not to serve. It is not enough that this node cannot reach it.
func (v View) NeedsNewMaster() bool {
	master, _ := v.Member(v.Master.ID)
	return master.Standalone == "" || master.Down || v.verdict == masterLost
}

// leader returns the leader of slot 0, and reports whether it is known and not marked as down.
func (v View) leader() (ring.Member, bool) {
	if v.Partitions() == 0 || v.Partition(0) >= len(v.Leaders) {
		return ring.Member{}, false
	}
	leader, known := v.Member(v.Leaders[v.Partition(0)])
	return leader, known && !leader.Down
}
