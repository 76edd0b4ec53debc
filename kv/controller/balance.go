package controller

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/ring"
)

// balancing is what a controller remembers for the exceptions to the ring. Its successor starts without it.
type balancing struct {
	history balance.History
	// epoch is the epoch of the map that was last examined, and pause is how soon the cluster was to be observed again.
	epoch uint64
	pause time.Duration
	// stalled is how long each replica that a plan has moved has been unable to start.
	stalled map[balance.Replica]time.Duration
}

// balance adds the exceptions that relieve filling nodes and busy leaders, and removes the exceptions that have lapsed. It runs
// before any move begins, so that no replica sets out for a node that it would fill.
func (r *round) balance() {
	b := &r.balancing
	if r.noGoal != nil || r.statesChange || len(r.steps.Forget) > 0 {
		return
	}
	isNewMap := b.epoch != r.m.Epoch
	b.epoch = r.m.Epoch
	var changes []balance.Change
	if r.m.Balance.Mode != ring.BalanceOn || r.m.Span() == 1 {
		b.history = balance.History{Interval: r.config.Interval}
	} else {
		if isNewMap || b.history.IsDue(r.now) {
			changes = r.planBalance()
		}
		r.pause = min(r.pause, b.pause)
	}
	if len(changes) > 0 || (isNewMap && len(r.m.Balance.Exceptions) > 0) {
		r.except(changes)
	}
}

func (r *round) planBalance() []balance.Change {
	b := &r.balancing
	c := balance.NewCluster(r.m, r.goal, r.statusOf)
	c.BusyCalls = r.config.BusyCalls
	for i := range c.Nodes {
		planned, n := &c.Nodes[i], r.nodes[c.Nodes[i].ID]
		isUnstable := n.Downtime > 0 && n.uptime < r.config.Stable
		planned.Ready = planned.Ready && !isUnstable && r.now >= n.noReplicasUntil
		planned.KeepsLeaders = planned.KeepsLeaders || n.uptime < r.config.Stable || r.now < n.noLeadersUntil
	}
	for rule := range r.m.Layout.Rules.All() {
		_, isWanted := r.m.Rules.Find(rule.Prefix)
		isLeaving := !r.m.Resizing() && (!isWanted || r.rules.review.Doubts(rule))
		if isLeaving { // its keys will soon be spread anyway
			p := &c.Partitions[r.m.Partition(rule.Slot)]
			p.Pinned = slices.Concat(p.Pinned, p.Holders)
		}
	}
	if b.history.IsDue(r.now) {
		b.history.Record(r.now, c)
	}
	b.pause = idleIntervals * r.config.Interval
	if pause, isNeeded := b.history.Pause(c); isNeeded {
		b.pause = pause
	}
	return b.history.Plan(r.now, c)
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
	if r.steps.Resize.Kind != directory.MoveKeys {
		return
	}
	count, sizes, ruled := r.m.Resize.Partitions, rules.NewInputs(r.m, r.goal, r.statusOf).Sizes, map[int]uint64{}
	for rule := range r.steps.Resize.Rules.All() {
		ruled[ring.Partition(rule.Slot, count)] += sizes[rule.Prefix].Bytes
	}
	if goal, ok := balance.Grown(r.m, count, ruled, r.statusOf); ok {
		r.steps.Balance = &goal.Balance
	}
}

// isException reports whether a plan or an operator is the only reason to put a replica of partition p on a node.
func (r *round) isException(p int, id ring.NodeID) bool {
	isListed := slices.ContainsFunc(r.m.Balance.Exceptions, func(e ring.Exception) bool { return e.Partition == p && e.To == id && !e.Leads() })
	return (isListed || r.balancing.history.HasPlanned(balance.Replica{Partition: p, Node: id})) && !r.needsReplica(p)
}

// cancelStalledMoves cancels the optional moves that cannot begin, because their destinations have filled or failed. The next plan
// then starts from where the replicas really are. An operator's move keeps waiting.
func (r *round) cancelStalledMoves() {
	before := r.balancing.stalled
	r.balancing.stalled = map[balance.Replica]time.Duration{}
	if len(r.m.Moves)+len(r.steps.Moves) > 0 { // they may free enough capacity
		return
	}
	for p := range r.m.Span() {
		for _, id := range ring.Without(r.goal.Owners[p], r.m.Owners[p]) {
			if r.needsReplica(p) || !r.mayCancelMove(p, id) {
				continue
			}
			reason := r.cannotReceive(p, id)
			if !slices.Contains(r.target(p), id) {
				reason = "replicas have failed on its destination"
			}
			if reason == "" {
				continue
			}
			replica := balance.Replica{Partition: p, Node: id}
			r.balancing.stalled[replica] = before[replica] + r.elapsed
			if before[replica] >= r.patience(p, id) && r.steps.Balance == nil {
				r.cancelMove(replica, reason)
			}
		}
	}
}

// patience returns how long a planned replica may wait for its destination. The time is longer if the obstacle is likely to pass.
func (r *round) patience(p int, id ring.NodeID) time.Duration {
	n := r.nodes[id]
	if n.available() && (n.uptime < r.config.Stable || r.evictsInAdvance(p, id) || r.m.Resizing()) {
		return 6 * r.config.Stable
	}
	return r.config.Stable / 2
}

// mayCancelMove reports whether a plan is the reason for a replica. A plan may also have returned it to its place on the ring.
func (r *round) mayCancelMove(p int, id ring.NodeID) bool {
	if slices.Contains(r.m.Balance.Exceptions, ring.Exception{Partition: p, To: id, Manual: true}) { // an operator wants it to lead
		return false
	}
	for _, e := range r.m.Balance.Exceptions {
		if e.Partition == p && e.To == id && !e.Leads() {
			return !e.Manual
		}
	}
	return r.balancing.history.HasPlanned(balance.Replica{Partition: p, Node: id})
}

func (r *round) cancelMove(replica balance.Replica, reason string) {
	p := replica.Partition
	for _, owner := range ring.Without(r.m.Owners[p], r.goal.Owners[p]) {
		isLeftByHand := func(e ring.Exception) bool { return e.Partition == p && e.From == owner && e.Manual }
		if slices.ContainsFunc(r.m.Balance.Exceptions, isLeftByHand) { // the replica was there only while its own node was away
			continue
		}
		back := ring.Exception{Partition: p, From: replica.Node, To: owner}
		r.except([]balance.Change{{Exception: back, Reason: "canceling a move: " + reason}})
		if r.steps.Balance != nil {
			r.balancing.history.Bar(r.now, replica)
			return
		}
	}
}
