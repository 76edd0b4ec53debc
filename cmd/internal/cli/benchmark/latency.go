package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newLatency() *cobra.Command {
	var f bench.Latency
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "latency",
		Short: "Measure latency during a fill, a scan, expiry, a backup and a restart",
		Long: `Start three nodes, and send reads and writes to the leader on a fixed schedule.
Each latency counts from the time at which its command was due. With
--redis-server, a Redis with two replicas then gets the same load. All its
processes sync each write, but its master does not wait for the replicas.

Phases:
  filling    four more connections create the keys, with 100 bytes each
  idle       no other client is active
  scan       a client runs a full SCAN with MATCH and COUNT 1000
  expiry     a tenth of the keys expire at once, until all are removed
  backup     'understudy backup' or BGSAVE runs
  compare    'understudy compare' runs, if --compare is set
  restart    all processes restart, until they accept a write; there is no load
  restarted  no other client is active

Ten million keys need 10 GiB of memory and 20 GiB of disk space.`,
		Example: `  understudy bench latency --redis-server redis-server --chart latency.svg
  understudy bench latency --keys 10000000 --type hash --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateLatency(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Keys, "keys", 1_000_000, "number of keys")
	flags.StringVar(&f.Type, "type", "string", "type of the keys: string, hash or zset")
	flags.IntVar(&f.Rate, "rate", 2000, "commands per second, half of which write")
	flags.DurationVar(&f.Pause, "pause", 10*time.Second, "length of the phases idle and restarted")
	flags.StringVar(&f.RedisServer, "redis-server", "", "Redis `binary` to start and compare with")
	flags.StringVar(&f.Chart, "chart", "", "SVG `file` to write a chart of the latency over time to")
	flags.BoolVar(&f.Compare, "compare", false, "also measure a comparison of the replicas")
	flags.IntVar(&f.Partitions, "partitions", 1, "number of partitions in the benchmark's cluster")
	cli.NotFromEnvironment(flags, "redis-server")
	common.addProgram(cmd)
	common.addCommon(cmd)
	return cmd
}

func validateLatency(f *bench.Latency) error {
	if f.Pause <= 0 {
		return errors.New("--pause must be greater than 0")
	}
	if f.Compare && (f.RedisServer != "" || f.Chart != "") {
		return errors.New("--compare cannot be combined with --redis-server or --chart")
	}
	if _, err := os.Stat(filepath.Dir(f.Chart)); err != nil {
		return fmt.Errorf("--chart: %w", err)
	}
	return cmp.Or(
		checkProgram("redis-server", f.RedisServer),
		checkNames("type", bench.DataTypes(), []string{f.Type}),
		checkNumbers("keys", 10, 1_000_000_000, f.Keys),
		checkNumbers("rate", 100, 100_000, f.Rate),
		checkNumbers("partitions", 1, 512, f.Partitions),
	)
}

// checkProgram fails if a flag names a binary that cannot be run.
func checkProgram(flag, program string) error {
	if _, err := exec.LookPath(program); program != "" && err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}
