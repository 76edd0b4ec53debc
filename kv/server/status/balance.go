package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/planner"
	"github.com/understudy-kv/understudy/ring"
)

// Balance describes the exceptions to the ring, and what else would relieve filling or busy nodes. It names no prefix.
type Balance struct {
	Automatic bool `json:"automatic"`
	// PercentFull is how full the target placement makes each node whose capacity is known. Evictable keys do not count.
	PercentFull map[uint64]int64 `json:"percentFull"`
	// Exceptions omits the exceptions whose destination is not in the target placement, for example because it is dead.
	Exceptions []BalanceChange `json:"exceptions"`
	// Plan follows the present sizes and rates, whereas the cluster acts only on what has lasted.
	Plan []BalanceChange `json:"plan"`
	// NoPlanReasons explains an empty plan.
	NoPlanReasons []string `json:"noPlanReasons,omitempty"`
	// TooLarge and TooBusy are the partitions that no placement can balance, the worst first.
	TooLarge []int    `json:"tooLarge,omitempty"`
	TooBusy  []int    `json:"tooBusy,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// A BalanceChange is a [ring.Exception], or a step of a plan. From is zero if it moves the leader.
type BalanceChange struct {
	Partition int    `json:"partition"`
	From      uint64 `json:"from,omitempty"`
	To        uint64 `json:"to"`
	Manual    bool   `json:"manual,omitempty"`
	// Bytes is how much data a step copies.
	Bytes  uint64 `json:"bytes,omitempty"`
	Reason string `json:"reason,omitempty"`
}

func newBalanceChange(c balance.Change) BalanceChange {
	return BalanceChange{Partition: c.Partition, From: c.From, To: c.To, Manual: c.Manual, Bytes: c.Bytes, Reason: c.Reason}
}

// PlanBalance runs the planner on the nodes' reports.
func (v View) PlanBalance() Balance {
	b := Balance{
		Automatic: v.Balance.Mode == ring.BalanceOn, PercentFull: map[uint64]int64{},
		Exceptions: []BalanceChange{}, Plan: []BalanceChange{},
	}
	for _, e := range v.Balance.Exceptions {
		if v.HasGroup(e.Partition) && v.Goal.Owns(e.To, e.Partition) {
			b.Exceptions = append(b.Exceptions, newBalanceChange(balance.Change{Exception: e}))
		}
	}
	s := v.state()
	c := s.Cluster(planner.New(planner.Config{}).Plan(s))
	for node, percent := range c.Percentages() {
		if n := c.Nodes[node]; n.Capacity > 0 {
			b.PercentFull[n.ID] = percent
		}
	}
	if reason := v.balanceObstacle(); reason != "" {
		b.NoPlanReasons = []string{reason}
		return b
	}
	for _, change := range balance.Plan(c) {
		b.Plan = append(b.Plan, newBalanceChange(change))
	}
	if len(b.Plan) == 0 {
		b.NoPlanReasons = c.Explain()
	}
	b.TooLarge, b.TooBusy = c.TooLarge(), c.TooBusy()
	b.Notes = slices.Concat(v.outlierNotes(c, b), v.modeNotes(b.Plan))
	return b
}

// balanceObstacle returns why no plan can be made, or "".
func (v View) balanceObstacle() string {
	switch {
	case v.Level < directory.BalanceLevel:
		return fmt.Sprintf("balancing needs feature level %d, but the cluster is at level %d: see 'understudy upgrade'", directory.BalanceLevel, v.Level)
	case v.NoGoal != nil:
		return v.NoGoal.Error()
	}
	if f, found := v.reachFinding(); found {
		return f.warning()
	}
	return ""
}

// CheckChange describes an operator's move of a replica or a leader, or returns why it cannot be made now.
func (v View) CheckChange(e ring.Exception) (BalanceChange, error) {
	s := v.state()
	if err := s.CheckChange(e); err != nil {
		return BalanceChange{}, err
	}
	change, p := balance.Change{Exception: e}, e.Partition
	switch {
	case !e.Leads() && !slices.Contains(v.Holders(p), e.To):
		change.Bytes = s.Ledger.Partitions[p].Memory
	case e.Leads() && v.Owns(e.To, p) && !v.Works(e.To, p):
		return BalanceChange{}, fmt.Errorf("the replica of partition %d on node %d is behind, damaged or without a leader: see 'understudy status'", p, e.To)
	}
	return newBalanceChange(change), nil
}

// CheckBalance describes the moves that other exceptions would cause, or returns why they cannot be made now.
func (v View) CheckBalance(b ring.Balance) (changes []BalanceChange, _ error) {
	m := v.Map
	m.Balance = b
	next := v.WithMap(m)
	if next.NoGoal != nil {
		return nil, next.NoGoal
	}
	s := v.state()
	for p, before := range v.Goal.Owners[:v.Span()] {
		owners := next.Goal.Owners[p]
		leaving := ring.Without(before, owners)
		for i, id := range ring.Without(owners, before) {
			change := BalanceChange{Partition: p, From: leaving[i], To: id}
			if !slices.Contains(v.Holders(p), id) {
				change.Bytes = s.Ledger.Partitions[p].Memory
			}
			changes = append(changes, change)
		}
		if owners[0] != before[0] {
			changes = append(changes, BalanceChange{Partition: p, To: owners[0]})
		}
	}
	return changes, s.CheckBalance(b)
}

// Balanced returns the view with the exceptions that automatic balancing would add for replicas, if it is on.
func (v View) Balanced() View {
	rest := v.Predict().After
	v.Balance, v.Goal, v.hasActualMap = rest.Balance, rest.Goal, false
	return v
}
