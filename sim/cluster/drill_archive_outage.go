package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

func (r *run) canRecordArchive() bool {
	return r.elastic() && r.newestMap().Level >= directory.ArchiveLevel
}

// recordArchive makes the archive known to the nodes. The time is early, so only the follower's notices release entries.
func (r *run) recordArchive() {
	c := directory.Command{Kind: directory.RecordArchive, Time: 1}
	r.command(c, func() bool { return !r.over() }, func(ring.Map, *directory.Refusal) {})
}

// checkArchiveOutage stops a follower that has caught up. Meanwhile, clients write and every replica takes several
// snapshots. The nodes have space for these entries, so the follower must continue without a gap.
func (r *run) checkArchiveOutage() {
	const snapshots, writes, pause = 3, 16, 4 * time.Second
	a, limits := &r.archiving, r.plan.Limits
	mayLackSpace := limits.Scale > 0 || limits.Generation > 0 || limits.Memory > 0 || r.monitor.limitedDisks
	if r.over() || r.excuses(exempt.DrillLacksPrecondition, !a.isRecorded) || r.excuses(exempt.DrillExceedsLimits, mayLackSpace) {
		return
	}
	r.waitFor(func() bool { return r.newestMap().LastArchive != 0 }, healLimit)
	r.world.RunUntil(r.over, pause) // the map reaches every node
	r.endArchive()
	stoppedAt, partition := a.cuts[len(a.cuts)-1], a.chance.IntN(r.partitions())
	key := []byte(r.absentKeyIn(partition))
	for range snapshots {
		for range writes {
			r.insist(check.ArchivesSurviveOutages, partition, store.Op{Kind: store.Put, Key: key, Value: make([]byte, 1+a.chance.IntN(2000))}, store.OK)
		}
		r.ask(partition, store.Op{Kind: store.Delete, Key: key})
		for _, holder := range r.newestMap().Holders(partition) {
			group := wire.Group(partition)
			r.world.Send(actors.Ref{Node: actors.NodeID(holder), Name: message.PeerName(group)}, journal.Compact{Group: group})
		}
		r.world.RunUntil(r.over, pause)
	}
	a.wanted, a.reached = true, 0
	r.startFollower()
	isNew := func(from raft.Stamp) bool { return from >= stoppedAt } // earlier gaps are reported again, because no map records them
	if !r.waitFor(func() bool { return a.reached >= 2 }, healLimit) || slices.ContainsFunc(a.gaps, isNew) {
		r.failf(check.ArchivesSurviveOutages, "after an outage of %v at timestamp %d, the archive has a new checkpoint count of %d, and gaps after %v",
			snapshots*pause, stoppedAt, a.reached, a.gaps)
	}
}
