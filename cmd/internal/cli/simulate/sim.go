// Package simulate implements the subcommands that run scenarios: sim in the simulator, and chaos on real processes.
package simulate

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/disk/realfiles"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newSim(), newChaos()}
}

func newSim() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "sim",
		Short: "Run clusters in a deterministic simulator",
		Long: `Sim runs whole clusters in simulated time and injects faults such as lost messages,
disk failures and crashes. A seed controls every random choice, so the same scenario
and seed produce exactly the same run on every machine.

` + simExitCodes,
	}, newSimList(), newSimShow(), newSimRun(), newSimReplay(), newSimShrink(), newSimMutants(), newSimRepeat())
}

// simExitCodes is the section on exit codes in the help of sim and sim run.
const simExitCodes = `Exit codes (the worst run determines the code):
    0  every run passed
    1  a check failed, or a run was not deterministic
    2  usage error: an invalid flag or name, or a file that cannot be read or written
    3  inconclusive: a check timed out, or the simulator could not continue
    4  vacuous: a run did too little to be checked, or nothing was run
  130  interrupted before any check failed`

// oneScenario checks that there is exactly one argument, which names a scenario or plan.
func oneScenario(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cli.Usage(fmt.Errorf("%s takes one scenario or plan, not %d; 'understudy sim list' lists the scenarios", cli.NameOf(cmd), len(args)))
	}
	return nil
}

// completeScenario completes the names of scenarios.
func completeScenario(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	for _, s := range library.All() {
		names = append(names, s.Name+"\t"+s.Claim)
	}
	return names, cobra.ShellCompDirectiveDefault
}

// planFlags select the plan that is generated from a scenario.
type planFlags struct {
	seed uint64
	variation
}

func (f *planFlags) declare(cmd *cobra.Command) {
	cmd.Flags().Uint64Var(&f.seed, "seed", 1, "seed `number`")
	f.variation.declare(cmd)
}

// plan generates a plan from the named scenario. If the name is a plan file, it reads that file, and drawn is false.
func (f planFlags) plan(flags *pflag.FlagSet, name string) (p plan.Plan, drawn bool, err error) {
	vary, err := f.read()
	if err != nil {
		return p, false, err
	}
	p, drawn, err = library.Load(name, sim.Seed(f.seed), func(s *plan.Scenario) {
		vary(s)
		f.warnOfAdjustments(name, *s)
	})
	if err != nil || drawn {
		return p, drawn, err
	}
	for _, flag := range []string{"seed", "nodes", "without"} {
		if flags.Changed(flag) {
			return p, false, fmt.Errorf("%s is a plan, which already fixes the seed (%d), the cluster and the faults; edit the file, or omit --%s",
				name, p.Seed, flag)
		}
	}
	return p, false, nil
}

// replayCommand returns the command line that replays a run.
func (f planFlags) replayCommand(name string, drawn bool) string {
	return campaign.Command(cli.Program, "replay", f.arguments(name, drawn)...)
}

// arguments returns the arguments and flags that select the plan.
func (f planFlags) arguments(name string, drawn bool) []string {
	arguments := []string{name}
	if drawn {
		arguments = append(arguments, "--seed", fmt.Sprint(f.seed))
	}
	if f.nodes > 0 {
		arguments = append(arguments, "--nodes", fmt.Sprint(f.nodes))
	}
	for _, family := range f.without {
		arguments = append(arguments, "--without", family)
	}
	return arguments
}

// A variation holds the flags that change every plan of a scenario.
type variation struct {
	nodes   int
	without []string
	cmd     *cobra.Command // receives warnings; nil if the flags were not declared
}

func (v *variation) declare(cmd *cobra.Command) {
	v.cmd = cmd
	cmd.Flags().IntVar(&v.nodes, "nodes", 0, "`number` of nodes in every cluster; 0 uses the scenario's value")
	declareWithout(cmd, &v.without)
}

