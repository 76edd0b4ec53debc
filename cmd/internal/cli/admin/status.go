package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

func newStatus() *cobra.Command {
	var f cli.ClientFlags
	var report statusReport
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster's nodes, partitions and replicas",
		Long: `Query every node and print the state of the cluster. In a terminal, that is one screen: the
verdict, each problem with its effect and the next step, the nodes, the troubled partitions,
and what the cluster would survive. With --all, or into a pipe, it is every warning, note
and table.

A node is up, starting, leaving, impaired, unreachable, down or dead. MEMORY is the share of
its memory limit that keys and values use. DISK-USED is the used share of its whole volume.
CALLS/S is the recent rate of reads and writes at a partition's leader, or at all leaders
of a node. A script counts once, and a command such as MGET counts once for each key.
The partition "directory" is the Raft group that holds the cluster map.

With --check, the exit code is 1 if there is a problem. That includes nodes that cannot hear
each other, lagging replicas and stalled disks, so run it before you stop a node. Notes do
not count. To check a single node, use 'understudy ready'.`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithObserver(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *router.Client) error {
				return report.run(ctx, cmd.OutOrStdout(), c)
			})
		},
	}
	f.Add(cmd.Flags())
	cmd.Flags().BoolVar(&report.asJSON, "json", false, "print the result as JSON")
	cmd.Flags().BoolVar(&report.all, "all", false, "print every warning, note and table, also in a terminal")
	cmd.Flags().BoolVar(&report.replicas, "replicas", false, "like --all, with one line per replica")
	cmd.Flags().BoolVar(&report.links, "links", false, "like --all, with the state and round trip of each link between two nodes")
	cmd.Flags().BoolVar(&report.check, "check", false, "exit with code 1 if there is a problem")
	return cmd
}

// A statusReport holds the options of the status subcommand.
type statusReport struct{ asJSON, all, replicas, links, check bool }

func (r statusReport) run(ctx context.Context, out io.Writer, nodes status.Nodes) error {
	v := status.Examine(ctx, nodes)
	s := status.Summarize(v)
	s.PrefixRules, s.Survival, s.Balance = v.PrefixRules(), v.Survival(), v.PlanBalance()
	s.Problems = v.Problems(s)
	if err := r.print(out, v, s); err != nil || !r.check || s.Sound() {
		return err
	}
	return &cli.ExitError{Code: cli.ExitFailure}
}

func (r statusReport) print(out io.Writer, v status.View, s status.Cluster) error {
	if r.asJSON {
		return json.NewEncoder(out).Encode(s)
	}
	if wantsTables := r.all || r.replicas || r.links; terminal.File(out) != nil && !wantsTables {
		const usualWidth = 80
		_, err := fmt.Fprint(out, overview{v, s, cmp.Or(terminal.Width(out), usualWidth)})
		return err
	}
	err := printStatus(out, s, r.replicas)
	if err == nil && r.links {
		err = printLinks(out, s.Links)
	}
	fmt.Fprintf(out, "\n%s\n", terminal.Wrap("", describeHealth(s), terminal.Width(out)))
	return err
}

// describeHealth returns the conclusion of status, which agrees with the exit code of --check.
func describeHealth(s status.Cluster) string {
	up := len(slices.DeleteFunc(slices.Clone(s.Nodes), func(n status.Node) bool { return n.State != "up" }))
	switch {
	case up < len(s.Nodes):
		return fmt.Sprintf("The cluster needs attention: only %d of %d nodes are up.", up, len(s.Nodes))
	case !s.Sound():
		return "The cluster needs attention: see the warnings above."
	case len(s.Moves) > 0 || s.Resize != nil:
		return "The cluster is healthy, and is moving data between its nodes."
	}
	switch tolerated := s.Survival.ToleratedNodes; tolerated {
	case 0:
		return "The cluster is healthy, but has too few replicas to tolerate a node failure."
	case 1:
		return "The cluster is healthy, and tolerates the failure of one node."
	default:
		return fmt.Sprintf("The cluster is healthy, and tolerates the failure of %d nodes.", tolerated)
	}
}

// A portColumn shows the nodes' addresses of one optional port.
type portColumn struct {
	heading string
	address func(status.Node) string
}

// portColumns are the optional ports that a table of nodes shows. They come last, so that the other columns keep their
// positions for scripts.
type portColumns []portColumn

