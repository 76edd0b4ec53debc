package admin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

func newNodeHeal() *cobra.Command {
	return changesNodes(&directory.Command{Kind: directory.Heal}, "the replicas of the nodes are rebuilt", &cobra.Command{
		Use:   "heal NODE...",
		Short: "Rebuild the replicas of failed nodes even if that fills other nodes",
		Long: fmt.Sprintf(`Automatic healing stops at %.0f%% of a node's memory limit or disk space, to leave headroom for
writes. This command lets the replicas of the given failed nodes use the rest. A full node
makes all its partitions reject new data, so add or replace a node instead if you can.

The grace period still applies. The permission ends when the failed node works again, or
with 'understudy node keep'. It does not cover the failure of another node.`, 100*controller.HealingShare),
		Example: `  understudy node heal 6 --dry-run
  understudy node heal 6 --wait 1h`,
	})
}

// checkHeal refuses a [directory.Heal] for a node that works, such as the destination of the withheld replicas.
func (r adminRun) checkHeal(ctx context.Context, m ring.Map, c directory.Command) error {
	v := observe(ctx, r.cluster)
	for _, id := range c.Nodes {
		if member, _ := m.Member(id); !member.LeftBehind && controller.Works(v.Answers[id]) {
			return fmt.Errorf("node %d is working, so its replicas need no healing: name the failed node, which 'understudy status' shows", id)
		}
	}
	return r.checkCapacity(ctx, m, c)
}

// untilHealed is [clusterView.untilReplicated], but describes the moves. It does not wait for mere rebalancing.
func (v clusterView) untilHealed(affected func(p int) bool) backlog {
	b := v.untilReplicated(affected)
	if b == (backlog{}) {
		return b
	}
	return cmp.Or(v.untilPlaced(), b)
}