// read validates the flags, and returns a function that applies them to a scenario.
func (v variation) read() (vary func(*plan.Scenario), err error) {
	if v.nodes < 0 || v.nodes > plan.MaxNodes {
		return nil, fmt.Errorf("--nodes %d: must be 1 to %d, or 0 to use the scenario's value", v.nodes, plan.MaxNodes)
	}
	without, err := families(v.without)
	if err != nil {
		return nil, err
	}
	return func(s *plan.Scenario) {
		s.NodesOverride = v.nodes
		s.Without = append(s.Without, without...)
	}, nil
}

// warnOfAdjustments reports the values of a scenario file that its plans cannot have.
func (v variation) warnOfAdjustments(name string, s plan.Scenario) {
	if v.cmd == nil || !strings.ContainsAny(name, "/.") || s.Join != (plan.Range{}) {
		return
	}
	c, w, n := s.Cluster, s.Workload, s.Network
	if s.NodesOverride > 0 {
		c.Nodes = plan.Range{Min: s.NodesOverride, Max: s.NodesOverride}
	}
	warn := func(applies bool, format string, args ...any) {
		if applies {
			cli.Warn(v.cmd, "%s: %s", name, fmt.Sprintf(format, args...))
		}
	}
	const capped, scaled = "cluster.%s is %v, but is limited to the number of nodes (%v)", "the workload's %s add up to more than 1, so they are scaled down"
	const slack = 1e-9 // for rounding errors
	warn(c.Replication.Max > c.Nodes.Max || c.Replication.Min > c.Nodes.Min, capped, "replication", c.Replication, c.Nodes)
	warn(c.Zones.Max > c.Nodes.Max+s.Elastic.Spare, capped, "zones", c.Zones, c.Nodes)
	warn(c.Large.Max > c.Nodes.Max+s.Elastic.Spare, capped, "large", c.Large, c.Nodes)
	warn(w.Types+w.Expiring+w.Blocking+w.Scripts > 1+slack, scaled, "types, expiring, blocking and scripts")
	warn(w.Spanning+w.Transfers+w.Queues > 1+slack, scaled, "spanning, transfers and queues")
	warn(w.Rising > 0 && !s.Elastic.Enabled(), "workload.rising has no effect without an elastic cluster")
	warn(n.Lanes == 1 && n.Reorder+n.Duplicate > 0, "network.reorder and network.duplicate have no effect with lanes: 1")
	warn(s.Hardware.Cost > 0 && s.Hardware.Cost < sim.DefaultCost, "hardware.cost is %v, but is raised to %v", s.Hardware.Cost, sim.DefaultCost)
}

// declareWithout adds the flag --without, which omits fault families.
func declareWithout(cmd *cobra.Command, names *[]string) {
	var all []string
	for _, f := range plan.Families() {
		all = append(all, string(f))
	}
	cmd.Flags().StringSliceVar(names, "without", nil,
		"fault `family` to omit from every plan, leaving the rest unchanged: "+strings.Join(all, ", "))
	complete(cmd, "without", all)
}

// families parses the names of fault families.
func families(names []string) (list []plan.Family, err error) {
	for _, name := range names {
		f, err := plan.ParseFamily(name)
		if err != nil {
			return nil, fmt.Errorf("--without: %w", err)
		}
		list = append(list, f)
	}
	return list, nil
}

// complete registers the shell completions for a flag's value.
func complete(cmd *cobra.Command, flag string, values []string) {
	err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	if err != nil {
		panic(err) // the flag was just declared
	}
}

// newFiles creates the disk of a simulated node in a new temporary directory.
func newFiles(node actors.NodeID, segmentBytes int) (cluster.Files, error) {
	dir, err := os.MkdirTemp(scratchDir(), "understudy-sim-")
	if err != nil {
		return nil, err
	}
	if segmentBytes == 0 {
		segmentBytes = productionSegment
	}
	r, err := realfiles.New(dir, disk.Identity{Cluster: 1, Node: node}, segmentBytes)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return r, nil
}

// productionSegment is the size of a log segment, unless the plan sets another size.
const productionSegment = 8 << 20

// scratchDir returns a directory for files that need not outlive the process. It prefers a file system in memory.
func scratchDir() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() && os.Getenv("TMPDIR") == "" {
		return shared
	}
	return os.TempDir()
}

// environment is the environment of all runs. It provides real files to the scenarios that use them.
var environment = cluster.Environment{Files: newFiles}
