package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/store"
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
func (r *round) needsComparison(g survey.Group, from, to []ring.NodeID) bool {
	if g.Partition == ring.Directory || r.m.Spare(g.Partition) || len(from) < 2 || r.m.Level < store.FidelityLevel {
		return false
	}
	return slices.ContainsFunc(ring.Without(from, to), func(id ring.NodeID) bool {
		return slices.Contains(g.Healthy, id) && !r.nodes[id].Failing() && !r.plan.IsFilling(id)
	})
}

// awaitComparison has a partition compared, and reports whether its next move must still wait.
func (r *round) awaitComparison(g survey.Group) bool {
	if g.Differs {
		r.wait(g.Partition, "its replicas hold different data, so none is dropped: run 'understudy compare'")
		return true
	}
	c, asked := r.comparisons[g.Partition]
	if !asked || r.now-c.askedAt > resultIntervals*r.config.Interval {
		if r.comparing >= maxComparisons {
			return true
		}
		c = comparison{after: g.Status.Raft.Commit, askedAt: r.now}
	}
	newest := g.Status.Comparison
	switch {
	case newest.Entry > c.after && newest.Stage == message.Compared:
		delete(r.comparisons, g.Partition)
		return false
	case r.now-c.askedAt >= comparisonIntervals*r.config.Interval:
		r.ctx.Log().Warn("moving a replica without the result of a comparison", "group", ring.GroupName(g.Partition), "waited", r.now-c.askedAt)
		delete(r.comparisons, g.Partition)
		return false
	case newest.Entry > c.after && r.isCanceled(g):
		c.after = newest.Entry
	}
	r.comparisons[g.Partition] = c
	r.comparing++
	r.send(g.Leader, g.Partition, message.CompareRequest{After: c.after})
	r.wait(g.Partition, "comparing its replicas before one is dropped")
	r.hurry()
	return true
}

// isCanceled reports whether a replica has given up its part in the leader's newest comparison.
func (r *round) isCanceled(g survey.Group) bool {
	return slices.ContainsFunc(g.Owners, func(id ring.NodeID) bool {
		replica, _ := r.nodes[id].status.Replica(g.Partition)
		return replica.Comparison.Entry == g.Status.Comparison.Entry && replica.Comparison.Stage == message.NoDigest
	})
}
