package readiness

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// possibleControllers returns the nodes that may know which replicas of a dead member are withheld. A node outside the
// directory group does not know that group's leader.
func possibleControllers(m ring.Map) (nodes []actors.NodeID) {
	if !slices.ContainsFunc(m.Members, m.Dead) {
		return nil
	}
	for _, id := range m.Holders(ring.Directory) {
		if member, _ := m.Member(id); !member.Down {
			nodes = append(nodes, actors.NodeID(id))
		}
	}
	return nodes
}

// withheldPartitions returns the partitions for whose lost replicas no destination has capacity. A node must not wait for them,
// because they may never arrive.
func withheldPartitions(leaders []wire.NodeStatus) (partitions []int) {
	for _, leader := range leaders {
		for _, w := range leader.Withheld {
			partitions = append(partitions, w.Partitions...)
		}
	}
	return partitions
}
