package cluster

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// changeBalance stores the balance that change computes from the newest map, and reports whether there was one. Like the
// subcommand, it starts again if the map changes meanwhile. It stops retrying when the faults end.
func (r *run) changeBalance(change func(ring.Map) (ring.Balance, bool)) bool {
	m := r.newestMap()
	if !m.Bootstrapped() || m.Level < directory.BalanceLevel {
		return false
	}
	balance, isPossible := change(m)
	if !isPossible {
		return false
	}
	startAgain := func() bool {
		if r.world.Now() < r.plan.Duration {
			r.changeBalance(change)
		}
		return false // the same command would have an outdated epoch
	}
	steps := directory.Steps{Epoch: m.Epoch, Balance: &balance}
	r.command(directory.Command{Kind: directory.Reconcile, Steps: steps}, startAgain, func(_ ring.Map, no *directory.Refusal) {
		if no != nil {
			r.failf(check.Progress, "the directory group refused the balance %+v: %v", balance, no)
		}
	})
	return true
}

func (r *run) requestBalanceMode(mode ring.BalanceMode, keepsExceptions bool) bool {
	return r.changeBalance(func(m ring.Map) (ring.Balance, bool) {
		balance := ring.Balance{Mode: mode}
		if keepsExceptions {
			balance.Exceptions = m.Balance.Exceptions
		}
		return balance, true
	})
}

func (r *run) pauseBalancing(s *plan.Strike, _ actors.NodeID) func() {
	if !r.requestBalanceMode(ring.BalanceOff, !s.Reverts) {
		return nil
	}
	return func() { r.requestBalanceMode(ring.BalanceOn, true) }
}

// moveReplica considers every destination that has enough memory. It leaves zones and the members' states to [directory.Except],
// and skips the subcommand's checks of health and disk space, so the controller gets harder requests.
func (r *run) moveReplica(s *plan.Strike, n actors.NodeID) func() {
	goal := r.targetPlacement()
	held := r.loadsOf(goal.Owners)
	var choices []ring.Exception
	for p := range goal.Owners {
		for _, to := range goal.Members {
			limit := r.limitOf(to.ID)
			if limit == 0 || 100*(held[to.ID]+r.partitionBytes(p)) <= reservePercent*limit {
				choices = append(choices, ring.Exception{Partition: p, From: ring.NodeID(n), To: to.ID, Manual: true})
			}
		}
	}
	return r.moveByHand(s, choices)
}

func (r *run) moveLeader(s *plan.Strike, n actors.NodeID) func() {
	var choices []ring.Exception
	for p := range r.newestMap().Owners {
		choices = append(choices, ring.Exception{Partition: p, To: ring.NodeID(n), Manual: true})
	}
	return r.moveByHand(s, choices)
}

// moveByHand tries changes in a random order, and requests the first that is not refused.
func (r *run) moveByHand(s *plan.Strike, choices []ring.Exception) func() {
	chance := r.world.Stream("move by hand", s.Pick)
	for len(choices) > 0 {
		i := chance.IntN(len(choices))
		change := choices[i]
		if r.changeBalance(func(m ring.Map) (ring.Balance, bool) { return r.except(m, change) }) {
			return func() {}
		}
		choices = slices.Delete(choices, i, i+1)
	}
	return nil
}

// except returns the balance for an operator's change, and checks that it changes the target placement in just that way.
func (r *run) except(m ring.Map, change ring.Exception) (ring.Balance, bool) {
	balance, err := directory.Except(m, []ring.Exception{change})
	if err != nil {
		return balance, false
	}
	before, after := goalWith(m, m.Balance), goalWith(m, balance)
	for p, got := range after.Owners {
		want := slices.Clone(before.Owners[p])
		switch {
		case p != change.Partition:
		case change.Leads():
			want = slices.Insert(want, 0, change.To)
		case slices.Contains(want, change.From):
			want[slices.Index(want, change.From)] = change.To
		}
		if got[0] != want[0] || len(ring.Without(want, got)) > 0 {
			r.failf(check.BalanceRests, "the operator's change %+v takes %v from nodes %d to nodes %d", change, groupAt(p), before.Owners[p], got)
		}
	}
	return balance, true
}
