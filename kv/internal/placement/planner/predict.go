package planner

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// maxPredictedChanges limits how often a prediction changes the goal, because each change costs a search.
const maxPredictedChanges = 32

// Predict carries out the planner's plans until none remains, and returns the state and the plan at which the cluster comes to
// rest. It assumes that sizes stay the same, that copies and elections succeed, and that no node fails or returns. Replicas do not
// return to the ring in a prediction, and leaders do not move.
func Predict(s State) (State, Plan) { return predict(s, maxPredictedChanges) }

func predict(s State, maxChanges int) (State, Plan) {
	p := New(Config{Interval: 1})
	s = s.assume(s.Map.Moves).except(nil)
	for changed, forgottenAt := 0, 0; ; {
		plan := p.Plan(s)
		if changed < maxChanges {
			if changes := p.changesAtOnce(s, plan); len(changes) > 0 {
				s, changed = s.except(changes), changed+1
				continue
			}
		}
		if len(plan.Steps) == 0 && changed > forgottenAt && len(plan.Waits) > 0 { // a controller soon tries what it has ruled out
			p, forgottenAt = New(p.config), changed
			continue
		}
		if len(plan.Steps) == 0 {
			return s, plan
		}
		var moves []ring.Move
		for _, step := range plan.Steps {
			moves = append(moves, ring.Move{Partition: step.Group.Partition, To: step.To})
		}
		s = s.assume(moves)
	}
}

// changesAtOnce is [Planner.Changes] without waiting.
func (p *Planner) changesAtOnce(s State, plan Plan) (changes []balance.Change) {
	if s.Map.Balance.Mode == ring.BalanceOn {
		changes = p.history.PlanAtOnce(0, s.Cluster(plan))
	}
	if len(changes) == 0 && len(plan.Steps) == 0 {
		changes = p.redirect(0, plan, func(redirection) bool { return true })
	}
	return changes
}

// except returns the state with some changes of the goal, and without the exceptions that have lapsed.
func (s State) except(changes []balance.Change) State {
	if len(changes)+len(s.Map.Balance.Exceptions) == 0 {
		return s
	}
	b, err := directory.Except(s.Map, balance.Exceptions(changes))
	if err != nil || slices.Equal(b.Exceptions, s.Map.Balance.Exceptions) {
		return s
	}
	s.Map.Balance = b
	s.Goal, _ = directory.Goal(s.Map) // Except has succeeded, so there is a goal
	return s
}

// assume returns the state after some moves, with the statuses that the nodes would then report. Replicas that stay keep their faults.
func (s State) assume(moves []ring.Move) State {
	m, owners := s.Map, slices.Clone(s.Map.Owners)
	for _, move := range moves {
		if move.Partition == ring.Directory {
			m.DirectoryOwners = move.To
		} else {
			owners[move.Partition] = move.To
		}
	}
	m = m.WithOwners(owners)
	m.Moves = nil
	answers := map[ring.NodeID]wire.NodeStatus{}
	for _, member := range m.Members {
		if status := s.Status(member.ID); status.ID != 0 || status.Recovered {
			status.Replicas, status.Directory = nil, message.Status{}
			answers[member.ID] = status
		}
	}
	for p := range m.Groups() {
		s.assumeGroup(p, m.OwnersOf(p), answers)
	}
	next := s
	next.Ledger = s.Ledger.After(m)
	for id, status := range answers { // any order: the nodes are independent
		answers[id] = next.Ledger.Report(id, status)
	}
	next.Survey = survey.Of(m, answers)
	return next
}

// assumeGroup adds the replicas of a group to the answers of its owners. If a majority of them works, one of those leads.
func (s State) assumeGroup(p int, owners []ring.NodeID, answers map[ring.NodeID]wire.NodeStatus) {
	var largest message.Summary
	for _, id := range s.Map.Holders(p) {
		if replica, _ := s.Status(id).Replica(p); replica.Summary.MemoryBytes >= largest.MemoryBytes {
			largest = replica.Summary
		}
	}
	working := filter(owners, func(id ring.NodeID) bool { return survey.Available(answers[id]) && s.Health(p, id) > survey.Damaged })
	var leader raft.ID
	if 2*len(working) > len(owners) {
		present, _ := s.Leader(p)
		leader = raft.ID(working[max(slices.Index(working, present), 0)])
	}
	for _, id := range owners {
		status, answered := answers[id]
		if !answered {
			continue
		}
		old, _ := s.Status(id).Replica(p)
		replica := message.Status{Group: wire.Group(p), Stopped: old.Stopped, Summary: largest}
		replica.Raft = raft.Status{ID: raft.ID(id), Leader: leader, Damaged: old.Raft.Damaged}
		if raft.ID(id) == leader {
			replica.Raft.Role = raft.Leader
		}
		if p == ring.Directory {
			status.Directory = replica
		} else {
			status.Replicas = append(status.Replicas, replica)
		}
		answers[id] = status
	}
}

// A Shortage is a node that lacks room for the replicas that should move to it.
type Shortage struct {
	Node ring.NodeID
	// Sizes describes for people what the node would need and what it has.
	Sizes string
	// Incoming are the partitions that the node cannot receive.
	Incoming []int
}

// Shortages returns the nodes for whose room the plan of a prediction waits. The argument before is the state that was predicted from.
func Shortages(before State, plan Plan) (list []Shortage) {
	waits := map[ring.NodeID][]Wait{}
	for _, w := range plan.Waits {
		if w.ConcernsRoom() {
			waits[w.Node] = append(waits[w.Node], w)
		}
	}
	for _, member := range before.Map.Members {
		id := member.ID
		if len(waits[id]) == 0 {
			continue
		}
		shortage, needed := Shortage{Node: id}, plan.decision.held[id]
		for _, w := range waits[id] {
			shortage.Incoming = append(shortage.Incoming, w.Partition)
			needed = needed.With(before.Ledger.Partitions[w.Partition])
		}
		lack := ledger.Memory
		if waits[id][0].Cause == LacksDiskSpace {
			lack = ledger.DiskSpace
		}
		shortage.Sizes = before.describeShortage(id, lack, needed)
		list = append(list, shortage)
	}
	return list
}
