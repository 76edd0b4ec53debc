package failover

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// leaderPatience is how long the successor of an unreachable master is not chosen, while this node knows no leader.
	leaderPatience = 3 * time.Second
	// maxAsked limits how many candidates are asked for their status, because every node may ask at the same time.
	maxAsked = 8
)

// candidateStatuses are the statuses of the candidates that have answered. Clients and the watcher share them for a short time.
type candidateStatuses struct {
	master   ring.NodeID
	statuses map[ring.NodeID]wire.NodeStatus
	at       time.Time
}

// PlannedSuccessors returns the nodes that can take over from a healthy master, the most suitable first. It asks other
// nodes, so a caller that drains the master calls it before that.
func (j *Judge) PlannedSuccessors(ctx context.Context, v View) []ring.Member {
	if v.CutOff {
		return nil
	}
	v.statuses = j.askCandidates(ctx, v)
	return slices.DeleteFunc(v.Candidates(), func(m ring.Member) bool { return v.statuses[m.ID].Leaving })
}

// Successor returns the node that should replace a lost master. It reports false if it is too early to choose.
func (j *Judge) Successor(v View) (ring.Member, bool) {
	candidates := v.Candidates()
	if !v.mayChoose() || len(candidates) == 0 {
		return ring.Member{}, false
	}
	return candidates[0], true
}

// mayChoose reports whether this node knows enough to choose a successor. It usually waits for partition 0 to elect a leader.
func (v View) mayChoose() bool {
	if v.CutOff {
		return v.Master.ID == v.Self && v.verdict == masterLost
	}
	leader, known := v.leader()
	return (known && !v.Silent[leader.ID]) || v.unreachableFor >= leaderPatience
}

// Candidates returns the nodes other than the master to which clients can be sent, the most suitable first.
//
// Distance is measured from the master, even if it has failed. The clients are probably near it, and it will probably return
// and then complete the nearest majority.
func (v View) Candidates() []ring.Member {
	list := slices.DeleteFunc(slices.Clone(v.Members), func(m ring.Member) bool { return m.ID == v.Master.ID || !v.Serves(m.ID) })
	var suitable []ring.NodeID
	for _, m := range list {
		if v.fitness(m.ID) == survey.Fit {
			suitable = append(suitable, m.ID)
		}
	}
	distant := reach.Distant(suitable, func(id ring.NodeID) time.Duration {
		h := reach.HearingOf(v.statuses[id].Hearings, v.Master.ID)
		return cmp.Or(h.RoundTrip, h.LastRoundTrip)
	})
	leader, _ := v.leader()
	rank := func(m ring.Member) int {
		rank := int(v.fitness(m.ID))
		if !v.canServe(m.ID) { // if no candidate has answered, the map still orders them
			rank = int(survey.Unavailable + survey.FitnessByMap(m))
		}
		holdsNoReplica := len(v.Owners) > 0 && !v.Owns(m.ID, 0)
		for _, isWorse := range []bool{slices.Contains(distant, m.ID), m.ID != leader.ID, holdsNoReplica} {
			rank <<= 1
			if isWorse {
				rank++
			}
		}
		return rank
	}
	slices.SortStableFunc(list, func(a, b ring.Member) int { return rank(a) - rank(b) })
	return list
}

// fitness returns how suitable a candidate is by its own answer.
func (v View) fitness(id ring.NodeID) survey.Fitness { return survey.Of(v.Map, v.statuses).Fitness(id) }

func (v View) canServe(id ring.NodeID) bool { return v.fitness(id).CanServe() }

// askCandidates returns the statuses of the most promising candidates. The result must not be modified.
func (j *Judge) askCandidates(ctx context.Context, v View) map[ring.NodeID]wire.NodeStatus {
	j.mu.Lock()
	last := j.lastAsked
	j.mu.Unlock()
	if j.nodes == nil || (last.master == v.Master.ID && time.Since(last.at) < Interval) {
		return last.statuses
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	candidates, statuses := v.Candidates(), map[ring.NodeID]wire.NodeStatus{}
	var asking sync.WaitGroup
	for _, m := range candidates[:min(len(candidates), maxAsked)] {
		asking.Go(func() {
			if status, err := j.Status(ctx, m.ID); err == nil {
				j.mu.Lock()
				defer j.mu.Unlock()
				statuses[m.ID] = status
			}
		})
	}
	asking.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lastAsked = candidateStatuses{v.Master.ID, statuses, time.Now()}
	return statuses
}
