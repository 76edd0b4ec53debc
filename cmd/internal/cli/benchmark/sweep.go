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

func newSweep() *cobra.Command {
	var f bench.Sweep
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "commands",
		Short: "Measure every data command, and list the slowest",
		Long: `Start three nodes, and send each data command to the leader, from up to 50
connections in pipelines of 16. The cluster takes turns with one Redis that syncs
each write, or with a cluster of another binary. The default run takes about six
minutes. Its turns are short, so confirm a result with --only and --duration.

A size is the number of elements in a collection. A string has ten bytes for
each element.`,
		Example: `  understudy bench commands --redis-server redis-server
  understudy bench commands --against-program ./old --only lpush,rpop --duration 5s`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateSweep(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Commands, "only", nil, "`commands` to measure (default: all)")
	flags.IntSliceVar(&f.Sizes, "sizes", []int{10, 100_000}, "sizes of the values")
	flags.DurationVar(&f.Duration, "duration", 300*time.Millisecond, "measurement time for each command, size and server")
	flags.IntVar(&f.Rounds, "rounds", 2, "number of turns that --duration is divided into")
	flags.IntVar(&f.Slowest, "slowest", 10, "number of rows in each table; 0 shows all rows, as --json does")
	flags.StringVar(&f.RedisServer, "redis-server", "", "Redis `binary` to start and compare with")
	flags.StringVar(&f.AgainstProgram, "against-program", "", "another understudy `binary` to compare with")
	flags.IntVar(&f.Partitions, "partitions", 1, "number of partitions in the benchmark's cluster")
	cli.NotFromEnvironment(flags, "redis-server", "against-program")
	common.addProgram(cmd)
	common.addCommon(cmd)
	return cmd
}

func validateSweep(f *bench.Sweep) (err error) {
	if f.RedisServer != "" && f.AgainstProgram != "" {
		return errors.New("choose either --redis-server or --against-program")
	}
	if f.Duration <= 0 || f.Duration > time.Duration(max(f.Rounds, 1))*5*time.Second {
		return errors.New("--duration must be greater than 0, and at most 5s for each of the --rounds")
	}
	f.Commands, err = matchCommands(f.Commands)
	return cmp.Or(
		err,
		checkProgram("redis-server", f.RedisServer),
		checkProgram("against-program", f.AgainstProgram),
		checkNumbers("sizes", 1, bench.MaxSweepSize, f.Sizes...),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("slowest", 0, 10_000, f.Slowest),
		checkNumbers("partitions", 1, 512, f.Partitions),
	)
}

// matchCommands returns the commands and subcommands that --only selects.
func matchCommands(only []string) (names []string, err error) {
	if len(only) == 0 {
		return bench.SweptCommands(), nil
	}
	for _, wanted := range only {
		prefix := strings.ReplaceAll(strings.ToLower(wanted), " ", "|") + "|"
		matches := slices.DeleteFunc(bench.SweptCommands(), func(name string) bool { return !strings.HasPrefix(name+"|", prefix) })
		if len(matches) == 0 {
			return nil, fmt.Errorf("--only %q: there is no such data command", wanted)
		}
		names = append(names, matches...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
