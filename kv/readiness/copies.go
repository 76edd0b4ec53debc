package readiness

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// This file decides which replicas a starting node must have received.

// awaited reports whether the group p needs a new replica on the node self, because owners are gone for good.
func (t *Tracker) awaited(m ring.Map, p int, self ring.NodeID) bool {
	isLost := func(owner ring.Member) bool { return survey.IsLost(m, owner) }
	return lacksCopies(m, p, self, isLost) && t.isDestination(m, p, self)
}

// lacksCopies reports whether the group p tolerates no failure without its missing owners, and has no replica on the node self.
func lacksCopies(m ring.Map, p int, self ring.NodeID, isMissing func(ring.Member) bool) bool {
	copies := 0
	for _, id := range m.OwnersOf(p) {
		if owner, _ := m.Member(id); !isMissing(owner) {
			copies++
		}
	}
	return m.Bootstrapped() && !m.Owns(self, p) && copies < survey.SafeVoters
}

// isDestination reports whether the target placement has the group p on the node self, and lets it tolerate a failure.
func (t *Tracker) isDestination(m ring.Map, p int, self ring.NodeID) bool {
	if t.goal.Epoch != m.Epoch {
		t.goal, _ = directory.Goal(m) // on error, Goal returns the current owners
	}
	return t.goal.Owns(self, p) && len(t.goal.OwnersOf(p)) >= survey.SafeVoters
}

// copyProblems keeps a node from becoming ready beside a member that is down, until it has its copies of that member's partitions.
// Whoever replaces machines would otherwise stop the next one. An empty node waits even for partitions that are not meant for it,
// because that can change when the member dies.
func (t *Tracker) copyProblems(m ring.Map, s wire.NodeStatus, withheld []int) []string {
	self := ring.NodeID(s.ID)
	isDown := func(member ring.Member) bool {
		h := reach.HearingOf(s.Hearings, member.ID) // a replacement may start before the map shows the failure
		return member.Down || h.Silent || h.Overdue
	}
	if m.Replicas < survey.SafeVoters || !slices.ContainsFunc(m.Members, isDown) {
		return nil
	}
	own, _ := m.Member(self)
	isEmpty := own.State == ring.Active && len(m.PartitionsOf(self)) == 0
	var partitions []int
	var down []ring.NodeID
	for p := range m.Span() {
		if !lacksCopies(m, p, self, isDown) || slices.Contains(withheld, p) {
			continue
		}
		isAwaited := t.isDestination(m, p, self)
		for _, id := range m.Owners[p] {
			if owner, _ := m.Member(id); isDown(owner) && (isAwaited || (isEmpty && !m.Dead(owner))) {
				partitions, down = append(partitions, p), append(down, id)
			}
		}
	}
	if len(down) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s: node %d is down or unreachable, and this node has no copy yet: start node %[2]d, or run "+
		"'understudy node remove %[2]d --lost' if it will not return", formatPartitions(slices.Compact(partitions)), slices.Min(down))}
}

// possibleControllers returns the nodes that may know which replicas of a failed member are withheld. A node outside the
// directory group does not know that group's leader.
func possibleControllers(m ring.Map) (nodes []actors.NodeID) {
	if !slices.ContainsFunc(m.Members, ring.Member.Failing) {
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
