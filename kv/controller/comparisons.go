package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A move copies the leader's data, so moves away from the sound replicas would spread a damaged leader's data until no
// comparison could find it. A partition is therefore compared before a move drops one of its healthy replicas.

const (
	// comparisonIntervals is how long a move waits for the result, as a multiple of Config.Interval. Heavy writes can cancel
	// every comparison.
	comparisonIntervals = 30
	// resultIntervals is how long after its request a result still counts, if the move had to wait for something else.
	resultIntervals = 4 * comparisonIntervals
	// maxComparisons is how many partitions are compared at a time.
	maxComparisons = 8
)

// A comparison is the request that precedes a move.
type comparison struct {
	after   raft.Index // only a comparison that begins after this entry counts
	askedAt time.Duration
}

// needsComparison reports whether a change of a group's voters must wait until its replicas are known to be equal. Healing
// drops no healthy replica, and the relief of a full node cannot wait.
func (r *round) needsComparison(g group, from, to []ring.NodeID) bool {
	if g.p == ring.Directory || r.m.Spare(g.p) || len(from) < 2 || r.m.Level < store.FidelityLevel {
		return false
	}
	return slices.ContainsFunc(ring.Without(from, to), func(id ring.NodeID) bool {
		n := r.nodes[id]
		isFull := n.status.Full || n.status.Disk.State >= wire.DiskFull || r.load(id) > balance.OptionalShare
		return slices.Contains(g.healthy, id) && !n.Failing() && !isFull
	})
}

// awaitComparison has a partition compared, and reports whether its next move must still wait.
func (r *round) awaitComparison(g group) bool {
	if g.differs {
		r.wait(g.p, "its replicas hold different data, so none is dropped: run 'understudy compare'")
		return true
	}
	c, asked := r.comparisons[g.p]
	if !asked || r.now-c.askedAt > resultIntervals*r.config.Interval {
		if r.comparing >= maxComparisons {
			return true
		}
		c = comparison{after: g.status.Raft.Commit, askedAt: r.now}
	}
	newest := g.status.Comparison
	switch {
	case newest.Entry > c.after && newest.Stage == message.Compared:
		delete(r.comparisons, g.p)
		return false
	case r.now-c.askedAt >= comparisonIntervals*r.config.Interval:
		r.ctx.Log().Warn("moving a replica without the result of a comparison", "group", ring.GroupName(g.p), "waited", r.now-c.askedAt)
		delete(r.comparisons, g.p)
		return false
	case newest.Entry > c.after && r.isCanceled(g):
		c.after = newest.Entry
	}
	r.comparisons[g.p] = c
	r.comparing++
	r.send(g.leader, g.p, message.CompareRequest{After: c.after})
	r.wait(g.p, "comparing its replicas before one is dropped")
	r.hurry()
	return true
}

// isCanceled reports whether a replica has given up its part in the leader's newest comparison.
func (r *round) isCanceled(g group) bool {
	return slices.ContainsFunc(g.owners, func(id ring.NodeID) bool {
		replica, _ := r.nodes[id].status.Replica(g.p)
		return replica.Comparison.Entry == g.status.Comparison.Entry && replica.Comparison.Stage == message.NoDigest
	})
}
