package controller

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// maxIncoming is how many replicas a node receives concurrently. The snapshot managers limit the bandwidth.
	maxIncoming = 4
	// maxFailures is how often a node may go down during moves to it before its share is assigned to other nodes.
	maxFailures = 3
)

// moveReplicas continues the moves in progress, and begins the planner's steps.
func (r *round) moveReplicas() {
	r.reservations = nil
	if old := r.outdated(); len(old) > 0 {
		r.wait(wire.WholeCluster, "replicas cannot move while an older release is running on "+directory.NodeNames(old))
		return
	}
	incoming := map[ring.NodeID]int{}
	for _, move := range r.m.Moves {
		g := r.state.Group(move.Partition)
		r.continueMove(g, move)
		if g.Leader != 0 { // a move of a group without a leader does not count against the limit
			for _, id := range ring.Without(move.To, g.Owners) {
				incoming[id]++
			}
		}
	}
	if r.noGoal != nil {
		r.wait(wire.WholeCluster, r.noGoal.Error())
		return
	}
	for _, p := range r.plan.Reordered {
		r.steps.Settle = append(r.steps.Settle, ring.Move{Partition: p, To: r.goal.OwnersOf(p)})
	}
	if len(r.plan.Steps)+len(r.plan.Waits) > 0 {
		r.watch()
	}
	r.reservations, r.withheld = r.plan.Reservations, r.plan.Withheld
	if r.statesChange || r.steps.Balance != nil || r.now-r.goalSince < r.config.Debounce {
		return
	}
	for _, w := range r.plan.Waits {
		r.wait(w.Partition, w.String())
	}
	for _, step := range r.plan.Steps {
		if len(r.m.Moves)+len(r.steps.Moves) < r.config.MaxMoves {
			r.beginMove(step, incoming)
		}
	}
}

// outdated returns the nodes that run a release without support for moves.
func (r *round) outdated() (nodes []ring.NodeID) {
	for _, member := range r.m.Members {
		if n := r.nodes[member.ID]; n.answers() && n.status.Epoch == 0 {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// beginMove begins a step, unless its newcomer is busy or its replicas have yet to be compared.
func (r *round) beginMove(step planner.Step, incoming map[ring.NodeID]int) {
	g := step.Group
	if step.AwaitsEviction || (step.Newcomer != 0 && incoming[step.Newcomer] >= maxIncoming) {
		return
	}
	if r.needsComparison(g, g.Owners, step.To) && r.awaitComparison(g) {
		return
	}
	incoming[step.Newcomer]++
	r.steps.Moves = append(r.steps.Moves, ring.Move{Partition: g.Partition, To: step.To})
}

// continueMove finishes a completed move, cancels a move that should not continue, or asks the leader to carry it out.
// A move is canceled by redirecting it to the group's current voters, which may differ from its owners.
func (r *round) continueMove(g survey.Group, move ring.Move) {
	c := g.Status.Raft.Configuration
	voters := convert[ring.NodeID](c.Voters)
	coming := ring.Without(move.To, voters)
	switch {
	case g.CommittedEpoch == move.Epoch:
		for _, id := range ring.Without(move.To, g.Owners) {
			r.nodes[id].failures = 0
		}
		r.steps.Settle = append(r.steps.Settle, move)
	case g.Leader == 0:
		r.wait(g.Partition, r.state.NoLeader(g.Partition))
	case c.Joint() || g.Status.Raft.Configured > g.Status.Raft.Commit:
		r.wait(g.Partition, "waiting for a majority to confirm the new members")
		r.hurry()
	case r.mustCancel(g, voters, move):
		r.steps.Moves = append(r.steps.Moves, ring.Move{Partition: g.Partition, To: voters})
	case c.Epoch < move.Epoch:
		r.send(g.Leader, g.Partition, message.ChangeRequest{Voters: convert[raft.ID](move.To), Epoch: move.Epoch})
		if unwell := ring.Without(voters, g.Healthy); 2*len(unwell) >= len(voters) {
			r.wait(g.Partition, "its leader needs a healthy majority to start the change, and is waiting for "+directory.NodeNames(unwell))
		} else {
			r.wait(g.Partition, "waiting for its leader to start the change")
		}
		r.hurry()
	default:
		if !r.awaitsTransfer(g.Partition, coming) {
			r.copying[g.Partition] += r.elapsed
		}
		r.wait(g.Partition, fmt.Sprintf("copying data to %s", directory.NodeNames(coming)))
		r.hurry()
	}
}

// awaitsTransfer reports whether a new replica of the group p is queued behind other transfers, which is no fault of its node.
func (r *round) awaitsTransfer(p int, coming []ring.NodeID) bool {
	return slices.ContainsFunc(coming, func(id ring.NodeID) bool {
		replica, _ := r.nodes[id].status.Replica(p)
		return replica.CatchUp.Stage == message.AwaitingTransfer
	})
}

// mustCancel reports whether a group should keep its current voters instead of continuing a move. If the new replica is
// the cause, it counts a failure against that node.
func (r *round) mustCancel(g survey.Group, voters []ring.NodeID, move ring.Move) bool {
	if (g.Differs && r.needsComparison(g, voters, move.To)) || r.plan.Unwanted(g, voters, move.To) {
		return true
	}
	for _, id := range ring.Without(move.To, voters) {
		n := r.nodes[id]
		late := r.copying[g.Partition]>>max(n.failures, r.lateCopies[g.Partition]) > r.config.MoveTimeout
		if late {
			r.lateCopies[g.Partition]++
		}
		if late || n.Down {
			r.moveFailed(n, late)
			return true
		}
		if r.precedesBackoff(g.Partition, n) {
			return true
		}
	}
	return false
}

// precedesBackoff reports whether the move of the group p to n began before other moves to n failed, and might now find another node.
func (r *round) precedesBackoff(p int, n *node) bool {
	sinceFailure := r.now - (n.noReplicasUntil - r.config.Backoff)
	return r.now < n.noReplicasUntil && r.copying[p] > sinceFailure && len(r.m.Members) > len(r.m.Holders(p))
}

// moveFailed counts a failure of n, once for all moves that fail together.
func (r *round) moveFailed(n *node, late bool) {
	if n.failures == 0 || r.now-n.failedAt > r.config.Stable {
		n.failures, n.failedAt = n.failures+1, r.now
	}
	if (late || n.failures >= maxFailures) && r.now >= n.noReplicasUntil {
		r.ctx.Log().Warn("replicas cannot be copied to a node: assigning its share to other nodes temporarily", "member", n.ID, "for", r.config.Backoff)
		n.noReplicasUntil = r.now + r.config.Backoff
	}
}

// prefer is a comparison function that sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func filter(nodes []ring.NodeID, keep func(ring.NodeID) bool) []ring.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ring.NodeID) bool { return !keep(id) })
}

func convert[To, From ~uint64](ids []From) (list []To) {
	for _, id := range ids {
		list = append(list, To(id))
	}
	return list
}
