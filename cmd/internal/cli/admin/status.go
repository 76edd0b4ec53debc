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
	"github.com/understudy-kv/understudy/ring"
)

func newStatus() *cobra.Command {
	var f cli.ClientFlags
	var report statusReport
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster's nodes, partitions and replicas",
		Long: `Query every node and print the state of the cluster. Warnings come first, followed by the
nodes, the partitions, the work across partitions and any replica moves in progress. The
REPLICAS column shows each replica as NODE:ROLE@INDEX, where INDEX is the last log entry
that it has applied.

With --check, the exit code is 1 if there is a warning or a node is not up. That includes
nodes that cannot hear each other, lagging replicas and stalled disks, so run it before you
stop a node. To check a single node, use 'understudy ready'.`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithObserver(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *router.Client) error {
				return report.run(ctx, cmd.OutOrStdout(), c)
			})
		},
	}
	f.Add(cmd.Flags())
	cmd.Flags().BoolVar(&report.asJSON, "json", false, "print the result as JSON")
	cmd.Flags().BoolVar(&report.replicas, "replicas", false, "also print one line per replica")
	cmd.Flags().BoolVar(&report.links, "links", false, "also print the state and round trip of each link between two nodes")
	cmd.Flags().BoolVar(&report.check, "check", false, "exit with code 1 if there is a warning or a node is not up")
	return cmd
}

// A statusReport holds the options of the status subcommand.
type statusReport struct{ asJSON, replicas, links, check bool }

func (r statusReport) run(ctx context.Context, out io.Writer, nodes status.Nodes) error {
	v := status.Examine(ctx, nodes)
	s := status.Summarize(v)
	s.PrefixRules = v.PrefixRules()
	if err := r.print(out, s); err != nil || !r.check || s.Sound() {
		return err
	}
	return &cli.ExitError{Code: cli.ExitFailure}
}

func (r statusReport) print(out io.Writer, s status.Cluster) error {
	if r.asJSON {
		return json.NewEncoder(out).Encode(s)
	}
	if err := printStatus(out, s, r.replicas); err != nil || !r.links {
		return err
	}
	return printLinks(out, s.Links)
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

// printStatus writes the tables of status, optionally with a line for each replica.
func printStatus(out io.Writer, s status.Cluster, replicas bool) error {
	printWarnings(out, s.Warnings)
	printRemarks(out, "NOTE", slices.Concat(s.WaitNotes, s.LinkNotes(), s.UpgradeNotes(), s.PartitionNotes(), s.MemoryNotes, s.ArchiveNotes()))
	printRemarks(out, "NOTE", s.PrefixRules.Notes)
	printWarnings(out, s.BypassWarnings())
	printRemarks(out, "NOTE", s.OpenPortNotes())
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	ports := portColumnsOf(s.Nodes)
	fmt.Fprintf(w, "NODE\tADDRESS\tREDIS\tSTATE%s\n", ports.headings())
	for _, n := range s.Nodes {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s%s\n", n.ID, textCell(n.Address), textCell(n.Redis), n.DescribeWithMarks(), ports.cells(n))
	}
	printMaster(w, s, slices.ContainsFunc(s.Nodes, status.Node.HasStandalonePort))
	if e := s.Eviction; e != nil {
		fmt.Fprintf(w, "\nEviction: %s, for %s\n", e.Policy, textCell(e.Scope))
	}
	if a := s.Archive; a != nil {
		fmt.Fprintf(w, "\nArchive: %v\n", a)
	}
	fmt.Fprintf(w, "\nPARTITION\tSLOTS\tLEADER\tTERM\tCOMMIT\tKEYS\tREPLICAS\n")
	for _, p := range s.Groups() {
		slots := fmt.Sprintf("%d-%d", p.FirstSlot, p.LastSlot)
		if p.Partition == ring.Directory {
			slots = "-"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", groupCell(p.Partition), slots, partitionColumns(p))
	}
	if len(s.Partitions) > 1 {
		printRounds(w, s.Rounds)
	}
	printRules(w, s.PrefixRules.Rules)
	printMoves(w, s.Moves)
	if replicas {
		fmt.Fprintf(w, "\nPARTITION\tNODE\tROLE\tTERM\tAPPLIED\tSNAPSHOT\tLOG BYTES\tKEYS\tHASH\tREMARKS\n")
		for _, p := range s.Groups() {
			for _, r := range p.Replicas {
				fmt.Fprintf(w, "%s\t%s\n", groupCell(p.Partition), replicaColumns(r))
			}
		}
	}
	return w.Flush()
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

// partitionColumns formats a partition's row from the LEADER column on.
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
		return fmt.Sprintf("%s\t-\t-\t-\t%s", name, strings.Join(replicas, " "))
	}
	return fmt.Sprintf("%s\t%d\t%d\t%d\t%s", name, leader.Term, leader.Commit, leader.Keys, strings.Join(replicas, " "))
}

func replicaCell(r status.Replica) string {
	text := fmt.Sprintf("%d:%s@%d", r.Node, r.Role, r.Applied)
	if r.Damaged {
		text += "(damaged)"
	} else if r.Lagging {
		text += "(lagging)"
	}
	return text
}

// replicaColumns formats a replica's row for --replicas.
func replicaColumns(r status.Replica) string {
	return fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%s",
		r.Node, r.Role, r.Term, r.Applied, r.Snapshot, r.LogBytes, r.Keys, r.Hash, textCell(replicaRemarks(r)))
}

func replicaRemarks(r status.Replica) string {
	var list []string
	if r.Damaged {
		list = append(list, "damaged")
	}
	if r.Lagging {
		list = append(list, fmt.Sprintf("lagging by %d entries", r.Lag))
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
