package simtest

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
)

// minDiskStall is the shortest sync that a node counts as a stall.
const minDiskStall = 250 * time.Millisecond

// diskStalls records the long syncs of all nodes.
type diskStalls struct {
	askedAt map[nodeLog]time.Duration // when the latest sync of each log began
	endedAt map[actors.NodeID][]time.Duration
}

type nodeLog struct {
	node actors.NodeID
	log  string
}

func newDiskStalls() *diskStalls {
	return &diskStalls{askedAt: map[nodeLog]time.Duration{}, endedAt: map[actors.NodeID][]time.Duration{}}
}

func (s *diskStalls) observe(e *sim.Event) {
	switch log := (nodeLog{e.Node, e.Log}); {
	case e.Kind == sim.SyncAsked:
		s.askedAt[log] = e.At
	case e.At-s.askedAt[log] >= minDiskStall:
		s.endedAt[e.Node] = append(s.endedAt[e.Node], e.At)
	}
}

// DiskStalls returns the times since the start of the run at which a node has completed a sync that took at least 250 ms.
// A simulated disk has rare long syncs even without a fault.
func (c *Cluster) DiskStalls(node int) (times []time.Duration) {
	c.driver.call(0, func() { times = slices.Clone(c.stalls.endedAt[actors.NodeID(node)]) })
	return times
}
