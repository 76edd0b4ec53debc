package benchmark

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func newReplicas() *cobra.Command {
	var f bench.Replicas
	common := clusterFlags{Options: &f.Options}
	validate := func() error {
		if f.RoundTrip < time.Millisecond || f.RoundTrip > 100*time.Millisecond {
			return fmt.Errorf("--round-trip %v: choose 1ms to 100ms", f.RoundTrip)
		}
		if f.Duration <= 0 {
			return errors.New("--duration must be greater than 0")
		}
		return checkNumbers("partitions", 1, 512, f.Partitions)
	}
	cmd := &cobra.Command{
		Use:   "replicas",
		Short: "Measure how many session reads find the nearest replica",
		Long: `Start three processes behind proxies that delay their traffic, and a Go client beside one
of them. One caller reads random keys: linearizably, and in a session under several loads.
Each row starts with a new client. A read counts as near if it takes less than --round-trip.`,
		Example: `  understudy bench replicas
  understudy bench replicas --round-trip 5ms --partitions 1 --json`,
		Args: cli.Exactly(0),
		RunE: common.run(validate, f.Measure),
	}
	cmd.Flags().DurationVar(&f.RoundTrip, "round-trip", 30*time.Millisecond, "round-trip time between two nodes")
	cmd.Flags().DurationVar(&f.Duration, "duration", 5*time.Second, "measurement time for each row")
	common.add(cmd)
	return cmd
}
