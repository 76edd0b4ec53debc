package benchmark

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newBudget() *cobra.Command {
	f := bench.Budget{Budget: 512 * cli.MiB}
	common := clusterFlags{Options: &f.Options}
	basic, extra := bench.BudgetLoads()
	cmd := &cobra.Command{
		Use:   "budget",
		Short: "Measure the peak memory of nodes against their memory budget",
		Long: `Start three processes with a memory budget, fill them nearly to the data limit that the budget
allows, and run loads on them. The report shows the peak of each node's resident size and socket
queues, the CPU time of the busiest node, the rate, and the errors that clients saw. The basic
loads are:

` + bench.DescribeBudgetLoads(basic) + `
The extra loads are:

` + bench.DescribeBudgetLoads(extra) + `
The command fails if a peak exceeds the budget, or if clients get errors where backpressure
is guaranteed. It stops a load when a node is 512 MiB above its budget. It needs Linux, and
free memory for three such nodes.

Garbage fills whatever memory the runtime's limit allows, so a peak shows little about how much
a load needs. To find the cause of a peak, add --profiles, and read a node's heap profile with
'go tool pprof'.`,
		Example: `  understudy bench budget --loads all
  understudy bench budget --budget 4GiB --json
  understudy bench budget --loads writes,follower-reads --duration 2s --profiles heap`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateBudget(&f, common.tls) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.Var(&f.Budget, "budget", "memory budget of each node")
	flags.StringSliceVar(&f.Loads, "loads", []string{"basic"}, "comma-separated loads to run in this order, or basic, extra or all")
	flags.DurationVar(&f.Duration, "duration", 5*time.Second, "time for which a load sends commands")
	flags.DurationVar(&f.Limit, "limit", 5*time.Minute, "time limit for each load")
	flags.StringVar(&f.Profiles, "profiles", "", "`directory` for a heap profile of each node at its peak in each load")
	flags.IntVar(&f.Partitions, "partitions", 1, "number of partitions in the benchmark's cluster")
	common.addProgram(cmd)
	common.addCommon(cmd)
	return cmd
}

func validateBudget(f *bench.Budget, tls cli.TLSFlags) error {
	basic, extra := bench.BudgetLoads()
	all := slices.Concat(basic, extra)
	groups := map[string][]string{"basic": basic, "extra": extra, "all": all}
	var loads []string
	for _, name := range f.Loads {
		switch {
		case groups[name] != nil:
			loads = append(loads, groups[name]...)
		case slices.Contains(all, name):
			loads = append(loads, name)
		default:
			return fmt.Errorf("--loads %q: choose basic, extra, all, or some of %s", name, strings.Join(all, ", "))
		}
	}
	f.Loads = loads
	switch {
	case len(loads) == 0:
		return errors.New("--loads is empty: choose basic, extra, all, or the names of loads")
	case f.Budget < 512*cli.MiB:
		return fmt.Errorf("--budget %v: choose 512MiB or more", f.Budget)
	case f.Duration <= 0 || f.Limit <= 0:
		return errors.New("--duration and --limit must be greater than 0")
	case f.Profiles != "" && len(tls.Arguments()) > 0:
		return errors.New("--profiles cannot be used with TLS")
	}
	return checkNumbers("partitions", 1, 512, f.Partitions)
}
