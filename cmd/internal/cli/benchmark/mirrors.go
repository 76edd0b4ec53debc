package benchmark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// NewMirrors returns the subcommand mirrors, and the options that its flags set.
func NewMirrors() (*cobra.Command, *bench.Mirrors) {
	var f bench.Mirrors
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "mirrors",
		Short: "Measure reads from the Go client's mirrors, and what they cost writers",
		Long: `Start two clusters of three processes, with 1 and 16 partitions, and print a Markdown table
for each load. The rows of a table take turns:

  reads       Get from a mirror beside a paced writer, against linearizable reads
  memory      the share of the reads that come from memory, with 16 partitions
  own-writes  one caller that writes 5% of the time, against linearizable reads
  changes     the time from an acknowledged write until Changes reports it
  writers     the writers' rate and p99, with and without other clients' mirrors

Each caller has its own session. It yields after 256 reads, because goroutines that never
block delay the mirror's updates, by over a second with 64 callers. A read counts as coming
from memory if it sends no request and takes at most 20 µs. A closed loop overstates that
share, because a caller that waits makes no other reads, so a paced reader is measured too.

The paced writer runs in a second process, so that the callers cannot starve it. In the load
writers, each mirror has its own client, and nobody reads it. Those clients share one
process, which competes with the nodes for the cores.

The command fails if a read returns a wrong or older value, if a mirror misses a write, or
if a paced writer reaches less than 95% of its rate. In the source tree, 'make bench-mirrors'
also compares the reads with etcd and with the client-side cache of rueidis.`,
		Example: `  understudy bench mirrors
  understudy bench mirrors --loads writers --clients 20 --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateMirrors(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Loads, "loads", bench.MirrorLoads, "loads to measure")
	flags.IntVar(&f.Callers, "connections", 64, "number of Go callers in a closed loop")
	flags.IntVar(&f.Keys, "keys", 1000, "number of keys in a mirror, each with a value of 256 bytes")
	flags.IntVar(&f.Rate, "rate", 1000, "operations per second of a paced writer or reader")
	flags.IntVar(&f.Clients, "clients", 100, "number of clients with a mirror each, in the load writers")
	flags.DurationVar(&f.Duration, "duration", 5*time.Second, "measurement time for each row of the report")
	flags.IntVar(&f.Rounds, "rounds", 4, "number of turns that --duration is divided into")
	common.addProgram(cmd)
	common.addCommon(cmd)
	return cmd, &f
}

func validateMirrors(f *bench.Mirrors) error {
	for _, load := range f.Loads {
		if !slices.Contains(bench.MirrorLoads, load) {
			return fmt.Errorf("--loads %q: choose from %s", load, strings.Join(bench.MirrorLoads, ", "))
		}
	}
	switch {
	case len(f.Loads) == 0:
		return fmt.Errorf("--loads is empty: choose from %s", strings.Join(bench.MirrorLoads, ", "))
	case f.Duration <= 0:
		return errors.New("--duration must be greater than 0")
	}
	return cmp.Or(
		checkNumbers("connections", 1, 1000, f.Callers),
		checkNumbers("keys", 10, 100_000, f.Keys),
		checkNumbers("rate", 1, 100_000, f.Rate),
		checkNumbers("clients", 1, 1000, f.Clients),
		checkNumbers("rounds", 1, 1000, f.Rounds),
	)
}

// newMirrorsHelper returns the hidden subcommand that bench mirrors runs as its second process.
func newMirrorsHelper() *cobra.Command {
	common := clusterFlags{Options: &bench.Options{}}
	cmd := &cobra.Command{Use: "mirrors-helper", Short: "Run the writer or the mirrors beside a turn of bench mirrors", Hidden: true, Args: cli.Exactly(0)}
	cmd.RunE = common.run(func() error { return nil }, func(ctx context.Context, out, _ io.Writer) error {
		return common.RunMirrorsHelper(ctx, cmd.InOrStdin(), out)
	})
	common.tls.Add(cmd.Flags(), "of the clients")
	return cmd
}
