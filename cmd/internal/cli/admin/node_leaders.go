package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

func newNodeLead() *cobra.Command {
	cmd := changesNodes(&directory.Command{Kind: directory.Lead}, "the node has taken over", &cobra.Command{
		Use:   "lead NODE",
		Short: "Make a node the leader and the Sentinel master",
		Long: `Make the given node the Sentinel master and the leader of the cluster's only partition.
Leadership follows the master, so both roles stay there until the node fails or stops.

With several partitions, only the Sentinel master moves, because the leaders stay spread
over the nodes. Move them with 'understudy balance lead' or 'understudy node avoid'.

The command fails and changes nothing if the node is down, behind, cut off from another
replica, avoided, or has a slow disk.`,
		Example: `  understudy node lead 2 --wait
  understudy node lead 10.0.0.2:7100 --dry-run   # check that the node could take over`,
	})
	parseNodes := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if named := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return checkNodeNames([]string{arg}) != nil }); len(named) > 1 {
			return cli.Usage(fmt.Errorf("node lead takes one node, not %d", len(named)))
		}
		return parseNodes(cmd, args)
	}
	return cmd
}

func newNodeAvoid() *cobra.Command {
	return changesNodes(&directory.Command{Kind: directory.Avoid}, "the nodes have handed over their roles", &cobra.Command{
		Use:   "avoid NODE...",
		Short: "Keep leadership and the Sentinel master away from nodes",
		Long: `Move leadership and the Sentinel master off the given nodes, and keep them away. Use this
for a node in a distant zone, or on a weak machine. The nodes keep their replicas, vote and
serve clients. They lead only while no other node can.

The setting survives restarts. Undo it with 'understudy node allow'.`,
		Example: `  understudy node avoid 3 --wait`,
	})
}

func newNodeAllow() *cobra.Command {
	return changesNodes(&directory.Command{Kind: directory.Allow}, "the nodes lead their share of the partitions again", &cobra.Command{
		Use:   "allow NODE...",
		Short: "Let avoided nodes lead again",
		Long: `Undo 'understudy node avoid'. With several partitions, the nodes lead their share again.
With one partition nothing moves; use 'understudy node lead' for that.`,
		Example: `  understudy node allow 3`,
	})
}

// changesRoles reports whether a command concerns leaders instead of replicas.
func changesRoles(c directory.Command) bool {
	return c.Kind == directory.Lead || c.Kind == directory.Avoid || c.Kind == directory.Allow
}

// checkLeader returns an error if the chosen node cannot take over now. It checks the cluster map before the node's
// current state, because the map shows the lasting causes.
func (r adminRun) checkLeader(ctx context.Context, m ring.Map, c directory.Command) error {
	if _, refusal := directory.Apply(m, c); refusal != nil {
		return fmt.Errorf("%w. Nothing was changed", refusal)
	}
	if err := observe(ctx, r.cluster).CheckLeader(c.Nodes[0]); err != nil {
		return fmt.Errorf("%w. Nothing was changed; see 'understudy status'", err)
	}
	return nil
}

// endOfRoleChange is like [endOf], for a command that moves no replicas. It takes the map after the command.
func endOfRoleChange(next ring.Map, c directory.Command) (remains func(clusterView) backlog, outcome string) {
	nodes := directory.NodeNames(c.Nodes)
	concerns := func(v clusterView, p int) bool {
		return slices.Contains(c.Nodes, v.Leader(p)) || slices.Contains(c.Nodes, directory.AssignedLeader(v.Map, p))
	}
	until := func(v clusterView) backlog { return v.untilLeadersPlaced(func(p int) bool { return concerns(v, p) }) }
	switch {
	case c.Kind == directory.Avoid:
		outcome = nodes + " will lead only if no other node can"
	case c.Kind == directory.Allow:
		outcome = nodes + " may lead again"
	case directory.FollowsMaster(next, 0):
		until, outcome = func(v clusterView) backlog { return v.untilLedBy(c.Nodes[0]) }, nodes+" is the leader"
		if member, _ := next.Member(c.Nodes[0]); member.Standalone != "" {
			outcome += " and the Sentinel master"
		}
	default:
		until, outcome = func(v clusterView) backlog { return v.untilLedBy(c.Nodes[0]) }, nodes+" is the Sentinel master; the leaders stay spread over the nodes"
	}
	return func(v clusterView) backlog {
		if v.Epoch < next.Epoch {
			v = v.withMap(next)
		}
		if v.OutgoingMaster != 0 {
			return backlog{activity: fmt.Sprintf("node %d is draining its Sentinel clients", v.OutgoingMaster)}
		}
		return until(v)
	}, outcome
}

// untilLedBy returns what remains until a node that was made the Sentinel master leads the partition, if there is only one.
func (v clusterView) untilLedBy(id ring.NodeID) backlog {
	switch {
	case v.SentinelMaster != id:
		return backlog{activity: fmt.Sprintf("canceled by a failover or another command, which chose node %d", v.SentinelMaster), canceled: true}
	case v.Leader(0) == id || !directory.FollowsMaster(v.Map, 0):
		return backlog{}
	}
	if err := v.CheckLeader(id); err != nil {
		return backlog{activity: err.Error()}
	}
	return backlog{activity: fmt.Sprintf("moving leadership to node %d", id)}
}

// untilLeadersPlaced returns what remains until the Sentinel master and the leaders of the concerned groups are on
// their assigned nodes.
func (v clusterView) untilLeadersPlaced(concerned func(p int) bool) backlog {
	misplaced := slices.DeleteFunc(v.MisplacedLeaders(), func(p int) bool { return !concerned(p) })
	switch {
	case len(misplaced) > 0:
		return backlog{activity: "rebalancing leaders: " + status.GroupNames(misplaced)}
	case len(directory.MasterCandidates(v.Map)) > 0:
		return backlog{activity: fmt.Sprintf("moving the Sentinel master off node %d", v.SentinelMaster)}
	}
	return backlog{}
}

// describeRoles lists the effects of a command that moves no replicas. The map m is the result of that command.
func describeRoles(m ring.Map, c directory.Command) string {
	nodes := directory.NodeNames(c.Nodes)
	switch c.Kind {
	case directory.Lead:
		if directory.FollowsMaster(m, 0) {
			return "leadership goes to " + nodes + "\n"
		}
		return "the Sentinel master goes to " + nodes + "\n"
	case directory.Allow:
		return "no longer avoiding " + nodes + "\n"
	}
	var kept []int
	for p := range m.Owners {
		if candidates := directory.Candidates(m, p); !m.Spare(p) && len(ring.Without(candidates, c.Nodes)) < len(candidates) {
			kept = append(kept, p)
		}
	}
	if len(kept) > 0 {
		return fmt.Sprintf("avoiding %s\n%s: the leader may stay, because every replica is avoided, slow or down\n", nodes, status.GroupNames(kept))
	}
	return "avoiding " + nodes + "\n"
}

// roles returns the node's cell in the ROLES column.
func (n memberStatus) roles() string {
	var roles []string
	if n.SentinelMaster {
		roles = append(roles, "master")
	}
	if n.Avoided {
		roles = append(roles, "avoided")
	}
	if n.SlowDisk {
		roles = append(roles, "slow disk")
	}
	return strings.Join(roles, ", ")
}
