package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/recovery"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

func newRecover() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has permanently lost a majority, or stopped after a panic",
		Long: `Build a new cluster from the surviving nodes. Before anything changes, the plan shows
which partitions may lose acknowledged writes. This is a last resort: if you can restart
enough of the missing nodes, the cluster recovers automatically and loses nothing.

If a partition has stopped after a panic, the same steps cut its log before the entry that
causes the panic. A corrected binary needs no recovery.

  1. Stop the clients, then stop all nodes.
  2. Inspect each surviving node, and copy the reports to one machine.
  3. Create a plan from all reports, and review it.
  4. Apply the plan on each surviving node.
  5. Start the nodes, then the clients. Add new nodes with 'serve --join'.

A node whose report is not in the plan can never rejoin the cluster.`,
		Example: `  understudy recover inspect --data-dir data --out node-1.json
  understudy recover plan node-1.json node-4.json --out plan.json
  understudy recover apply plan.json --data-dir data --accept-loss`,
	}, newRecoverInspect(), newRecoverPlan(), newRecoverApply(), newRecoverUndo())
}

// recoverFlags are the flags that the subcommands of recover share.
type recoverFlags struct {
	data string
	out  string
	json bool
}

func (f *recoverFlags) addDirectory(flags *pflag.FlagSet) {
	flags.StringVar(&f.data, "data-dir", "", "data directory of the stopped node")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
}

// withDirectory holds the lock of the data directory while it calls do.
func (f recoverFlags) withDirectory(do func(*disk.Offline) error) error {
	if f.data == "" {
		return cli.Usage(errors.New("--data-dir is missing: specify the node's data directory"))
	}
	d, err := disk.OpenOffline(disk.OS{}, f.data)
	if err != nil {
		return err
	}
	defer d.Close() // all writes are already durable, so the error does not matter
	return do(d)
}

// emit writes the result of a step to the --out file, and prints it as JSON or as text.
func (f recoverFlags) emit(cmd *cobra.Command, result any, print func(io.Writer)) error {
	text, err := json.MarshalIndent(result, "", "  ")
	text = append(text, '\n')
	if err == nil && f.out != "" {
		err = os.WriteFile(f.out, text, fileModeOf(result))
	}
	if err != nil {
		return err
	}
	if f.json {
		_, err = cmd.OutOrStdout().Write(text)
		return err
	}
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	print(w)
	return w.Flush()
}

// fileModeOf keeps other accounts from reading a report or plan that contains password hashes or function libraries.
func fileModeOf(result any) os.FileMode {
	report, _ := result.(recovery.Report)
	plan, _ := result.(recovery.Plan)
	hasUsers := report.SealedUsers.Version+report.ReplayedUsers.Version+plan.Users.Version > 0
	if hasUsers || len(report.Libraries)+len(plan.Libraries) > 0 {
		return 0o600
	}
	return 0o644
}

// readEmitted reads the result of an earlier step. The path - stands for standard input.
func readEmitted[T any](cmd *cobra.Command, path string, read func(io.Reader) (T, error)) (result T, err error) {
	in := cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return result, cli.Usage(err)
		}
		defer file.Close()
		in = file
	}
	if result, err = read(in); err != nil {
		return result, cli.Usage(fmt.Errorf("%s: %w", path, err))
	}
	return result, nil
}

func newRecoverInspect() *cobra.Command {
	var f recoverFlags
	var cutBefore []string
	cmd := &cobra.Command{
		Use:   "inspect --data-dir DIR --out REPORT",
		Short: "Report the contents of a stopped node's data directory",
		Long: `Read all data of a stopped node, and report each replica's log position and whether it is
damaged. No data is changed. The report contains no keys or values, but it does contain
function libraries and password hashes.

The replay of a log stops before the first entry that causes a panic. If the cause lies in an
earlier entry, or the panic occurs only in running nodes, name the entry with --cut-before
on every survivor. A replica whose snapshot includes that entry then contributes no data.`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cuts, err := parseCuts(cutBefore)
			if err != nil {
				return cli.Usage(err)
			}
			return f.withDirectory(func(d *disk.Offline) error {
				r, err := recovery.InspectBefore(cmd.Context(), d, time.Now(), cuts)
				if err != nil {
					return err
				}
				return f.emit(cmd, r, func(out io.Writer) { printInspection(out, r, f.out) })
			})
		},
	}
	f.addDirectory(cmd.Flags())
	cmd.Flags().StringVar(&f.out, "out", "", "file to write the report to")
	cmd.Flags().Var(cli.List(&cutBefore), "cut-before", "first log entry to drop, as `PARTITION:INDEX` or directory:INDEX; may be repeated")
	cli.NotFromEnvironment(cmd.Flags(), "cut-before")
	return cmd
}

