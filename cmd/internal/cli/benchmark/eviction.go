package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newEviction() *cobra.Command {
	f := bench.Eviction{Limit: 16 * cli.MiB}
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "eviction",
		Short: "Measure the hit rate and the write rate of a cache that evicts keys",
		Long: `Start three processes with a data limit and an eviction policy, and use them as a cache for
keys that need four times that limit. Fifty connections choose keys from a Zipf distribution.

For the hit rate, clients read a key and write it if it is absent, first at the leader and
then at a follower. The report compares that with an exact LRU cache, and with Redis if
--redis-server is given. Both hold as many keys as the cluster did. Then the rate of SET is
measured, in turns with a second cluster that has no limit.

The command fails if a client gets an error, such as OOM, or if the hit rate is more than
three points below Redis's.`,
		Example: `  understudy bench eviction --redis-server redis-server
  understudy bench eviction --policy allkeys-lfu --max-memory 64MiB --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateEviction(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.Var(&f.Limit, "max-memory", "data limit of each node")
	flags.IntVar(&f.Value, "value-bytes", 256, "value size in bytes")
	flags.Float64Var(&f.Skew, "skew", 0.99, "exponent of the Zipf distribution; 0 makes all keys equally likely")
	flags.StringVar(&f.Policy, "policy", "allkeys-lru", "eviction policy; its name must begin with allkeys-")
	flags.DurationVar(&f.Duration, "duration", 6*time.Second, "measurement time for each rate of SET")
	flags.IntVar(&f.Rounds, "rounds", 4, "number of turns that --duration is divided into")
	flags.StringVar(&f.RedisServer, "redis-server", "", "Redis `binary` to start and compare with")
	flags.IntVar(&f.Partitions, "partitions", 1, "number of partitions in the benchmark's cluster")
	cli.NotFromEnvironment(flags, "max-memory", "redis-server")
	common.addProgram(cmd)
	common.addCommon(cmd)
	return cmd
}

func validateEviction(f *bench.Eviction) error {
	switch {
	case f.Limit < cli.MiB || f.Limit > 4096*cli.MiB || f.Limit%cli.MiB != 0:
		return fmt.Errorf("--max-memory %v: choose a whole number of MiB from 1MiB to 4GiB", f.Limit)
	case !(f.Skew >= 0 && f.Skew <= 2):
		return fmt.Errorf("--skew %v: choose 0 to 2", f.Skew)
	case !strings.HasPrefix(f.Policy, "allkeys-"):
		return fmt.Errorf("--policy %q: the keys have no TTL, so choose a policy such as allkeys-lru", f.Policy)
	case f.Duration <= 0:
		return errors.New("--duration must be greater than 0")
	}
	return cmp.Or(
		checkProgram("redis-server", f.RedisServer),
		checkNumbers("value-bytes", 1, 64<<10, f.Value),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("partitions", 1, 512, f.Partitions),
	)
}
