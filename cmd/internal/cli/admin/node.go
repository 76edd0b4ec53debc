package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

func newNode() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "node",
		Short: "List, drain and remove nodes, and choose which of them lead",
		Long: `Manage the nodes of a cluster. These commands record the change that you want, and the
cluster then moves replicas or leaders in the background. It is safe to interrupt or
repeat them. Identify a node by its ID or its address.

To add a node, start it with 'understudy serve --join'. To replace a node, add --replace.`,
	}, newNodeList(), newNodeDrain(), newNodeRemove(), newNodeKeep(), newNodeHeal(),
		newNodeLead(), newNodeAvoid(), newNodeAllow(), newNodeRebuild(), newNodeTrust())
}

func newNodeList() *cobra.Command {
	var expected int
	cmd := adminCommand{
		until: "the cluster has settled", readOnly: true,
		validate: func() error {
			if expected < 0 || expected > ring.MaxMembers {
				return fmt.Errorf("--expect %d: choose 0 to %d", expected, ring.MaxMembers)
			}
			return nil
		},
		do: func(ctx context.Context, r adminRun, _ []string) error { return r.listNodes(ctx, expected) },
	}.command(&cobra.Command{
		Use:   "list",
		Short: "List the nodes and their replica counts",
		Long: `List the members of the cluster. For each node, the table shows its state, how many
replicas it holds (REPLICAS), how many partitions it leads (LEADS), and how many replicas
have yet to move to it (IN) or away from it (OUT). ROLES shows the Sentinel master, and the
nodes that are avoided as leaders or have a slow disk. One reachable node is enough.

With --wait, the command waits until the cluster has settled: all replicas and leaders are
on their assigned nodes, every replica is up, intact and caught up, all links between the
nodes work, and the partition count is neither changing nor about to change.`,
		Example: `  understudy node list
  understudy node list --wait --expect 5   # after adding nodes 4 and 5`,
	})
	cmd.Flags().IntVar(&expected, "expect", 0, "number of nodes that must be up before the cluster counts as settled")
	return cmd
}

func newNodeDrain() *cobra.Command {
	return changesNodes(&directory.Command{Kind: directory.Drain}, "all replicas have moved to other nodes", &cobra.Command{
		Use:   "drain NODE...",
		Short: "Move all replicas off nodes, but keep the nodes as members",
		Long: `Move all replicas off the given nodes. Drained nodes remain members and still serve
clients. They receive replicas again after 'understudy node keep'. You do not need to
drain a node to restart it.`,
		Example: `  understudy node drain 4 --dry-run
  understudy node drain 4 10.0.0.5:7100 --wait`,
	})
}

func newNodeRemove() *cobra.Command {
	c := &directory.Command{Kind: directory.Remove}
	cmd := changesNodes(c, "the nodes are removed and their replicas rebuilt", &cobra.Command{
		Use:   "remove NODE...",
		Short: "Move all replicas off nodes, then remove the nodes",
		Long: `Move all replicas off the given nodes, then remove the nodes from the cluster. Leave the
nodes running: they exit when the removal is complete. Until then, 'understudy node keep'
cancels the removal.

To remove several nodes, list them in one command, so that no replica moves twice.`,
		Example: `  understudy node remove 4 5 --wait
  understudy node remove 3 --lost --wait 1h`,
	})
	cmd.Flags().BoolVar(&c.Lost, "lost", false, "treat the nodes as permanently lost, without waiting for the grace period; they must be down")
	cli.NotFromEnvironment(cmd.Flags(), "lost")
	return cmd
}

func newNodeKeep() *cobra.Command {
	return changesNodes(&directory.Command{Kind: directory.Keep}, "the nodes hold their share of replicas again", &cobra.Command{
		Use:   "keep NODE...",
		Short: "Cancel the drain, removal or replacement of nodes",
		Long: `Cancel the drain, removal or replacement of the given nodes, so that they receive their
share of replicas again. A removal that has completed cannot be canceled. The command
also cancels 'understudy node heal'.`,
		Example: `  understudy node keep 4 --wait`,
	})
}

// changesNodes makes cmd send the directory command c, for the nodes that its arguments name.
func changesNodes(c *directory.Command, until string, cmd *cobra.Command) *cobra.Command {
	return adminCommand{until: until, takesNodes: true, do: func(ctx context.Context, r adminRun, nodes []string) error {
		return r.change(ctx, *c, nodes)
	}}.command(cmd)
}

func checkNodeNames(names []string) error {
	for _, name := range names {
		if id, err := strconv.ParseUint(name, 10, 64); (err != nil || id == 0) && setup.CheckAddress(name, setup.PeerPort) != nil {
			return fmt.Errorf("%q is neither a node ID nor an address such as 10.0.0.4:%s", name, setup.PeerPort)
		}
	}
	return nil
}

