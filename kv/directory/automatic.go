package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// An automatic partition count grows when the cluster has more nodes than replicas. It returns to 1 only after an
// operator has shrunk the cluster so that every node holds all the data. The map records that event in
// [ring.Map.AutoShrink], because the number of nodes and partitions does not show whether an operator caused this
// state, or an upgrade, or nodes that have yet to join.

// The partition counts to which a cluster grows automatically. More partitions cost more CPU per write, and with fewer
// partitions a joining node receives more than its share of the data.
const (
	smallCount = 16
	largeCount = 64
	// smallCluster is the largest number of nodes for which smallCount is enough.
	smallCluster = 8
)

// CountFor returns the default partition count for the given number of nodes and replication factor.
func CountFor(nodes, replicas int) int {
	switch {
	case nodes <= replicas:
		return 1
	case nodes <= smallCluster:
		return smallCount
	}
	return largeCount
}

// GrowthDue returns the count to which the cluster is about to grow automatically, or zero. It counts the active
// members that are up. A replacement does not add to them, because the node that it replaces stops being active.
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
		if member.State == ring.Active && !member.Failing() {
			nodes++
		}
	}
	return CountFor(nodes, m.Settings.Replicas)
}

// ReturnDue returns the count to which an automatic partition count should return, or zero. It returns 1 once every
// node holds all data, even if a change to more partitions is still in progress. If nodes have joined during a change
// to 1, it returns the count from before that change.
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
		return member.State == ring.Removing || (member.State == ring.Active && (member.Failing() || lacksData(member)))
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

// surplus returns the number of staying members minus the replication factor.
func surplus(m ring.Map) int { return Staying(m) - m.Settings.Replicas }

// updateAutoShrink is called after each command. before is the map that the command was applied to.
func (d *draft) updateAutoShrink(before ring.Map, c Command) {
	if d.Level < AvailabilityLevel {
		return
	}
	byOperator := (c.Kind == Remove || c.Kind == Configure) && surplus(d.Map) < surplus(before)
	requested := d.AutoShrink || byOperator || (c.Kind == Resize && c.Automatic)
	d.AutoShrink = requested && d.AutoGrow && surplus(d.Map) <= 0 && (d.Partitions() > 1 || d.Resizing())
}
