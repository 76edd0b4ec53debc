package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// checkCapacity refuses a drain or removal if the other nodes have no capacity for the replicas. The directory group
// cannot do that, because it knows no sizes. Any other change is accepted with a warning, and its moves wait.
func (r adminRun) checkCapacity(ctx context.Context, m ring.Map, c directory.Command) error {
	next, refusal := directory.Apply(m, c)
	if refusal != nil || next.Epoch == m.Epoch { // the directory group will refuse the command, or has already applied it
		return nil
	}
	v := observe(ctx, r.cluster).withMap(next)
	var leaving []ring.NodeID
	if c.Kind == directory.Drain || c.Kind == directory.Remove {
		leaving = slices.DeleteFunc(slices.Clone(c.Nodes), func(id ring.NodeID) bool {
			member, _ := m.Member(id)
			return member.State != ring.Active
		})
	}
	sizes, blocked := v.shortages(m, leaving)
	if blocked {
		return fmt.Errorf("cannot move the replicas off %s, because they do not fit on the other nodes: %s. %s",
			directory.NodeNames(leaving), strings.Join(sizes, "; "), v.remedyForShortage(m, leaving))
	}
	if len(leaving) > 0 && !r.dryRun {
		warnOfOutages(r.errs, v.withMap(m), next)
	}
	r.warnOfDeaths(v)
	if len(sizes) > 0 {
		fmt.Fprintf(r.errs, "understudy: some moves will wait for free memory or disk space: %s\n", strings.Join(sizes, "; "))
	}
	return nil
}

// shortages describes the nodes that would lack room. It reports whether that keeps a replica from leaving some nodes, which own it
// in the map before.
func (v clusterView) shortages(before ring.Map, leaving []ring.NodeID) (sizes []string, blocked bool) {
	rest := v.Predict()
	isUnfinished := func(p int) bool {
		isAffected := len(ring.Without(before.Owners[p], leaving)) < len(before.Owners[p])
		staying := ring.Without(rest.After.Owners[p], leaving)
		return isAffected && len(staying) < max(len(rest.After.Owners[p]), v.Replicas)
	}
	for _, s := range rest.Shortages {
		sizes, blocked = append(sizes, s.Sizes), blocked || slices.ContainsFunc(s.Incoming, isUnfinished)
	}
	return sizes, blocked
}

// remedyForShortage returns the advice for replicas that cannot leave some nodes.
func (v clusterView) remedyForShortage(before ring.Map, leaving []ring.NodeID) string {
	v.Balance.Mode = ring.BalanceOn
	if _, blocked := v.shortages(before, leaving); !blocked {
		return "Run 'understudy balance on' first, which sends them to nodes with room"
	}
	return "Add a node, free memory or disk space, or delete keys first"
}

// warnOfDeaths reports what a change would leave undone if the nodes that are down never returned.
func (r adminRun) warnOfDeaths(changed clusterView) {
	for _, text := range changed.DeathWarnings() {
		fmt.Fprintf(r.errs, "understudy: %s\n", terminal.Printable(text))
	}
}
