package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// maxPlans keeps 'balance run' from following a load that keeps changing.
	maxPlans = 16
	// measuringTime is how long a new leader needs to measure its rate of calls.
	measuringTime = 3 * time.Second
)

func (r adminRun) showBalance(ctx context.Context) error {
	v, err := r.await(ctx, untilChanged(nil))
	return r.reportBalance(ctx, err, v, nil, untilChanged(nil)(v))
}

// editBalance applies an edit, and waits for its moves if asked to.
func (r adminRun) editBalance(ctx context.Context, edit balanceEdit) error {
	v, changes, err := r.storeBalance(ctx, edit)
	if err != nil {
		return err
	}
	if r.wait != 0 && !r.dryRun {
		v, err = r.await(ctx, untilChanged(changes))
	}
	return r.reportBalance(ctx, err, v, changes, untilChanged(changes)(v))
}

// runBalance carries out the plan. With --wait, it also carries out the plans that follow. It fails if the cluster
// cancels a move, because the next plan would request that move again.
func (r adminRun) runBalance(ctx context.Context) error {
	if r.wait == 0 || r.dryRun {
		return r.editBalance(ctx, followPlan)
	}
	var requested []status.BalanceChange
	for began, plans := time.Now().Add(-r.waited), 1; ; plans++ {
		v, plan, err := r.storeBalance(ctx, followPlan)
		if err != nil && len(requested) > 0 {
			return fmt.Errorf("the earlier plans are complete, but plan %d failed: %w", plans, err)
		}
		if err != nil {
			return err
		}
		if len(plan) == 0 && untilChanged(nil)(v) == (backlog{}) {
			return r.reportBalance(ctx, nil, v, requested, backlog{})
		}
		requested = append(requested, plan...)
		r.waited = time.Since(began)
		wasBusy := slices.ContainsFunc(v.Members, func(m ring.Member) bool { return v.Node(m).CallsPerSecond > 0 })
		v, err = r.await(ctx, untilChanged(plan))
		if err == nil && wasBusy {
			cli.Sleep(ctx, measuringTime)
			r.waited = time.Since(began)
			v, err = r.await(ctx, untilChanged(plan))
		}
		if err == nil && plans == maxPlans && len(v.PlanBalance().Plan) > 0 {
			err = fmt.Errorf("the cluster is still uneven after %d plans: repeat the command, or run 'understudy balance on'", plans)
		}
		if err != nil || plans == maxPlans {
			return r.reportBalance(ctx, err, v, requested, untilChanged(plan)(v))
		}
	}
}

// untilChanged returns a function that computes what remains until the partitions of some changes have their assigned replicas and
// leaders. Without changes, it considers all partitions.
func untilChanged(changes []status.BalanceChange) func(clusterView) backlog {
	concerned := func(p int) bool {
		isChanged := slices.ContainsFunc(changes, func(c status.BalanceChange) bool { return c.Partition == p })
		return p != ring.Directory && (isChanged || len(changes) == 0)
	}
	return func(v clusterView) backlog {
		return cmp.Or(v.untilGroupsPlaced(concerned), v.untilLeadersPlaced(concerned), v.findCanceled(changes))
	}
}

// findCanceled reports a move that has not happened, although its partition has settled.
func (v clusterView) findCanceled(changes []status.BalanceChange) backlog {
	for i, c := range changes {
		movesOn := slices.ContainsFunc(changes[i+1:], func(later status.BalanceChange) bool {
			return later.Partition == c.Partition && later.From == c.To
		})
		if !movesOn && !v.hasArrived(c) {
			return backlog{canceled: true, activity: fmt.Sprintf("the move of partition %d to node %d was canceled or redirected "+
				"by balancing, a failure or another command: see 'understudy status'", c.Partition, c.To)}
		}
	}
	return backlog{}
}

func (v clusterView) hasArrived(c status.BalanceChange) bool {
	switch {
	case !v.HasGroup(c.Partition) || !v.Owns(c.To, c.Partition):
		return false
	case c.From != 0 || v.Leader(c.Partition) == c.To:
		return true
	}
	// A reset may return leadership to a node that does not take it, such as an avoided node.
	return !c.Manual && v.Owners[c.Partition][0] == c.To
}
