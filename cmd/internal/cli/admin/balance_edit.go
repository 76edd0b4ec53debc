package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// A balanceEdit computes the next balance of a cluster, and the moves that it requests.
type balanceEdit func(clusterView) (ring.Balance, []status.BalanceChange, error)

func setMode(mode ring.BalanceMode) balanceEdit {
	return func(v clusterView) (ring.Balance, []status.BalanceChange, error) {
		return ring.Balance{Mode: mode, Exceptions: v.Balance.Exceptions}, nil, nil
	}
}

func followPlan(v clusterView) (ring.Balance, []status.BalanceChange, error) {
	plan := v.PlanBalance().Plan
	var changes []ring.Exception
	for _, c := range plan {
		changes = append(changes, ring.Exception{Partition: c.Partition, From: c.From, To: c.To})
	}
	next, err := directory.Except(v.Map, changes)
	return next, plan, err
}

// moveByHand moves a replica of partition p between two nodes, or its leader to one node.
func moveByHand(p int, nodes []string) balanceEdit {
	return func(v clusterView) (next ring.Balance, _ []status.BalanceChange, _ error) {
		if err := checkPartitions(v.Map, p); err != nil {
			return next, nil, err
		}
		e := ring.Exception{Partition: p, Manual: true}
		for _, name := range nodes {
			ids, err := resolveNodes(v.Map, []string{name})
			if err != nil {
				return next, nil, err
			}
			if _, isMember := v.Member(ids[0]); !isMember {
				return next, nil, fmt.Errorf("the cluster has no node %d: see 'understudy node list'", ids[0])
			}
			e.From, e.To = e.To, ids[0]
		}
		if v.hasRequested(e) {
			next = markManual(v.Balance, e)
			return next, describeByHand(next, status.BalanceChange{Partition: p, From: e.From, To: e.To, Reason: "requested earlier"}), nil
		}
		change, err := v.CheckChange(e)
		if err != nil {
			return next, nil, err
		}
		next, err = directory.Except(v.Map, []ring.Exception{e})
		return next, describeByHand(next, change), err
	}
}

// hasRequested reports whether the move of a replica is under way or recorded, whether an operator or a plan asked for it.
func (v clusterView) hasRequested(e ring.Exception) bool {
	isInGoal := !e.Leads() && v.Goal.Owns(e.To, e.Partition) && !v.Goal.Owns(e.From, e.Partition)
	isUnderWay := v.Owns(e.From, e.Partition) && !v.Owns(e.To, e.Partition)
	isRecorded := slices.ContainsFunc(v.Balance.Exceptions, func(old ring.Exception) bool { return sameDestination(old, e) && old.From == e.From })
	return isInGoal && (isUnderWay || isRecorded)
}

// sameDestination reports whether two exceptions give a node the same role in a partition. Their sources may differ, because a
// stored exception starts from the ring's node, wherever the replica is now.
func sameDestination(a, b ring.Exception) bool {
	return a.Partition == b.Partition && a.To == b.To && a.Leads() == b.Leads()
}

// markManual returns a balance in which the exception for a move belongs to the operator.
func markManual(b ring.Balance, move ring.Exception) ring.Balance {
	b.Exceptions = slices.Clone(b.Exceptions)
	for i, e := range b.Exceptions {
		if sameDestination(e, move) {
			b.Exceptions[i].Manual = true
		}
	}
	return b
}

// describeByHand reports an operator's move as manual only if b protects it. A move to the ring's node leaves no exception.
func describeByHand(b ring.Balance, c status.BalanceChange) []status.BalanceChange {
	move := ring.Exception{Partition: c.Partition, From: c.From, To: c.To}
	c.Manual = slices.ContainsFunc(b.Exceptions, func(e ring.Exception) bool { return e.Manual && sameDestination(e, move) })
	if !c.Manual {
		c.Reason = "needs no exception, so balancing may move it again"
	}
	return []status.BalanceChange{c}
}

// resetExceptions removes the exceptions of some partitions, or all exceptions if no partition is given.
func resetExceptions(partitions []int) balanceEdit {
	return func(v clusterView) (ring.Balance, []status.BalanceChange, error) {
		next := v.Balance
		if err := checkPartitions(v.Map, partitions...); err != nil {
			return next, nil, err
		}
		next.Exceptions = slices.DeleteFunc(slices.Clone(next.Exceptions), func(e ring.Exception) bool {
			return len(partitions) == 0 || slices.Contains(partitions, e.Partition)
		})
		changes, err := v.CheckBalance(next)
		if err != nil {
			return next, nil, fmt.Errorf("cannot remove the exceptions: %w: resolve that first, or reset only other partitions", err)
		}
		return next, changes, nil
	}
}

func checkPartitions(m ring.Map, partitions ...int) error {
	for _, p := range partitions {
		if p >= m.Span() {
			return fmt.Errorf("partition %d does not exist: choose 0 to %d", p, m.Span()-1)
		}
	}
	return nil
}

// storeBalance applies an edit, unless this is a dry run, and returns the resulting view. If the map changes meanwhile, it
// checks and computes the edit again.
func (r adminRun) storeBalance(ctx context.Context, edit balanceEdit) (v clusterView, _ []status.BalanceChange, _ error) {
	for end := time.Now().Add(r.Timeout); ; {
		v = observe(ctx, r.cluster)
		// The map is read last, because a node that is down delays the observation by seconds.
		m, err := r.requireLevel(ctx, "balancing", directory.BalanceLevel)
		if err != nil {
			return v, nil, err
		}
		next, changes, err := edit(v.withMap(m))
		if err != nil {
			return v, nil, fmt.Errorf("%w. Nothing was changed", err)
		}
		isSame := next.Mode == m.Balance.Mode && slices.Equal(next.Exceptions, m.Balance.Exceptions)
		if !isSame && !r.dryRun {
			_, err = r.sendOnce(ctx, directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: m.Epoch, Balance: &next}})
		}
		if !isTemporary(err) || !pollPause(ctx, end) {
			m.Balance = next
			if r.dryRun {
				r.warnOfDeaths(v.withMap(m))
			}
			return v.withMap(m), changes, err
		}
	}
}
