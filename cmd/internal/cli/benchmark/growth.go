package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newGrowth() *cobra.Command {
	var f bench.Growth
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "growth",
		Short: "Measure what more nodes do for each kind of client",
		Long: `Start a cluster of each size, with three replicas, the default partition count
and automatic rules, and send it the same loads. All nodes share this machine,
so rates cannot rise with more nodes. The report therefore also shows capacity:
the operations per CPU second of the busiest node, which needs Linux. Each size
takes turns with the first size, to which its ratios refer. With --against-program,
it takes turns with that binary at the same size instead. The default run takes
about ten minutes. The larger cluster idles during the turns of the first size,
which can raise the ratios of rates.

The last columns count the work of all nodes for each command: messages between
nodes, the socket writes that carry them, journal syncs and memory allocations.

Clients:
  sentinel  50 connections to the master
  spread    20 connections to each standalone port, as behind a load balancer
  cluster   20 connections per node, which send each key to its leader
  go        20 goroutines per node, which share one Go client

The loads use 20,000 keys of 100 bytes, and pipelines of 16 commands. The loads
queue and queues run a job queue's script without hash tags, on one and on eight
queues, after the cluster has found its rules. Cluster clients do not send those
loads, and the Go client sends no pipelines. These loads run only on request:
  mget                MGET of as many keys as a pipeline has commands
  mget-mixed          the same, but 5% of the commands are SET
  get-pipeline-mixed  pipelines of GET, beside 5% of pipelines of SET
  script-pipeline     a rate limiter with a random key, on one connection

--placement instead measures how well six nodes spread uneven data and calls:
  prefix          data before the first OOM, with one prefix for all keys and
                  three transactions per second, which begin 30 seconds earlier
  backlogs        data before the first OOM, and bytes moved, when four queues
                  that share a node get 25, 20, 10 and 5% of the data
  sizes           the same figures for even data, with two nodes of twice the size
  backlogs-sizes  the same figures for those queues on those nodes
  leaders         calls at the busiest leader, a minute after three of twelve
                  queues have gone from 4 to 154 calls per second
  bullmq          rate of one queue with an automatic rule
  celery          rate of three queues that an operator keeps together

The first four cases write 0.5 MiB per second to nodes with a limit of 32 MiB.
Paced cases run concurrently, and report what share of their pace they reached.
The references are bounds that no placement can beat: all nodes are full, each
busy queue has its own leader, and each node sheds only the cheapest replicas that
bring it within its limit. Moved replicas count at their final size. The last two
cases imitate their library, unless the name of a --driver begins with the case.`,
		Example: `  understudy bench growth --chart growth.svg
  understudy bench growth --nodes 3,6 --loads queue --clients sentinel --no-rules
  understudy bench growth --nodes 6 --loads set,mget --against-program ./understudy-old
  understudy bench growth --placement all --against-program ./understudy-old`,
		Args: cli.Exactly(0),
	}
	flags := cmd.Flags()
	cmd.RunE = common.run(func() error { return cmp.Or(validatePlacement(&f, flags.Changed), validateGrowth(&f)) }, f.Measure)
	flags.IntSliceVar(&f.Nodes, "nodes", []int{3, 4, 6, 12}, "cluster sizes")
	flags.StringSliceVar(&f.Clients, "clients", bench.GrowthClients, "kinds of client")
	flags.StringSliceVar(&f.Loads, "loads", bench.GrowthLoads, "loads to send")
	flags.StringSliceVar(&f.Drivers, "driver", nil, "`programs` that also run a real job queue at the master, as for 'understudy bench'")
	flags.IntVar(&f.Connections, "connections", bench.MasterConnections,
		"number of connections of Sentinel clients; script-pipeline and drivers use their own")
	flags.IntVar(&f.Pipeline, "pipeline", bench.GrowthPipeline, "number of commands in a pipeline")
	flags.DurationVar(&f.Duration, "duration", time.Second, "length of each turn")
	flags.IntVar(&f.Rounds, "rounds", 3, "number of turns for each cluster and load")
	flags.BoolVar(&f.NoRules, "no-rules", false, "leave automatic rules off; needed for a --program without rules")
	flags.StringVar(&f.Chart, "chart", "", "SVG `file` to write a chart of the capacities to")
	flags.StringSliceVar(&f.Placement, "placement", nil, "placement `cases` to run instead of the loads, or all")
	flags.StringVar(&f.AgainstProgram, "against-program", "", "another understudy `binary` that runs the same loads or cases, for comparison")
	cli.NotFromEnvironment(flags, "placement", "against-program", "connections", "pipeline")
	common.addCommon(cmd)
	common.addProgram(cmd)
	return cmd
}

func validateGrowth(f *bench.Growth) error {
	if f.Duration <= 0 {
		return errors.New("--duration must be greater than 0")
	}
	if len(f.Nodes) == 0 || (len(f.Nodes) < 2 && f.AgainstProgram == "") {
		return errors.New("--nodes needs at least two sizes to compare, such as 3,6")
	}
	if f.Chart != "" && f.AgainstProgram != "" {
		return errors.New("--chart compares sizes, not binaries: omit it or --against-program")
	}
	return cmp.Or(
		checkProgram("against-program", f.AgainstProgram),
		checkNumbers("connections", 1, 10_000, f.Connections),
		checkNumbers("pipeline", 1, 10_000, f.Pipeline),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("nodes", 3, 64, f.Nodes...),
		checkNames("clients", bench.GrowthClients, f.Clients),
		checkNames("loads", slices.Concat(bench.GrowthLoads, bench.FurtherGrowthLoads), f.Loads),
	)
}

// validatePlacement also expands "all".
func validatePlacement(f *bench.Growth, given func(flag string) bool) error {
	if len(f.Placement) == 0 {
		if given("placement") {
			return errors.New("no placement case is selected: use --placement all, or name some cases")
		}
		return nil
	}
	if err := checkNames("placement", append([]string{"all"}, bench.PlacementCases...), f.Placement); err != nil {
		return err
	}
	if slices.Contains(f.Placement, "all") {
		f.Placement = bench.PlacementCases
	}
	for _, flag := range []string{"nodes", "clients", "loads", "no-rules", "chart", "connections", "pipeline"} {
		if given(flag) {
			return fmt.Errorf("--%s does not apply to --placement: omit it", flag)
		}
	}
	hasDriver := map[string]bool{}
	for _, driver := range f.Drivers {
		name := bench.PlacementCaseOf(driver)
		if !slices.Contains(f.Placement, name) || hasDriver[name] {
			return fmt.Errorf("--driver %s would not run: the cases bullmq and celery each take one driver whose name begins with the case", driver)
		}
		hasDriver[name] = true
		if _, err := exec.LookPath(driver); err != nil {
			return fmt.Errorf("--driver: %w", err) // the drivers run last, so they would fail only after minutes
		}
	}
	return nil
}

func checkNames(flag string, known, names []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--%s %q: choose from %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
}
