package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// CheckBalance returns why the moves that other exceptions cause could not finish now, or nil. It predicts them without balancing,
// which might otherwise cancel them.
func (s State) CheckBalance(b ring.Balance) error {
	next := s
	next.Map.Balance = ring.Balance{Mode: ring.BalanceOff, Exceptions: b.Exceptions}
	goal, err := directory.Goal(next.Map)
	if err != nil {
		return err
	}
	next.Goal = goal
	after, plan := predict(next, 0)
	for p := range s.Map.Span() {
		unreached := ring.Without(goal.Owners[p], slices.Concat(s.Goal.Owners[p], after.Map.Owners[p]))
		if i := slices.IndexFunc(plan.Waits, func(w Wait) bool { return w.Partition == p }); len(unreached) > 0 && i >= 0 {
			return plan.Waits[i].refusal()
		}
	}
	return nil
}

// refusal describes a wait to the operator who is about to cause it.
func (w Wait) refusal() error {
	switch {
	case w.Cause == LacksMemory, w.Cause == LacksDiskSpace && !w.limits.HasFullDisk():
		return fmt.Errorf("partition %d would fill node %d to %d%%, and moves stop at %d%%: choose a node with more room",
			w.Partition, w.Node, w.limits.Peak(w.Load).Percent(), w.Allowance.Lasting)
	case w.Cause == NoLeader, w.Cause == WouldWeaken:
		return fmt.Errorf("partition %d cannot move while it lacks a leader or another of its replicas: see 'understudy status'", w.Partition)
	case w.Cause == DestinationDown, w.Cause == DestinationLeftBehind, w.Cause == LacksDiskSpace:
		return fmt.Errorf("partition %d would move to node %d, which is not up or has a full disk: see 'understudy status'", w.Partition, w.Node)
	}
	return fmt.Errorf("partition %d cannot move: %v", w.Partition, w)
}

// CheckChange returns why an operator's move of a replica or a leader could not finish now, or nil.
func (s State) CheckChange(e ring.Exception) error {
	next, err := directory.Except(s.Map, []ring.Exception{e})
	if err != nil {
		return err
	}
	p, fitness := e.Partition, s.Fitness(e.To)
	leader, _ := s.Leader(p)
	switch {
	case !s.Receives(e.To) || s.Ledger.Limits[e.To].HasFullDisk():
		return fmt.Errorf("node %d is not up, or its disk is full: see 'understudy status'", e.To)
	case !e.Leads():
		return cmp.Or(s.CheckBalance(next), s.checkKept(e))
	case fitness == survey.Unreliable:
		return fmt.Errorf("node %d has too few reliable links to lead: see 'understudy status --links'", e.To)
	case fitness != survey.Fit:
		return fmt.Errorf("node %d is avoided as a leader, or its disk is slow: see 'understudy status'", e.To)
	case slices.Contains(s.Remote(p, leader), e.To):
		return fmt.Errorf("node %d is too far from the other replicas of partition %d to lead it: see 'understudy status --links'", e.To, p)
	}
	return nil
}

// checkKept returns an error if balancing would undo a move at once. A move to the replica's place on the ring leaves no exception
// that protects it.
func (s State) checkKept(e ring.Exception) error {
	if after, _ := Predict(s.except([]balance.Change{{Exception: e}})); after.Goal.Owns(e.To, e.Partition) {
		return nil
	}
	return fmt.Errorf("balancing would move partition %d off node %d again, because that node would be too full: "+
		"choose another node, or run 'understudy balance off' first", e.Partition, e.To)
}
