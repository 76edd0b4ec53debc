// Package benchmark implements the flags and help of bench and its subcommands. Package bench does the measuring.
package benchmark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newBench()}
}

// benchFlags are the flags of bench without a subcommand.
type benchFlags struct {
	bench.Throughput
	common                    clusterFlags
	password, againstPassword cli.PasswordPath
	given                     func(flag string) bool
}

func newBench() *cobra.Command {
	cmd, _ := NewThroughput()
	mirrors, _ := NewMirrors()
	cmd.AddCommand(newCatchUp(), newRestart(), newRolling(), newFailover(), newReclaim(), newWriteCost(), newMemory(), newLarge(), newKeyspace(),
		newMigration(), newArchive(), newBenchPartitions(), newGrowth(), newBudget(), newEviction(), newSoak(), newLatency(), newSweep(),
		mirrors, newMirrorsHelper(), newReplicas(), newWorkloadsTopic())
	return cmd
}

// NewThroughput returns bench without its subcommands, and the options that its flags set. It can also drive the given libraries.
func NewThroughput(libraries ...*bench.Library) (*cobra.Command, *bench.Throughput) {
	var f benchFlags
	f.Libraries = append([]*bench.Library{bench.GoClient, bench.GoUser}, libraries...)
	f.common.Options = &f.Options
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency, or compare with another server",
		Long: `Measure throughput and latency through the Redis protocol or the Go client. The load is a
closed loop: each connection waits for its replies before it sends more commands. By
default, the command starts its own cluster, with real disks under --data-dir. Use --addr
to measure running servers instead.

The benchmark overwrites key:0, key:1, ... on the servers at --addr and --against, and
leaves those keys there. 'understudy help bench workloads' describes each load's keys.`,
		Example: `  understudy bench
  understudy bench --against 127.0.0.1:6379
  understudy bench --redis-server redis-server --replication-factor 1,3,5
  understudy bench --client redis,go --reads linearizable,sequential --instances one,many
  understudy bench --partitions 1,64 --mix put --connections 64
  understudy bench --addr 127.0.0.1:7000 --mix get --pipeline 16 --json`,
		Args: cli.Exactly(0),
		RunE: f.common.run(f.validate, f.measure),
	}
	flags := cmd.Flags()
	flags.Var(cli.List(&f.Addresses), "addr", "comma-separated Redis addresses to measure, instead of starting a cluster")
	flags.Var(&f.password, "password-file", "file containing the password of the servers at --addr")
	flags.StringVar(&f.AgainstProgram, "against-program", "", "another understudy `binary` whose cluster is the baseline of all ratios")
	flags.BoolVar(&f.Redeliver, "redeliver", false, "turn redelivery on in the benchmark's clusters, but not in the cluster of --against-program")
	cli.NotFromEnvironment(flags, "against-program", "redeliver")
	flags.StringVar(&f.Against, "against", "", "`host:port` of a server or cluster node to compare with")
	flags.Var(&f.againstPassword, "against-password-file", "file containing the password of the server at --against")
	flags.StringVar(&f.RedisServer, "redis-server", "", "Redis `binary` to start with appendfsync always and compare with")
	flags.StringVar(&f.RedisBenchmark, "redis-benchmark", "", "redis-benchmark `binary` that generates the load instead, at one node of each server")
	flags.StringSliceVar(&f.Drivers, "driver", nil, "`programs` that run a job queue instead, at one node of each server; one workload is run for each")
	flags.IntSliceVar(&f.PartitionCounts, "partitions", []int{16}, "partition counts; one cluster is started for each")
	flags.IntSliceVar(&f.Factors, "replication-factor", []int{3}, "replication factors; one cluster is started for each")
	flags.IntVar(&f.Nodes, "nodes", 0, "number of nodes in each cluster (default: the replication factor)")
	flags.StringSliceVar(&f.Routings, "routing", nil, "node that clients send commands to: any, the key's leader, a follower, or the replica port of "+
		"any node (default: any; in a comparison any,leader,replica)")
	flags.IntSliceVar(&f.Connections, "connections", []int{1, 16, 64, 256}, "numbers of connections or Go callers; one workload is run for each")
	flags.StringSliceVar(&f.Mixes, "mix", []string{"put", "get", "95/5"}, "operation mixes: put, get, hset, lpush, xadd, publish, script, function, mset, "+
		"lmove, job, worker, fill, or percentages of gets and puts such as 95/5")
	flags.IntVar(&f.Pipeline, "pipeline", 1, "number of commands that a connection sends before it waits for replies")
	flags.IntVar(&f.Keys, "keys", 100_000, "number of keys; the default is reduced if the data would exceed 64 MiB")
	flags.IntVar(&f.IdleKeys, "idle-keys", 0, "number of keys of 100 bytes that each server holds in database 1, and that no load touches")
	flags.IntVar(&f.ValueBytes, "value-bytes", 256, "value size in bytes")
	flags.DurationVar(&f.Duration, "duration", 5*time.Second, "measurement time for each row of the report")
	flags.IntVar(&f.Rounds, "rounds", 4, "number of turns that a comparison divides --duration into")
	flags.StringVar(&f.Chart, "chart", "", "SVG `file` to write a chart of a comparison to")
	cli.NotFromEnvironment(flags, "chart", "against", "redis-server", "redis-benchmark", "driver", "nodes", "idle-keys")
	f.addClientFlags(flags)
	f.common.addProgram(cmd)
	f.common.addCommon(cmd)
	f.given = flags.Changed
	return cmd, &f.Throughput
}

