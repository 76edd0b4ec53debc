package benchmark

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/ring"
)

func newArchive() *cobra.Command {
	var f bench.Archive
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "archive",
		Short: "Measure what an archive costs, and how fast it is restored",
		Long: `Send a steady load of SET to a cluster of three processes, in turns without and with
'archive follow'. Report the CPU time per write of the busiest node, the archive's lag, and
the follower's memory.

Then write a log to a single node that takes no snapshot, and compare 'archive restore' with
that node's restart. Repeat this with ten times the log.`,
		Example: `  understudy bench archive --partitions 1`,
		Args:    cli.Exactly(0),
		RunE:    common.run(func() error { return validateArchive(&f, common.tls) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Rate, "rate", 20_000, "writes per second in the steady load")
	flags.IntVar(&f.Rounds, "rounds", 5, "number of turns of the steady load")
	flags.DurationVar(&f.Duration, "duration", 4*time.Second, "time that each turn runs without the archive, and again with it")
	flags.IntVar(&f.Writes, "writes", 200_000, "number of writes in the shorter log")
	common.add(cmd)
	return cmd
}

func validateArchive(f *bench.Archive, tls cli.TLSFlags) error {
	if len(tls.Arguments()) > 0 {
		return errors.New("this benchmark does not support TLS")
	}
	if f.Duration < time.Second {
		return errors.New("--duration must be at least 1s")
	}
	return cmp.Or(
		checkNumbers("rate", 100, 1_000_000, f.Rate),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("writes", 1000, 100_000_000, f.Writes),
		checkNumbers("partitions", 1, ring.Slots, f.Partitions),
	)
}