// resolveNodes returns the sorted IDs of nodes that are named by ID or by any of their addresses.
func resolveNodes(m ring.Map, names []string) (ids []ring.NodeID, _ error) {
	for _, name := range names {
		if id, err := strconv.ParseUint(name, 10, 64); err == nil {
			ids = append(ids, id)
			continue
		}
		var found []ring.NodeID
		isNamed := func(address string) bool { return setup.Canonical(address) == setup.Canonical(name) }
		for _, member := range m.Members {
			if slices.ContainsFunc([]string{member.Address, member.Redis, member.Replica, member.Standalone, member.Sentinel}, isNamed) {
				found = append(found, member.ID)
			}
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("no node has the address %q: see 'understudy node list'", name)
		}
		if len(found) > 1 {
			return nil, fmt.Errorf("%s share the address %q: specify a node ID instead", directory.NodeNames(found), name)
		}
		ids = append(ids, found[0])
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func (r adminRun) listNodes(ctx context.Context, expected int) error {
	remains := func(v clusterView) backlog { return v.untilSettled(expected) }
	v, err := r.await(ctx, remains)
	result := newMembership(v, remains(v))
	return r.report(ctx, err, result, result.print)
}

// change sends a command to the directory group, prints its consequences, and with --wait waits for them. With
// --dry-run it only applies the command to a copy of the cluster map.
func (r adminRun) change(ctx context.Context, c directory.Command, nodes []string) error {
	m, err := r.send(ctx, directory.Command{})
	if err != nil {
		return err
	}
	if c.Nodes, err = resolveNodes(m, nodes); err != nil {
		return err
	}
	switch c.Kind {
	case directory.Lead:
		err = r.checkLeader(ctx, m, c)
	case directory.Heal:
		err = r.checkHeal(ctx, m, c)
	case directory.Avoid, directory.Allow:
	default:
		err = r.checkCapacity(ctx, m, c)
	}
	if err != nil {
		return err
	}
	remains, outcome := endOf(m, c)
	if r.dryRun {
		next, refusal := directory.Apply(m, c)
		if refusal != nil {
			return refusal
		}
		v := observe(ctx, r.cluster).withMap(next)
		if movesReplicas(c) {
			v.View = v.Balanced()
		}
		result := newMembership(v, remains(v))
		result.DryRun, result.Epoch, result.Warnings = true, m.Epoch, v.withMap(m).PlacementWarnings()
		if movesReplicas(c) {
			result.Forecast = v.withMap(m).Forecast(next)
		}
		return r.report(ctx, nil, result, func(out io.Writer) error {
			fmt.Fprintf(out, "dry run: nothing was changed\n%s", describePlan(v.Map, c))
			printForecast(out, result.Forecast)
			return result.print(out)
		})
	}
	if m, err = r.send(ctx, c); err != nil {
		return err
	}
	if !r.json {
		if movesReplicas(c) && m.Balance.Mode == ring.BalanceOn && m.Span() > 1 {
			m = status.Observe(ctx, r.cluster).WithMap(m).Balanced().Map
		}
		fmt.Fprint(r.out, describePlan(m, c))
	}
	v, failure := r.await(ctx, remains)
	result := newMembership(v, remains(v))
	return r.report(ctx, failure, result, func(out io.Writer) (err error) {
		if result.Done {
			_, err = fmt.Fprintln(out, outcome)
		} else if failure == nil {
			_, err = fmt.Fprintln(out, "the change continues in the background; repeat the command with --wait to follow it")
		}
		return err
	})
}

// endOf describes when the command c is complete, given the map m from before the command. It returns a function that
// computes the remaining work, and the message to print once none remains.
func endOf(m ring.Map, c directory.Command) (remains func(clusterView) backlog, outcome string) {
	next, _ := directory.Apply(m, c)
	if changesRoles(c) {
		return endOfRoleChange(next, c)
	}
	goal, _ := directory.Goal(next)
	affected := func(p int) bool {
		named := slices.Concat(m.Holders(p), goal.OwnersOf(p))
		return c.Settings.Replicas != 0 || len(ring.Without(named, c.Nodes)) < len(named)
	}
	moved, outcome := clusterView.untilPlaced, "all replicas are on their assigned nodes"
	switch c.Kind {
	case directory.Heal:
		moved = func(v clusterView) backlog { return v.untilHealed(affected) }
		outcome = "no replica of " + directory.NodeNames(c.Nodes) + " is missing"
	case directory.Drain:
		moved = func(v clusterView) backlog { return v.untilVacated(c.Nodes, ring.Draining) }
		outcome = "drained " + directory.NodeNames(c.Nodes)
	case directory.Remove:
		moved = func(v clusterView) backlog { return v.untilVacated(c.Nodes, ring.Removing) }
		outcome = "removed " + directory.NodeNames(c.Nodes) + "; the old data can be deleted"
	}
	return func(v clusterView) backlog { return cmp.Or(moved(v), v.untilReplicated(affected)) }, outcome
}

// describePlan lists the work that the command c causes, such as replicas to copy. The map m is the result of c.
func describePlan(m ring.Map, c directory.Command) string {
	if changesRoles(c) {
		return describeRoles(m, c)
	}
	var text strings.Builder
	if c.Kind == directory.Configure {
		text.WriteString(NewSettingsStatus(m).String())
	}
	v := clusterView{}.withMap(m)
	var to, from []ring.NodeID
	copied, dropped := 0, 0
	for _, n := range v.members() {
		if n.Incoming > 0 {
			to, copied = append(to, n.ID), copied+n.Incoming
		}
		if n.Outgoing > 0 {
			from, dropped = append(from, n.ID), dropped+n.Outgoing
		}
	}
	if copied > 0 {
		fmt.Fprintf(&text, "replicas to copy: %d, to %s\n", copied, directory.NodeNames(to))
	}
	if dropped > 0 {
		fmt.Fprintf(&text, "replicas to drop: %d, from %s\n", dropped, directory.NodeNames(from))
	}
	if v.NoGoal != nil {
		fmt.Fprintf(&text, "no replicas can move yet: %v\n", v.NoGoal)
	}
	if m.AutoShrink {
		fmt.Fprintf(&text, "%s; follow that with 'understudy partitions --wait'\n", status.PendingReturn)
	}
	return text.String()
}

// A membership is the JSON output of settings and of the subcommands of node.
type membership struct {
	Epoch  uint64 `json:"epoch"`
	DryRun bool   `json:"dryRun,omitempty"`
	// Done is true if --wait would return at once. Otherwise Pending describes what it would wait for.
	Done     bool           `json:"done"`
	Pending  string         `json:"pending,omitempty"`
	Warnings []string       `json:"warnings"`
	Settings SettingsStatus `json:"settings,omitzero"`
	Nodes    []memberStatus `json:"nodes"`
	Moves    []status.Move  `json:"moves"`
	// Forecast is set by the dry run of a change that can move replicas.
	Forecast *status.Forecast `json:"forecast,omitempty"`
}

// A memberStatus is a node's status with its replica counts.
type memberStatus struct {
	status.Node
	Replicas  int    `json:"replicas"`
	Leads     int    `json:"leads"`
	Incoming  int    `json:"incoming"`
	Outgoing  int    `json:"outgoing"`
	Directory string `json:"directory,omitempty"` // leader or replica
	// SentinelMaster is true if Sentinel clients are directed to this node.
	SentinelMaster bool `json:"sentinelMaster,omitempty"`
}

func newMembership(v clusterView, b backlog) membership {
	return membership{
		Epoch: v.Epoch, Done: b == backlog{}, Pending: b.activity, Warnings: append(v.PlacementWarnings(), v.Hazards()...),
		Settings: NewSettingsStatus(v.Map), Nodes: v.members(), Moves: v.ActiveMoves(),
	}
}

func (v clusterView) members() []memberStatus {
	list, byID := make([]memberStatus, len(v.Members)), map[ring.NodeID]*memberStatus{}
	for i, m := range v.Members {
		list[i].Node, byID[m.ID] = v.Node(m), &list[i]
		list[i].SentinelMaster = m.ID == v.SentinelMaster && m.Standalone != ""
	}
	for p, owners := range v.Owners {
		if v.Spare(p) {
			continue
		}
		for _, id := range owners {
			byID[id].Replicas++
		}
		for _, id := range ring.Without(v.Goal.Owners[p], owners) {
			byID[id].Incoming++
		}
		for _, id := range ring.Without(owners, v.Goal.Owners[p]) {
			byID[id].Outgoing++
		}
		if id := v.Leader(p); id != 0 {
			byID[id].Leads++
		}
	}
	for _, id := range v.DirectoryOwners {
		byID[id].Directory = "replica"
	}
	if id := v.Leader(ring.Directory); id != 0 {
		byID[id].Directory = "leader"
	}
	return list
}

func (s membership) print(out io.Writer) error {
	printWarnings(out, s.Warnings)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	var nodes []status.Node
	for _, n := range s.Nodes {
		nodes = append(nodes, n.Node)
	}
	ports := portColumnsOf(nodes)
	hasRoles := slices.ContainsFunc(s.Nodes, func(n memberStatus) bool { return n.roles() != "" })
	rolesCell := func(text string) string {
		if !hasRoles {
			return ""
		}
		return "\t" + textCell(text)
	}
	fmt.Fprintln(w, "NODE\tADDRESS\tZONE\tREPLICAS\tLEADS\tIN\tOUT\tDIRECTORY\tSTATE"+ports.headings()+rolesCell("ROLES"))
	for _, n := range s.Nodes {
		fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%d\t%d\t%d\t%s\t%s%s\n", n.ID, textCell(n.Address), textCell(n.Zone),
			n.Replicas, n.Leads, n.Incoming, n.Outgoing, textCell(n.Directory), n.Describe(),
			ports.cells(n.Node)+rolesCell(n.roles()))
	}
	printMoves(w, s.Moves)
	return w.Flush()
}