func (f *benchFlags) validate() error {
	switch {
	case f.Duration <= 0:
		return errors.New("--duration must be greater than 0")
	case len(f.Mixes) == 0:
		return errors.New("--mix is empty: choose put, get, or two percentages such as 95/5")
	case f.Against != "" && f.RedisServer != "":
		return errors.New("--against and --redis-server cannot be used together: choose one")
	case f.RedisServer != "" && len(f.common.tls.Arguments()) > 0:
		return errors.New("--redis-server does not support TLS: start a Redis server with TLS yourself, and use --against")
	case len(f.Addresses) > 0 && f.Clusters() > 1:
		return errors.New("several values of --partitions or --replication-factor cannot be used with --addr: omit --addr")
	case len(f.Addresses) > 0 && slices.Contains(f.Routings, bench.ReplicaPort):
		return errors.New("--routing replica cannot be used with --addr: give the addresses of the replica ports in --addr instead")
	case len(f.Addresses) > 0 && f.Redeliver:
		return errors.New("--redeliver cannot be used with --addr: run 'understudy settings --redeliver on' instead")
	case f.Chart != "" && !f.Compares():
		return errors.New("--chart needs a comparison: add --redis-server or --against")
	}
	for _, mix := range f.Mixes {
		isEveryday := slices.Contains(bench.EverydayMixes(), mix)
		if isEveryday && f.RedisBenchmark == "" {
			return fmt.Errorf("--mix %s needs --redis-benchmark", mix)
		}
		if _, err := bench.ReadShare(mix); err != nil && !isEveryday {
			return err
		}
	}
	for _, r := range f.Routings {
		if r != bench.AnyNode && r != bench.LeaderKnown && r != bench.Follower && r != bench.ReplicaPort {
			return fmt.Errorf("--routing %q: choose any, leader, follower or replica, or several of them", r)
		}
	}
	if f.given("against") {
		if err := setup.CheckAddresses("against", "6379", f.Against); err != nil {
			return err
		}
	}
	replicas := slices.Max(f.Factors)
	return cmp.Or(
		f.validateClients(),
		f.validateLoad(),
		checkNumbers("pipeline", 1, unlimited, f.Pipeline),
		checkNumbers("keys", 1, unlimited, f.Keys),
		checkNumbers("idle-keys", 0, unlimited, f.IdleKeys),
		checkNumbers("value-bytes", 1, cli.MiB, f.ValueBytes),
		checkNumbers("connections", 1, 10_000, f.Connections...),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("partitions", 1, ring.Slots, f.PartitionCounts...),
		checkNumbers("replication-factor", 1, 9, f.Factors...),
		checkNumbers("nodes", replicas, 9, cmp.Or(f.Nodes, replicas)),
		setup.CheckAddresses("addr", setup.RedisPort, f.Addresses...),
	)
}

// validateLoad rejects the loads that cannot run on the chosen servers or with the chosen generator.
func (f *benchFlags) validateLoad() error {
	running := len(f.Addresses) > 0 || f.Against != ""
	unknown := func(mix string) bool {
		return bench.RedisBenchmarkTests[mix] == "" && !slices.Contains(bench.EverydayMixes(), mix)
	}
	byKey := slices.Contains(f.Routings, bench.LeaderKnown) || slices.Contains(f.Routings, bench.Follower)
	switch {
	case running && slices.Contains(f.Mixes, bench.FillMix):
		return errors.New("--mix fill deletes all keys, so it cannot be used with --addr or --against")
	case f.IdleKeys > 0 && (running || f.StartRival != nil):
		return errors.New("--idle-keys needs Redis or Understudy servers that the benchmark starts: omit --addr and --against")
	case running && slices.Contains(f.Routings, bench.Follower):
		return errors.New("--routing follower cannot be used with --addr or --against: give a follower's address instead")
	case len(f.Drivers) > 0:
		return f.validateDrivers(running, byKey)
	case f.RedisBenchmark == "":
	case running || len(f.common.tls.Arguments()) > 0:
		return errors.New("--redis-benchmark cannot be used with --addr, --against or TLS: run redis-benchmark yourself")
	case f.given("mix") && slices.ContainsFunc(f.Mixes, unknown):
		return fmt.Errorf("--redis-benchmark supports only the mixes get, put, fill, %s", strings.Join(bench.EverydayMixes(), ", "))
	case byKey && slices.Max(f.PartitionCounts) > 1:
		return errors.New("--redis-benchmark drives one node, so --routing leader and follower need --partitions 1")
	}
	return nil
}

