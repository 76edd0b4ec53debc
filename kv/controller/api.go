package controller

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// This file has the questions that other programs can ask about a controller's decisions. A node that has not answered, or runs an
// older release, counts as unlimited.

// HealingShare is the fraction of a node's memory limit, and of its disk space for data, that automatic healing may fill.
// Memory that eviction can free does not count.
const HealingShare = ledger.HealingShare

// A Shortage is a node whose memory limit or disk is too small for the replicas that a placement gives it.
type Shortage struct {
	Node ring.NodeID
	// Sizes is a human-readable description of what the node would need and what it has.
	Sizes string
	// Incoming are the partitions that the node cannot receive.
	Incoming []int
}

// Shortages returns the nodes for whose room some replicas would wait on the way from m to its target placement goal.
func Shortages(m, goal ring.Map, answers map[ring.NodeID]wire.NodeStatus) []Shortage {
	s := planner.NewState(survey.Of(m, answers), goal)
	_, plan := planner.Predict(s)
	return exported(planner.Shortages(s, plan))
}

// ResizeShortages returns the nodes that lack the memory or disk space for a change to count partitions.
func ResizeShortages(m ring.Map, count int, answers map[ring.NodeID]wire.NodeStatus) []Shortage {
	return exported(planner.NewState(survey.Of(m, answers), m).ResizeShortages(count))
}

func exported(shortages []planner.Shortage) (list []Shortage) {
	for _, s := range shortages {
		list = append(list, Shortage(s))
	}
	return list
}

// PredictWithheld returns the replicas that automatic healing would withhold on the way from m to its target placement goal.
// To ask about a failure, mark its nodes as dead in m.
func PredictWithheld(m, goal ring.Map, answers map[ring.NodeID]wire.NodeStatus) Withheld {
	s := survey.Survey{Map: m, Status: func(id ring.NodeID) wire.NodeStatus {
		if member, _ := m.Member(id); member.Down {
			return wire.NodeStatus{}
		}
		return answers[id]
	}}
	_, plan := planner.Predict(planner.NewState(s, goal))
	return plan.Withheld
}

// Works reports whether a node's status shows no failure for which its replicas could be rebuilt elsewhere.
func Works(s wire.NodeStatus) bool {
	stopped := func(replica message.Status) bool { return replica.Stopped != "" }
	return survey.Serves(s) && s.Disk.State < wire.DiskFull && !slices.ContainsFunc(s.Replicas, stopped)
}
