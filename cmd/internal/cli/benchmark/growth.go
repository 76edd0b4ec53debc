package benchmark

import (
	"cmp"
	"errors"
	"fmt"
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
takes turns with the first size, to which its ratios refer. The default run takes
about ten minutes.

Clients:
  sentinel  50 connections to the master
  spread    20 connections to each standalone port, as behind a load balancer
  cluster   20 connections per node, which send each key to its leader
  go        20 goroutines per node, which share one Go client

The loads use 20,000 keys of 100 bytes, and pipelines of 16 commands. The loads
queue and queues run a job queue's script without hash tags, on one and on eight
queues, after the cluster has found its rules. Cluster clients do not send those
loads, and the Go client sends no pipelines.`,
		Example: `  understudy bench growth --chart growth.svg
  understudy bench growth --nodes 3,6 --loads queue --clients sentinel --no-rules`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateGrowth(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntSliceVar(&f.Nodes, "nodes", []int{3, 4, 6, 12}, "cluster sizes")
	flags.StringSliceVar(&f.Clients, "clients", bench.GrowthClients, "kinds of client")
	flags.StringSliceVar(&f.Loads, "loads", bench.GrowthLoads, "loads to send")
	flags.StringSliceVar(&f.Drivers, "driver", nil, "`programs` that also run a real job queue at the master, as for 'understudy bench'")
	flags.DurationVar(&f.Duration, "duration", time.Second, "length of each turn")
	flags.IntVar(&f.Rounds, "rounds", 3, "number of turns for each cluster and load")
	flags.BoolVar(&f.NoRules, "no-rules", false, "leave automatic rules off; needed for a --program without rules")
	flags.StringVar(&f.Chart, "chart", "", "SVG `file` to write a chart of the capacities to")
	common.addCommon(cmd)
	common.addProgram(cmd)
	return cmd
}

func validateGrowth(f *bench.Growth) error {
	if f.Duration <= 0 {
		return errors.New("--duration must be greater than 0")
	}
	if len(f.Nodes) < 2 {
		return errors.New("--nodes needs at least two sizes to compare, such as 3,6")
	}
	return cmp.Or(
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("nodes", 3, 64, f.Nodes...),
		checkNames("clients", bench.GrowthClients, f.Clients),
		checkNames("loads", bench.GrowthLoads, f.Loads),
	)
}

func checkNames(flag string, known, names []string) error {
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("--%s %q: choose from %s", flag, name, strings.Join(known, ", "))
		}
	}
	return nil
}
