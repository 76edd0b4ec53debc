package cluster

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim/check"
)

// checkHeavyJob is called before each slice of a job. A job that continues after it has become heavy may fill the node's working
// memory, so no other such job may continue until it has ended.
func (j *observedJob) checkHeavyJob() {
	if j.heavyIn != 0 || !j.IsHeavy() || j.ended == nil {
		return
	}
	s := j.store
	j.heavyIn = s.monitor.world.Incarnation(actors.NodeID(s.node))
	for _, other := range s.monitor.jobs {
		if other != j && other.store.node == s.node && other.heavyIn == j.heavyIn {
			s.monitor.fail(check.HeavyWritesTakeTurns, s.node, fmt.Sprintf("node %d applies heavy writes of %v and %v at once", s.node, other.store.group, s.group))
		}
	}
}
