package controller

import (
	"reflect"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// This file gives the planner its input, and proposes the planner's changes of the goal. moves.go carries out its steps.

// Withheld tells the controller's node which replicas healing has no capacity for. It is sent whenever they change.
type Withheld []wire.Withheld

// survey returns the planner's view of the round's answers.
func (r *round) survey() planner.State {
	statusOf := func(id ring.NodeID) wire.NodeStatus { return r.nodes[id].status }
	s := planner.NewState(survey.Survey{Map: r.m, Status: statusOf}, r.goal)
	s.Observed = make(map[ring.NodeID]planner.Observation, len(r.m.Members))
	for _, member := range r.m.Members {
		n := r.nodes[member.ID]
		s.Observed[n.ID] = planner.Observation{
			Reachable: !n.absent, Unstable: n.Downtime > 0 && n.uptime < r.config.Stable, Barred: r.now < n.noReplicasUntil,
			KeepsLeaders: !r.isSteady(n), Lost: r.stoppedForGrace(n),
		}
	}
	for rule := range r.m.Layout.Rules.All() {
		_, isWanted := r.m.Rules.Find(rule.Prefix)
		if !r.m.Resizing() && (!isWanted || r.rules.review.Doubts(rule)) {
			s.Shrinking = append(s.Shrinking, r.m.Partition(rule.Slot))
		}
	}
	return s
}

// stoppedForGrace returns the groups whose replica on n has been stopped for the whole grace period. A quarantined owner does not
// count, because only an operator decides that the majority is right.
func (r *round) stoppedForGrace(n *node) (groups []int) {
	for p, since := range n.stopped { // any order: the result is used as a set
		replica, _ := n.status.Replica(p)
		isKept := replica.Comparison.Stage == message.Quarantined && r.m.HasGroup(p) && r.m.Owns(n.ID, p)
		isStopped := replica.Stopped != "" // a missing answer does not show a quarantine either
		if isStopped && r.now-since >= r.m.Settings.Grace && !isKept {
			groups = append(groups, p)
		}
	}
	return groups
}

// changeGoal proposes the planner's exceptions, and removes the exceptions that have lapsed. It runs before any move begins, so that
// no replica sets out for a node that it would fill.
func (r *round) changeGoal() {
	if r.noGoal != nil || r.statesChange || len(r.steps.Forget) > 0 {
		return
	}
	isNewMap := r.examinedEpoch != r.m.Epoch
	r.examinedEpoch = r.m.Epoch
	changes := r.planner.Changes(r.now, r.state, r.plan)
	if pause := r.planner.Pause(); pause > 0 {
		r.pause = min(r.pause, pause)
	}
	if len(changes) > 0 || (isNewMap && len(r.m.Balance.Exceptions) > 0) {
		r.except(changes)
	}
}

// except proposes the exceptions that result from changes of the goal, if they differ from the map's exceptions.
func (r *round) except(changes []balance.Change) {
	next, err := directory.Except(r.m, balance.Exceptions(changes))
	if err != nil {
		r.ctx.Log().Debug("the placement cannot be changed as planned", "error", err)
		return
	}
	if slices.Equal(next.Exceptions, r.m.Balance.Exceptions) {
		return
	}
	r.steps.Balance = &next
	for _, change := range changes {
		if change.Leads() {
			r.ctx.Log().Info("balancing: moving a leader", "partition", change.Partition, "to", change.To, "reason", change.Reason)
		} else {
			r.ctx.Log().Info("balancing: moving a replica", "partition", change.Partition, "from", change.From, "to", change.To, "reason", change.Reason)
		}
	}
}

// balanceGrowth adds the exceptions that a higher partition count needs to the step that lets its keys move. The new replicas are
// still empty then.
func (r *round) balanceGrowth() {
	isGrowing := r.steps.Resize.Kind == directory.MoveKeys && r.m.Resize.Partitions > r.m.Span()
	if !isGrowing || r.m.Balance.Mode != ring.BalanceOn {
		return
	}
	count, sizes, ruled := r.m.Resize.Partitions, rules.NewInputs(r.state.Survey, r.state.Ledger, r.goal).Sizes, map[int]uint64{}
	for rule := range r.steps.Resize.Rules.All() {
		ruled[ring.Partition(rule.Slot, count)] += sizes[rule.Prefix].Bytes
	}
	if grown, _, err := balance.Grown(r.state.Survey, r.state.Ledger, count, ruled); err == nil {
		r.steps.Balance = &grown.Balance
	}
}

// backlog returns what remains to be done for the round's map.
func (r *round) backlog() wire.Backlog {
	backlog := r.state.Backlog()
	backlog.Undecided = r.noGoal != nil || r.statesChange || r.steps.Balance != nil
	return backlog
}

// reportBacklog sends a backlog to the controller's node if it has changed.
func (c *Controller) reportBacklog(ctx actors.Context, backlog wire.Backlog) {
	if !reflect.DeepEqual(backlog, c.reportedBacklog) {
		c.reportedBacklog = backlog
		ctx.Send(actors.Ref{Node: ctx.Self().Node, Name: wire.Name}, backlog)
	}
}

// reportWithheld sends the round's withheld replicas to the controller's node if they have changed.
func (r *round) reportWithheld() {
	if reflect.DeepEqual(r.withheld, r.reportedWithheld) {
		return
	}
	if len(r.reportedWithheld) == 0 {
		r.ctx.Log().Warn("some lost replicas are not rebuilt, because the other nodes lack room: see 'understudy status'")
	}
	r.reportedWithheld = r.withheld
	r.ctx.Send(actors.Ref{Node: r.ctx.Self().Node, Name: wire.Name}, r.withheld)
}