// portColumnsOf returns the columns of the ports that at least one node has.
func portColumnsOf(nodes []status.Node) portColumns {
	all := portColumns{
		{"REPLICA-PORT", func(n status.Node) string { return n.ReplicaAddress }},
		{"STANDALONE-PORT", func(n status.Node) string { return n.StandaloneAddress }},
		{"SENTINEL-PORT", func(n status.Node) string { return n.SentinelAddress }},
	}
	return slices.DeleteFunc(all, func(column portColumn) bool {
		return !slices.ContainsFunc(nodes, func(n status.Node) bool { return column.address(n) != "" })
	})
}

func (shown portColumns) headings() (text string) {
	for _, column := range shown {
		text += "\t" + column.heading
	}
	return text
}

func (shown portColumns) cells(n status.Node) (text string) {
	for _, column := range shown {
		text += "\t" + textCell(column.address(n))
	}
	return text
}

// generalNotes returns the notes about the cluster's work, the most urgent first.
func generalNotes(s status.Cluster) []string {
	return slices.Concat(s.WaitNotes, s.RedeliveryNotes, s.LinkNotes(), s.UpgradeNotes(),
		s.PartitionNotes(), s.MemoryNotes, s.ArchiveNotes(), s.CatchUpNotes, s.ComparisonNotes)
}

