package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/controller"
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
	leaves := func(p int) bool { return len(ring.Without(m.Owners[p], leaving)) < len(m.Owners[p]) }
	var sizes []string
	blocked := false
	for _, s := range controller.Shortages(next, v.Balanced().Goal, v.Answers) {
		sizes, blocked = append(sizes, s.Sizes), blocked || slices.ContainsFunc(s.Incoming, leaves)
	}
	if blocked {
		return fmt.Errorf("cannot move the replicas off %s, because they do not fit on the other nodes: %s. %s",
			directory.NodeNames(leaving), strings.Join(sizes, "; "), v.remedyForShortage())
	}
	if len(leaving) > 0 && !r.dryRun {
		warnOfOutages(r.errs, v.withMap(m), next)
	}
	if len(sizes) > 0 {
		fmt.Fprintf(r.errs, "understudy: some moves will wait for free memory or disk space: %s\n", strings.Join(sizes, "; "))
	}
	return nil
}

// remedyForShortage returns the advice for a target placement that does not fit.
func (v clusterView) remedyForShortage() string {
	v.Balance.Mode = ring.BalanceOn
	if len(controller.Shortages(v.Map, v.Balanced().Goal, v.Answers)) == 0 {
		return "Run 'understudy balance on' first, which sends them to nodes with room"
	}
	return "Add a node, free memory or disk space, or delete keys first"
}
