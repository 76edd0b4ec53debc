package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/ring"
)

// addedGroups is what a node knows about the groups that a change of the partition count appends to the map. The counts
// leave out the directory group.
type addedGroups struct {
	atStart int // groups in the map with which this process started
	stored  int // groups in the newest map on disk
	// deferred holds the journal's groups that the stored map lacks, because a newer map file was damaged or lost.
	deferred []journal.GroupState
}

// mayHost reports whether the map on disk has the group g. A replica starts only then, so that the next process finds
// each of the journal's groups in its map.
func (n *Node) mayHost(g raft.GroupID) bool {
	p := wire.Partition(g)
	return n.config.Map.HasGroup(p) && (p == ring.Directory || p < n.groups.stored)
}

// deferUnknown returns the states whose groups may start now, and keeps the others for a newer map.
func (n *Node) deferUnknown(ctx actors.Context, states []journal.GroupState) (known []journal.GroupState) {
	for _, s := range states {
		if n.mayHost(s.Group) {
			known = append(known, s)
		} else {
			n.groups.deferred = append(n.groups.deferred, s)
		}
	}
	if len(n.groups.deferred) > 0 {
		ctx.Log().Warn("the journal contains partitions that the stored cluster map lacks: they start when a newer map arrives",
			"partitions", len(n.groups.deferred))
	}
	return known
}

// groupsStored is called when a map with count groups is on disk. It starts the replicas that have waited for that map.
func (n *Node) groupsStored(ctx actors.Context, count int) {
	if count <= n.groups.stored {
		return
	}
	deferred := n.groups.deferred
	n.groups.stored, n.groups.deferred = count, nil
	for _, s := range n.deferUnknown(ctx, deferred) {
		if s.Tombstone != nil {
			n.addTombstone(ctx, s.Group, *s.Tombstone)
		} else {
			n.spawn(ctx, s.Group, s.State)
		}
	}
	n.hostByMap(ctx)
}

// mayHaveLost reports whether the journal may once have held the group p, given that it has no record of it.
//
// A journal stays marked as damaged forever, and a group whose initial voters are mostly damaged never elects a leader.
// So damage that an earlier process has found does not count for a group that is just being created, which holds no
// keys yet. Damage that this process has found does count, if an earlier process may have hosted the group.
func (n *Node) mayHaveLost(p int) bool {
	if n.config.Map.IsFounding(p) {
		return n.newlyDamaged && p < n.groups.atStart
	}
	return n.damaged
}

// expectAddedGroups makes the journal record any newly found damage for each partition, even if none of its records is
// readable, so that it keeps the damaged logs. For a group that is just being created, the next process would otherwise treat
// that damage as old and ignore it (see [Node.mayHaveLost]), and might vote twice in a term.
func (n *Node) expectAddedGroups(j *journal.Journal, self ring.NodeID) {
	for _, p := range n.config.Map.PartitionsOf(self) {
		j.Expect(wire.Group(p))
	}
}

// logResize logs how a change of the partition count has advanced between two maps.
func logResize(ctx actors.Context, old, m ring.Map) {
	switch {
	case m.Layout.Epoch != old.Layout.Epoch && old.ChangingRules():
		ctx.Log().Info("the change of the prefix rules is complete", "rules", m.Layout.Rules.Len())
	case m.ChangingRules() && m.Resize.Epoch != old.Resize.Epoch:
		ctx.Log().Info("the prefix rules are changing", "from", m.Layout.Rules.Len(), "to", m.Resize.Rules.Len())
	case m.Layout.Epoch != old.Layout.Epoch:
		ctx.Log().Info("the change of the partition count is complete", "partitions", m.Partitions())
	case m.Resizing() && m.Resize.Epoch != 0 && m.Resize.Epoch != old.Resize.Epoch:
		ctx.Log().Info("the partition count is changing", "from", m.Resize.From, "to", m.Resize.Partitions)
	}
}
