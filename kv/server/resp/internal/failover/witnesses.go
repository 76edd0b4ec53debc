package failover

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A node that cannot reach the master does not know which of the two has the fault. Its own network may be about to fail,
// or may be recovering one link at a time. So it asks witnesses, usually the replicas of partition 0, whether they reach
// the master.

// A verdict is what the witnesses report about a master that this node cannot reach.
type verdict uint8

const (
	undecided     verdict = iota
	masterLost            // it cannot have a majority of partition 0
	masterReached         // it may have a majority, and some witness reaches it
)

// An inquest is a verdict, which clients and the watcher share for a short time.
type inquest struct {
	master  ring.NodeID
	verdict verdict
	at      time.Time
}

// witnessLag is how much later than this node a witness may notice that the master has failed.
const witnessLag = time.Second

// judgeMaster returns the verdict on the master of a view.
func (j *Judge) judgeMaster(v View) verdict {
	if j.nodes == nil {
		return masterLost
	}
	j.mu.Lock()
	last := j.inquest
	j.mu.Unlock()
	if last.master == v.Master.ID && time.Since(last.at) < Interval {
		return last.verdict
	}
	found := v.weigh(j.self, j.askWitnesses(v))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.inquest = inquest{v.Master.ID, found, time.Now()}
	return found
}

// askWitnesses returns the hearings of the replicas of partition 0 that answer. If none answers, it returns the hearings of
// the first other member that does.
func (j *Judge) askWitnesses(v View) map[ring.NodeID][]wire.Hearing {
	reports := map[ring.NodeID][]wire.Hearing{}
	ask := func(ctx context.Context, id ring.NodeID) {
		if id == j.self || v.Silent[id] {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		if status, err := j.nodes.Status(ctx, actors.NodeID(id)); err == nil && len(status.Hearings) > 0 {
			reports[id] = status.Hearings
		}
	}
	for _, id := range v.OwnersOf(0) {
		ask(j.life, id)
	}
	// The other members share one timeout, so that a node that is losing its network does not wait for each of them.
	ctx, cancel := context.WithTimeout(j.life, statusTimeout)
	defer cancel()
	for _, m := range v.Members {
		if len(reports) == 0 && ctx.Err() == nil && !v.Owns(m.ID, 0) {
			ask(ctx, m.ID)
		}
	}
	return reports
}

// weigh turns the reports of witnesses into a verdict. A replica without a report is assumed to reach the master, unless
// it is dead: there are witnesses, and neither they nor this node reach it.
func (v View) weigh(self ring.NodeID, reports map[ring.NodeID][]wire.Hearing) verdict {
	owners := v.OwnersOf(0)
	isWitnessed := func(id ring.NodeID) bool {
		for _, report := range reports {
			if reaches(report, id) {
				return true
			}
		}
		return false
	}
	isDead := func(id ring.NodeID) bool { return v.Silent[id] && len(reports) > 0 && !isWitnessed(id) }
	supporters := 0
	for _, id := range owners {
		report, answered := reports[id]
		switch {
		case id == self:
		case id == v.Master.ID, reaches(report, v.Master.ID):
			supporters++
		case !answered && !isDead(id):
			supporters++
		}
	}
	switch {
	case 2*supporters <= len(owners):
		return masterLost
	case isWitnessed(v.Master.ID):
		return masterReached
	}
	return undecided
}

// reaches reports whether the node with these hearings exchanges heartbeats with another node.
func reaches(hearings []wire.Hearing, id ring.NodeID) bool {
	return slices.ContainsFunc(hearings, func(h wire.Hearing) bool { return ring.NodeID(h.Node) == id && !h.Broken() })
}