func printInspection(out io.Writer, r recovery.Report, file string) {
	fmt.Fprintf(out, "node %d of cluster %v\n", r.Node, r.Cluster)
	if r.Damaged {
		fmt.Fprintln(out, "its journal is missing, or has lost records at some point")
	}
	fmt.Fprintln(out, "\nPARTITION\tSTATE\tTERM\tINDEX\tKEYS\tLAST ENTRY")
	for _, replica := range r.Replicas {
		name, keys, state, last := fmt.Sprint(replica.Partition), fmt.Sprint(replica.Keys), "intact", replica.Readable
		if replica.Partition == ring.Directory {
			name, keys = "directory", "-"
		}
		requested, isBehind := r.CutBefore[replica.Partition], replica.Logged.Compare(last) > 0
		switch {
		case replica.Cut.Index > 0 && replica.Cut.Index == requested:
			state = fmt.Sprintf("cut before entry %d", requested)
		case replica.Cut.Index > 0:
			state = fmt.Sprintf("panics at entry %d", replica.Cut.Index)
		case replica.Panicked:
			state = "snapshot panics"
		case isBehind && requested > 0:
			state = fmt.Sprintf("no snapshot before entry %d", requested)
		case isBehind:
			state = "snapshot lost"
		case replica.Conflict:
			state = "has writes that others lost"
		case replica.Quarantined:
			state = "quarantined"
		case replica.Removed:
			state = "removed"
		case replica.Damaged:
			state = "damaged"
		}
		fmt.Fprintf(out, "%s\t%s\t%d\t%d\t%s\t%s\n", name, state, last.Term, last.Index, keys, timeOfEntry(last))
	}
	for _, replica := range r.Replicas {
		if replica.Panicked {
			fmt.Fprintf(out, "\n%s: %s\n", ring.GroupName(replica.Partition), terminal.Printable(replica.Panic))
		}
	}
	if file == "" {
		fmt.Fprintln(out, "\nTo save the report for 'understudy recover plan', add --out FILE.")
	} else {
		fmt.Fprintf(out, "\nPass %s and the reports of all other survivors to 'understudy recover plan'.\n", file)
	}
}

func timeOfEntry(p recovery.Position) string {
	if p.Index == 0 {
		return "-"
	}
	return time.Unix(0, int64(p.Stamp)).UTC().Format(time.RFC3339)
}

// creationFlags are the flags of serve with which a cluster was created.
type creationFlags struct {
	members     []string
	cluster     string
	partitions  int
	replication int
	election    time.Duration
}

// minHeartbeat is the shortest --heartbeat that serve accepts.
const minHeartbeat = time.Millisecond

