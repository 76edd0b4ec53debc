package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newBenchPartitions() *cobra.Command {
	var f bench.Resize
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "partitions",
		Short: "Measure a change of the partition count under load",
		Long: `Fill a cluster of three processes, change its partition count from --partitions to --to, and
change it back. Meanwhile half of the connections send SET and the others send GET, each as
fast as it can unless --rate is set. The report shows how fast keys move, and what clients see
before, during and after each change. The command fails if a client's command fails or a key
is missing.`,
		Example: `  understudy bench partitions --partitions 1 --to 16
  understudy bench partitions --partitions 1 --to 16 --keys 100000 --value-bytes 4096`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateResize(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.To, "to", 1, "partition count to change to")
	flags.IntVar(&f.Keys, "keys", 500_000, "number of keys")
	flags.IntVar(&f.Value, "value-bytes", 200, "value size in bytes")
	flags.IntVar(&f.Connections, "connections", 64, "number of connections, each with one command in flight")
	flags.IntVar(&f.Rate, "rate", 0, "commands per second of all connections together; 0 means no limit")
	flags.DurationVar(&f.Pause, "pause", 10*time.Second, "time for which the load is measured without a change")
	flags.DurationVar(&f.Limit, "limit", 10*time.Minute, "time limit for the run")
	common.add(cmd)
	common.addProgram(cmd)
	return cmd
}

func validateResize(f *bench.Resize) error {
	switch {
	case f.Limit <= 0 || f.Pause <= 0:
		return errors.New("--limit and --pause must be greater than 0")
	case f.To == f.Partitions:
		return fmt.Errorf("--to %d: choose another count than --partitions", f.To)
	}
	return cmp.Or(
		checkNumbers("to", 1, 1024, f.To),
		checkNumbers("keys", 1, 100_000_000, f.Keys),
		checkNumbers("value-bytes", 1, cli.MiB, f.Value),
		checkNumbers("rate", 0, 10_000_000, f.Rate),
		checkNumbers("connections", 0, 10_000, f.Connections),
	)
}
