package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/ring"
)

func newMigration() *cobra.Command {
	var f bench.Migration
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "migration",
		Short: "Measure import and backup against redis-cli --pipe and BGSAVE",
		Long: `Write keys with random values to a Redis, and then measure these in each round:

  BGSAVE            Redis saves the keys to an RDB file.
  redis-cli --pipe  The keys are sent as SET commands to a new cluster of three processes.
  import            The RDB file is checked and loaded into another new cluster.
  backup            That cluster is backed up, first while it is idle, and then repeatedly
                    under a steady load, and under 64 connections that write as fast as
                    they can. Each load's p99 is compared with the time before.

The report also shows the peak memory of the import and backup commands.`,
		Example: `  understudy bench migration
  understudy bench migration --keys 10000000 --rounds 1 --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateMigration(&f, common.tls) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Keys, "keys", 1_000_000, "number of keys")
	flags.IntVar(&f.Value, "value-bytes", 256, "value size in bytes")
	flags.IntVar(&f.Rounds, "rounds", 3, "number of times that everything is measured")
	flags.IntVar(&f.Rate, "rate", 1000, "commands per second in the steady load, half of them writes")
	flags.DurationVar(&f.Duration, "duration", 5*time.Second, "time that the steady load runs without backups, and again with them")
	flags.StringVar(&f.RedisServer, "redis-server", "redis-server", "name or path of the Redis server to compare with")
	flags.StringVar(&f.RedisCLI, "redis-cli", "redis-cli", "name or path of redis-cli")
	cli.NotFromEnvironment(flags, "redis-server", "redis-cli")
	common.add(cmd)
	return cmd
}

func validateMigration(f *bench.Migration, tls cli.TLSFlags) error {
	if len(tls.Arguments()) > 0 {
		return errors.New("this benchmark does not support TLS")
	}
	if f.Duration < 100*time.Millisecond {
		return errors.New("--duration must be at least 100ms")
	}
	for _, program := range []string{f.RedisServer, f.RedisCLI} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("this benchmark needs Redis; see --redis-server and --redis-cli: %w", err)
		}
	}
	return cmp.Or(
		checkNumbers("keys", 1, 1_000_000_000, f.Keys),
		checkNumbers("value-bytes", 1, 1<<20, f.Value),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("rate", 100, 1_000_000, f.Rate),
		checkNumbers("partitions", 1, ring.Slots, f.Partitions),
	)
}
