package benchmark

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/ring"
)

func newSoak() *cobra.Command {
	var f bench.Soak
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Check that memory, disk use and latency do not drift under a long load",
		Long: `Start three processes, and send a mixed load at a fixed rate: strings with TTLs, counters,
hashes, lists, sorted sets, capped streams, scripts, transactions, pub/sub and a few large
values. The amount of data is bounded, and the 400 clients keep reconnecting. In every third
window, node 2 or 3 is restarted, with SIGKILL and SIGTERM in turn. Node 1 is never
restarted, so that slow leaks show. The command needs Linux.

Each row covers one window. Latency is measured from each command's scheduled start. A client
that is two seconds behind skips commands, which lowers the reported rate. CPU is the time
of all nodes per command. RSS and disk are the peaks of nodes 1, 2 and 3.

The first quarter of the run is a warm-up. The last quarter is compared with the second: the
peaks of memory and disk use, and the median of the windows for times. Disk use may grow by
one journal generation beyond its tolerance. A quarter should hold twelve windows and several
journal compactions, so the nodes get lower thresholds than usual, and a run should last at
least twelve minutes. Other programs on the machine affect latency and CPU time per command.

The command fails if a figure grows by more than its tolerance, an acknowledged increment is
lost, a node exits, or a client gets an error that a restart does not explain.`,
		Example: `  understudy bench soak
  understudy bench soak --duration 12m --window 15s --json
  understudy bench soak --duration 12h --journal-generation 256 --snapshot-every 32`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateSoak(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.DurationVar(&f.Duration, "duration", time.Hour, "length of the run")
	flags.DurationVar(&f.Window, "window", time.Minute, "time that each row of the report covers")
	flags.IntVar(&f.Rate, "rate", 2000, "number of commands per second")
	flags.IntVar(&f.SpacePercent, "space-tolerance", 20, "percentage by which memory and disk use may grow")
	flags.IntVar(&f.LatencyPercent, "latency-tolerance", 100, "percentage by which latency may grow")
	flags.IntVar(&f.CPUPercent, "cpu-tolerance", 100, "percentage by which CPU time per command may grow")
	flags.IntVar(&f.Generation, "journal-generation", 32, "value of --journal-generation for the nodes, in MiB")
	flags.IntVar(&f.Snapshots, "snapshot-every", 2, "value of --snapshot-every for the nodes, in MiB")
	common.addProgram(cmd)
	common.add(cmd)
	return cmd
}

func validateSoak(f *bench.Soak) error {
	switch {
	case f.Window < time.Second:
		return fmt.Errorf("--window %v: choose 1s or more", f.Window)
	case f.Duration/f.Window < 4:
		return fmt.Errorf("--duration %v holds fewer than four windows of %v: choose a longer run or a shorter --window", f.Duration, f.Window)
	}
	return cmp.Or(
		checkNumbers("rate", 100, 1_000_000, f.Rate),
		checkNumbers("space-tolerance", 0, 1_000_000, f.SpacePercent),
		checkNumbers("latency-tolerance", 0, 1_000_000, f.LatencyPercent),
		checkNumbers("cpu-tolerance", 0, 1_000_000, f.CPUPercent),
		checkNumbers("partitions", 1, ring.Slots, f.Partitions),
		cli.CheckMiB("snapshot-every", f.Snapshots, 1),
		cli.CheckMiB("journal-generation", f.Generation, 1),
	)
}
