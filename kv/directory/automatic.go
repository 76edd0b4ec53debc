package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// An automatic partition count rises when the cluster has more nodes than replicas. It returns to 1 only after an operator
// has left every node with all the data. The map records that event in [ring.Map.AutoShrink], because the nodes and the
// count alone do not show whether the operator has caused them, or an upgrade, or nodes that have yet to join.

// The counts to which a cluster grows by itself. More partitions cost CPU for each write, and with fewer a joining node
// moves more than its share.
const (
	smallCount = 16
	largeCount = 64
	// smallCluster is the most nodes for which smallCount is enough.
	smallCluster = 8
)

// CountFor returns the default partition count of a cluster with so many nodes and replicas.
func CountFor(nodes, replicas int) int {
	switch {
	case nodes <= replicas:
		return 1
	case nodes <= smallCluster:
		return smallCount
	}
	return largeCount
}

// GrowthDue returns the count to which the cluster is about to grow by itself, or zero. It counts the active members
// that are up. A replacement does not add to them, because the node that it replaces stops being active.
func GrowthDue(m ring.Map) int {
	if !m.AutoGrow || m.Level < ResizeLevel || m.Resizing() {
		return 0
	}
	if count := neededCount(m); count > m.Partitions() {
		return count
	}
	return 0
}

func neededCount(m ring.Map) int {
	nodes := 0
	for _, member := range m.Members {
		if member.State == ring.Active && !member.Down {
			nodes++
		}
	}
	return CountFor(nodes, m.Settings.Replicas)
}

// ReturnDue returns the count to which an automatic count is about to return, or zero. That is 1 once every node holds
// all data, even if the cluster is still growing. It is the count before a change to 1 if nodes have joined meanwhile.
func ReturnDue(m ring.Map) int {
	switch {
	case !m.AutoGrow || m.Level < AvailabilityLevel || m.Reversing():
	case m.Resizing() && m.Resize.Partitions == 1:
		if neededCount(m) > 1 {
			return m.Partitions()
		}
	case m.Resizing() && m.Partitions() > 1: // only a reversal can interrupt a change
	case m.AutoShrink && allHoldEverything(m):
		return 1
	}
	return 0
}

// allHoldEverything reports whether removals and new replicas are complete, and no node is down. A change of the count
// would otherwise compete with restoring the redundancy.
func allHoldEverything(m ring.Map) bool {
	lacksData := func(member ring.Member) bool {
		return slices.ContainsFunc(m.Owners[:m.Span()], func(owners []ring.NodeID) bool { return !slices.Contains(owners, member.ID) })
	}
	return len(m.Moves) == 0 && !slices.ContainsFunc(m.Members, func(member ring.Member) bool {
		return member.State == ring.Removing || (member.State == ring.Active && (member.Down || lacksData(member)))
	})
}

// Staying returns the number of members that have joined and are not being removed. It includes members that are down or
// drained, since those may hold data again.
func Staying(m ring.Map) (nodes int) {
	for _, member := range m.Members {
		if member.State == ring.Active || member.State == ring.Draining {
			nodes++
		}
	}
	return nodes
}

// surplus returns by how much the staying members exceed the replication factor.
func surplus(m ring.Map) int { return Staying(m) - m.Settings.Replicas }

// updateAutoShrink is called after each command, with the map before it.
func (d *draft) updateAutoShrink(before ring.Map, c Command) {
	if d.Level < AvailabilityLevel {
		return
	}
	byOperator := (c.Kind == Remove || c.Kind == Configure) && surplus(d.Map) < surplus(before)
	requested := d.AutoShrink || byOperator || (c.Kind == Resize && c.Automatic)
	d.AutoShrink = requested && d.AutoGrow && surplus(d.Map) <= 0 && (d.Partitions() > 1 || d.Resizing())
}