func (f *benchFlags) validateDrivers(running, byKey bool) error {
	switch {
	case running || len(f.common.tls.Arguments()) > 0:
		return errors.New("--driver empties the servers and has no TLS, so it cannot be used with --addr, --against or TLS")
	case byKey && slices.Max(f.PartitionCounts) > 1:
		return errors.New("--driver uses one node, so --routing leader and follower need --partitions 1")
	}
	for _, flag := range []string{"redis-benchmark", "mix", "pipeline", "value-bytes", "duration"} {
		if f.given(flag) {
			return fmt.Errorf("--%s cannot be used with --driver: set the load with --connections, --keys and --rounds", flag)
		}
	}
	for _, driver := range f.Drivers {
		if _, err := exec.LookPath(driver); err != nil {
			return fmt.Errorf("--driver: %w", err)
		}
	}
	return nil
}

func (f *benchFlags) measure(ctx context.Context, out, progress io.Writer) (err error) {
	if f.Against != "" {
		f.AgainstPassword, err = f.againstPassword.Read()
	}
	if len(f.Addresses) > 0 && err == nil {
		f.Password, err = f.password.Read()
	}
	if err != nil {
		return cli.Usage(err)
	}
	f.LoadGiven = slices.ContainsFunc([]string{"mix", "connections", "pipeline", "value-bytes"}, f.given)
	f.KeysGiven = f.given("keys")
	return f.Measure(ctx, out, progress)
}

// unlimited is the upper bound of a flag that has none.
const unlimited = math.MaxInt

// checkNumbers returns an error for the first of a flag's values that is out of range.
func checkNumbers(flag string, least, most int, numbers ...int) error {
	for _, n := range numbers {
		switch {
		case n < least && most == unlimited:
			return fmt.Errorf("--%s %d: choose %d or more", flag, n, least)
		case n < least || n > most:
			return fmt.Errorf("--%s %d: choose %d to %d", flag, n, least, most)
		}
	}
	return nil
}

// clusterFlags are the flags that all benchmarks have.
type clusterFlags struct {
	*bench.Options
	tls cli.TLSFlags
}

func (f *clusterFlags) add(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.Partitions, "partitions", 16, "number of partitions in the benchmark's cluster")
	f.addCommon(cmd)
}

func (f *clusterFlags) addProgram(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Program, "program", "", "path of another understudy binary for the nodes to run")
	cli.NotFromEnvironment(cmd.Flags(), "program")
}

func (f *clusterFlags) addCommon(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Data, "data-dir", "", "directory for the data of the benchmark's cluster (default: a temporary directory)")
	cli.SetVariables(flags, "data-dir", "UNDERSTUDY_DATA") // UNDERSTUDY_DATA_DIR may name the directory of a real node
	flags.BoolVar(&f.JSON, "json", false, "print the results as JSON")
	f.tls.Add(flags, "of the client and the benchmark's nodes")
}

// secure loads the TLS files. Servers that do not ask for a client certificate need only --tls-ca.
func (f *clusterFlags) secure() (err error) {
	f.TLSFlags = f.tls.Arguments()
	f.TLS, err = f.tls.LoadRedis()
	return err
}

// awaitReady waits up to a minute until the node at a peer address is ready.
func (f *clusterFlags) awaitReady(ctx context.Context, address, secretFile string) error {
	node := cli.ClientFlags{Addresses: []string{address}, Timeout: 3 * time.Second, TLS: f.tls}
	node.Secret.File = cli.SecurityPath(secretFile)
	_, err := admin.AwaitReady(ctx, node, time.Now().Add(time.Minute))
	return err
}

// run returns the action of a benchmark command.
func (f *clusterFlags) run(validate func() error, measure func(ctx context.Context, out, progress io.Writer) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(validate(), f.secure()); err != nil {
			return cli.Usage(err)
		}
		f.AwaitReady = f.awaitReady
		// The benchmark must stop its nodes however it ends. Nodes ignore SIGHUP and SIGPIPE, so they would outlive it.
		ctx, stop := cli.UntilHangup(cmd.Context())
		defer stop()
		defer cli.IgnoreBrokenPipes()()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if err := measure(ctx, cancelingWriter{cmd.OutOrStdout(), cancel}, cmd.ErrOrStderr()); err != nil {
			return cmp.Or(context.Cause(ctx), err) // after a signal, report the signal and not the closed connections
		}
		return nil
	}
}

// A cancelingWriter cancels a context when a write fails. SIGPIPE is no proof that the output is closed, because a
// write to a closed socket raises it too.
type cancelingWriter struct {
	io.Writer
	cancel context.CancelCauseFunc
}

func (w cancelingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.cancel(err)
	}
	return n, err
}