func newRecoverPlan() *cobra.Command {
	var f recoverFlags
	var created creationFlags
	cmd := &cobra.Command{
		Use:   "plan REPORT... --out PLAN",
		Short: "Show what a recovery would keep and lose",
		Long: `Create a recovery plan from the reports of all surviving nodes. The plan gives each
partition one of three outcomes:

  complete   Every acknowledged write is kept.
  may-lose   The best replica is kept. Any later writes are lost.
  empty      No replica survives, so the partition starts with no keys.

Unless all partitions are complete, a transaction across partitions may be kept in one
partition and lost in another.

This command changes nothing and can run on any machine. Early releases did not store the
cluster map on disk. For their data, add the --members, --cluster, --partitions,
--replication-factor and --election-timeout that the nodes were started with.`,
		RunE: func(cmd *cobra.Command, paths []string) (err error) {
			if len(paths) == 0 {
				return cli.Usage(errors.New("recover plan needs the report of each surviving node; see 'understudy recover --help'"))
			}
			reports := make([]recovery.Report, len(paths))
			for i, path := range paths {
				if reports[i], err = readEmitted(cmd, path, recovery.ReadReport); err != nil {
					return err
				}
			}
			p, err := recovery.NewPlan(reports, ring.Map{})
			if errors.Is(err, recovery.ErrNoMap) {
				p, err = planWithoutMap(reports, created)
			}
			if err != nil {
				return cli.Usage(err)
			}
			return f.emit(cmd, p, func(out io.Writer) { printRecoveryPlan(out, p, f.out) })
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "", "file to write the plan to")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	const asServe = "value that was passed to serve; needed only for data without a cluster map"
	flags.Var(cli.List(&created.members), "members", asServe)
	flags.StringVar(&created.cluster, "cluster", "understudy", asServe)
	flags.IntVar(&created.partitions, "partitions", cli.MembersPartitions, asServe)
	flags.IntVar(&created.replication, "replication-factor", 0, asServe)
	flags.DurationVar(&created.election, "election-timeout", node.Default(ring.Map{}).Raft.ElectionTimeout, asServe)
	return cmd
}

// planWithoutMap rebuilds the cluster's first map from the flags, as serve does, and plans with it. The cluster ID in
// the reports shows whether the flags are correct.
func planWithoutMap(reports []recovery.Report, f creationFlags) (p recovery.Plan, err error) {
	const advice = "pass the --members, --cluster, --partitions and --replication-factor that the cluster was created with"
	if len(f.members) == 0 {
		return p, fmt.Errorf("%w: %s", recovery.ErrNoMap, advice)
	}
	if f.election < 2*minHeartbeat {
		return p, fmt.Errorf("--election-timeout %v is too short: pass the value that the nodes used", f.election)
	}
	s := setup.Shape{Name: f.cluster, Partitions: f.partitions, Replication: f.replication}
	if s.Members, err = cli.ParseMembers(f.members); err != nil {
		return p, err
	}
	if id := recovery.ID(s.ID()); id != reports[0].Cluster {
		return p, fmt.Errorf("these flags describe cluster %v, but the reports are from cluster %v: %s", id, reports[0].Cluster, advice)
	}
	first, err := directory.FirstMap(s.ID(), s.Name, s.Members, s.Partitions,
		ring.Settings{Replicas: s.Replication, ElectionTimeout: f.election})
	if err != nil {
		return p, err
	}
	return recovery.NewPlan(reports, first)
}

func printRecoveryPlan(out io.Writer, p recovery.Plan, file string) {
	var survivors []ring.NodeID
	for _, s := range p.Survivors {
		survivors = append(survivors, s.Node)
		if s.Outdated {
			fmt.Fprintf(out, "The data directory of node %d is an older copy, so it cannot prove a partition complete.\n", s.Node)
		}
	}
	fmt.Fprintf(out, "surviving:\t%s\npermanently excluded:\t%s\n", directory.NodeNames(survivors), directory.NodeNames(p.Lost))
	fmt.Fprintln(out, "\nPARTITION\tSLOTS\tOUTCOME\tCOPIES ON\tMISSING\tKEYS\tLAST ENTRY")
	for i, partition := range p.Partitions {
		if partition.Spare {
			continue
		}
		first, last := ring.SlotsOf(i, p.Map.Span())
		fmt.Fprintf(out, "%d\t%d-%d\t%s\t%s\t%s\t%d\t%s\n", i, first, last, partition.Outcome,
			cmp.Or(status.Ranges(partition.Copies), "-"), cmp.Or(status.Ranges(partition.Missing), "-"), partition.Keys, timeOfEntry(partition.Last))
	}
	fmt.Fprintf(out, "\n%s\n", describeLoss(p))
	if p.Growth > 1.5 { // above this factor, a running cluster would not heal by itself
		fmt.Fprintf(out, "After healing, each node will hold %.1f times as much data. Check that it has enough memory.\n", p.Growth)
	}
	switch {
	case !p.Needed:
		fmt.Fprintln(out, "No recovery is needed: these nodes form a majority of every group. Start them, then\n"+
			"remove the lost nodes with 'understudy node remove --lost'.")
		fmt.Fprintln(out, "If replicas still stop at an entry that the inspection got past, apply this plan anyway.\n"+
			"The nodes then start from the state after that entry.")
	case file == "":
		fmt.Fprintln(out, "Nothing was changed. To save the plan for 'understudy recover apply', add --out FILE.")
	default:
		fmt.Fprintf(out, "Nothing was changed. Next, run on each survivor: understudy recover apply %s --data-dir DIR\n", file)
	}
}

// describeLoss returns a line for each outcome in a plan.
func describeLoss(p recovery.Plan) (text string) {
	line := func(o recovery.Outcome, meaning string) {
		if partitions := p.With(o); len(partitions) > 0 {
			text += fmt.Sprintf("%s: %s\n", status.Numbered("partition", partitions), meaning)
		}
	}
	line(recovery.Complete, "every acknowledged write is kept")
	line(recovery.MayLose, "acknowledged writes MAY BE LOST")
	line(recovery.Empty, "no replica survives, ALL KEYS ARE LOST")
	for _, partition := range p.Partitions {
		if partition.Quarantined {
			text += fmt.Sprintf("partition %d: its newest replica is quarantined, so the data MAY BE WRONG\n", partition.Partition)
		}
	}
	text += describeCuts(p)
	complete := len(p.With(recovery.Complete)) == p.Map.Span()
	if p.Map.ChangingRules() {
		text += "a change of the prefix rules was under way, and continues after the recovery\n"
	} else if p.Map.Resizing() {
		z := p.Map.Resize
		text += fmt.Sprintf("the change from %d to %s was under way, and continues after the recovery\n", z.From, directory.CountName(z.Partitions))
	}
	if len(p.Layout) > 0 && !complete {
		text += "keys that a change of the partition count has moved to a partition that is not complete MAY BE LOST, however old they are\n"
	}
	if p.Map.Level >= store.KeyspaceLevel && p.Map.Span() > 1 && !complete {
		text += "commands, transactions and scripts across partitions MAY BE TORN: kept in one partition and lost in another\n"
		if p.Partitions[0].Outcome != recovery.Complete {
			text += "partition 0 records their outcomes, so even a complete partition may lose its share of the last ones\n"
		}
	}
	if len(p.Libraries) > 0 {
		text += "all partitions get the newest function libraries that any partition has kept\n"
	}
	if p.Directory != recovery.Complete {
		text += "the directory group: recent changes to membership and settings may be lost\n"
	}
	return text
}

// A recoveryStep is what apply and undo print as JSON.
type recoveryStep struct {
	Node    ring.NodeID `json:"node"`
	Changed bool        `json:"changed"`
}

func newRecoverApply() *cobra.Command {
	var f recoverFlags
	var accepted bool
	cmd := &cobra.Command{
		Use:   "apply PLAN --data-dir DIR",
		Short: "Make a stopped node a member of the recovered cluster",
		Long: `Rewrite the data of a stopped node according to the plan. The old data is kept in the
subdirectory ` + disk.BackupDirectory + `. The command fails if the node has run since it was
inspected. If it is interrupted, run it again. Pass - as PLAN to read standard input.

Apply the same plan on every surviving node before you start any of them.`,
		Args: cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := readEmitted(cmd, args[0], recovery.ReadPlan)
			if err != nil {
				return err
			}
			if !p.Lossless() && !accepted {
				return cli.Usage(fmt.Errorf("this plan may lose data:\n%sTo apply it anyway, add --accept-loss", describeLoss(p)))
			}
			return f.withDirectory(func(d *disk.Offline) error {
				changed, err := recovery.Apply(cmd.Context(), d, p)
				if err != nil {
					return err
				}
				return f.emit(cmd, recoveryStep{ring.NodeID(d.Node), changed}, func(out io.Writer) {
					if !changed {
						fmt.Fprintf(out, "node %d has already applied this plan\n", d.Node)
						return
					}
					fmt.Fprintf(out, "node %d now belongs to the new cluster %v. Start it after all survivors have applied the plan.\n"+
						"Its old data is in %s, which you can delete once the cluster has healed.\n",
						d.Node, p.NewCluster, filepath.Join(f.data, disk.BackupDirectory))
				})
			})
		},
	}
	f.addDirectory(cmd.Flags())
	cmd.Flags().BoolVar(&accepted, "accept-loss", false, "apply the plan even though it may lose acknowledged writes and tear transactions across partitions")
	return cmd
}

func newRecoverUndo() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "undo --data-dir DIR",
		Short: "Undo 'recover apply' on a node that has not been started since",
		Long: `Restore the data that 'understudy recover apply' replaced. Use this if the plan cannot be
applied on every node, or if a node that was presumed lost comes back.`,
		Args: cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.withDirectory(func(d *disk.Offline) error {
				changed, err := recovery.Undo(d)
				if err != nil {
					return err
				}
				return f.emit(cmd, recoveryStep{ring.NodeID(d.Node), changed}, func(out io.Writer) {
					if changed {
						fmt.Fprintf(out, "node %d has been restored to its state before the recovery\n", d.Node)
					} else {
						fmt.Fprintf(out, "node %d has no recovery to undo\n", d.Node)
					}
				})
			})
		},
	}
	f.addDirectory(cmd.Flags())
	return cmd
}