// printStatus writes the tables of status, optionally with a line for each replica.
func printStatus(out io.Writer, s status.Cluster, replicas bool) error {
	printWarnings(out, s.Warnings)
	printRemarks(out, "NOTE", slices.Concat(s.ZoneNotes, generalNotes(s)))
	printRemarks(out, "NOTE", s.PrefixRules.Notes)
	printRemarks(out, "NOTE", s.Balance.Notes)
	printRemarks(out, "NOTE", s.Survival.Notes)
	printWarnings(out, s.BypassWarnings())
	printRemarks(out, "NOTE", s.OpenPortNotes())
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	printNodeTables(w, s.Nodes)
	printMaster(w, s, slices.ContainsFunc(s.Nodes, func(n status.Node) bool { return n.SentinelAddress != "" }))
	if slices.ContainsFunc(s.Nodes, func(n status.Node) bool { return n.StrictCluster }) {
		fmt.Fprintf(w, "\nCluster mode: strict; ordinary Redis clients need a standalone port\n")
	}
	printLibraries(w, s.Nodes)
	if e := s.Eviction; e != nil {
		fmt.Fprintf(w, "\nEviction: %s, for %s\n", e.Policy, textCell(e.Scope))
	}
	if a := s.Archive; a != nil {
		fmt.Fprintf(w, "\nArchive: %v\n", a)
	}
	fmt.Fprintf(w, "\nPARTITION\tSLOTS\tLEADER\tTERM\tCOMMIT\tKEYS\tREPLICAS\tMEMORY\tCALLS/S\n")
	for _, p := range s.Groups() {
		slots := fmt.Sprintf("%d-%d", p.FirstSlot, p.LastSlot)
		if p.Partition == ring.Directory {
			slots = "-"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", groupCell(p.Partition), slots, partitionColumns(p), loadColumns(p))
	}
	if len(s.Partitions) > 1 {
		printNodeLoads(w, s)
		printRounds(w, s.Rounds)
	}
	printRules(w, s.PrefixRules.Rules)
	printMoves(w, s.Moves)
	if replicas {
		fmt.Fprintf(w, "\nPARTITION\tNODE\tROLE\tTERM\tAPPLIED\tSNAPSHOT\tLOG BYTES\tKEYS\tHASH\tREMARKS\n")
		for _, p := range s.Groups() {
			for _, r := range p.Replicas {
				fmt.Fprintf(w, "%s\t%s\n", groupCell(p.Partition), replicaColumns(p, r))
			}
		}
	}
	return w.Flush()
}

// printNodeTables writes the state of the nodes, and then their optional ports, which would not fit into the same lines.
func printNodeTables(w *tabwriter.Writer, nodes []status.Node) {
	fmt.Fprintln(w, "NODE\tADDRESS\tREDIS\tSTATE\tMEMORY\tDISK-FREE")
	for _, n := range nodes {
		free := "-"
		if n.Disk != nil {
			free = terminal.Size(int64(n.Disk.Free))
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\n", n.ID, textCell(n.Address), textCell(n.Redis), n.Describe(), memoryCell(n.Memory), free)
	}
	if ports := portColumnsOf(nodes); len(ports) > 0 {
		fmt.Fprintf(w, "\nNODE%s\n", ports.headings())
		for _, n := range nodes {
			fmt.Fprintf(w, "%d%s\n", n.ID, ports.cells(n))
		}
	}
}

func memoryCell(m status.Memory) string {
	switch {
	case m == status.Memory{}:
		return "-"
	case m.Limit == 0:
		return terminal.Size(m.Data)
	}
	return terminal.Size(m.Data) + " of " + terminal.Size(m.Limit)
}

func printWarnings(out io.Writer, warnings []string) { printRemarks(out, "WARNING", warnings) }

func printRemarks(out io.Writer, kind string, texts []string) {
	for _, text := range texts {
		fmt.Fprintln(out, terminal.Wrap(kind+"  ", terminal.Printable(text), terminal.Width(out)))
	}
	if len(texts) > 0 {
		fmt.Fprintln(out)
	}
}

func printMoves(w *tabwriter.Writer, moves []status.Move) {
	if len(moves) > 0 {
		fmt.Fprintf(w, "\nMOVING\tFROM\tTO\tSTATE\n")
	}
	nodes := func(ids []uint64) string { return status.Ranges(slices.Sorted(slices.Values(ids))) }
	for _, m := range moves {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", groupCell(m.Partition), nodes(m.From), nodes(m.To), textCell(m.Waits))
	}
}

func groupCell(p int) string {
	if p == ring.Directory {
		return "directory"
	}
	return fmt.Sprint(p)
}

// textCell escapes text for a table cell, and replaces empty text with a dash.
func textCell(text string) string { return cmp.Or(terminal.Printable(text), "-") }

// partitionColumns formats a partition's row from LEADER to REPLICAS.
func partitionColumns(p status.Partition) string {
	var replicas []string
	leader := status.Replica{}
	for _, r := range p.Replicas {
		replicas = append(replicas, replicaCell(r))
		if r.Node == p.Leader {
			leader = r
		}
	}
	name := "none"
	if p.Leader != 0 {
		name = fmt.Sprint(p.Leader)
	}
	if p.Leader != 0 && leader.Node == 0 { // the leader did not answer this client
		return fmt.Sprintf("%s\t-\t-\t-\t%s", name, strings.Join(replicas, ", "))
	}
	return fmt.Sprintf("%s\t%d\t%d\t%s\t%s", name, leader.Term, leader.Commit, keysCell(p, leader), strings.Join(replicas, ", "))
}

// keysCell is a dash for the directory group, whose items are not keys.
func keysCell(p status.Partition, r status.Replica) string {
	if p.Partition == ring.Directory {
		return "-"
	}
	return fmt.Sprint(r.Keys)
}

// replicaCell names the node of a replica, and its state if that is unusual.
func replicaCell(r status.Replica) string {
	switch {
	case r.Damaged:
		return fmt.Sprint(r.Node, " (damaged)")
	case r.Comparison.Quarantined:
		return fmt.Sprint(r.Node, " (quarantined)")
	case r.Lagging && r.Stopped == "":
		return fmt.Sprint(r.Node, " (lagging)")
	case r.Role != raft.Leader.String() && r.Role != raft.Follower.String():
		return fmt.Sprintf("%d (%s)", r.Node, r.Role)
	}
	return fmt.Sprint(r.Node)
}

// replicaColumns formats a replica's row for --replicas.
func replicaColumns(p status.Partition, r status.Replica) string {
	return fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%s\t%s\t%s",
		r.Node, r.Role, r.Term, r.Applied, r.Snapshot, r.LogBytes, keysCell(p, r), r.Hash, textCell(replicaRemarks(r)))
}

func replicaRemarks(r status.Replica) string {
	var list []string
	if r.Damaged {
		list = append(list, "damaged")
	}
	if r.Lagging {
		list = append(list, fmt.Sprintf("lagging by %d entries", r.Lag))
	}
	if r.CatchUp.Stage != "" {
		list = append(list, r.CatchUp.String())
	}
	if r.HandingOver != 0 {
		list = append(list, fmt.Sprintf("transferring leadership to node %d", r.HandingOver))
	}
	if r.LockAge > 0 {
		list = append(list, fmt.Sprint("keys locked for ", r.LockAge))
	}
	if r.Members != "" {
		list = append(list, "members "+r.Members)
	}
	if r.Stopped != "" {
		list = append(list, r.Stopped)
	}
	return strings.Join(list, "; ")
}

func printRounds(w *tabwriter.Writer, s *status.Rounds) {
	if s == nil {
		return
	}
	coordinator, age := "none", "-"
	if s.Coordinator != 0 {
		coordinator = fmt.Sprint(s.Coordinator)
	}
	if s.LockAge > 0 {
		age = max(s.LockAge, 0.001).String()
	}
	fmt.Fprintf(w, "\nCOORDINATOR\tROUNDS\tCALLS\tWAITING\tLOCK WAITS\tOLDEST LOCK\n%s\t%d\t%d\t%d\t%d\t%s\n",
		coordinator, s.Rounds, s.Calls, s.Waiting, s.LockWaits, age)
}
