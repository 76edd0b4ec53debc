package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/ring"
)

// benchFlags say what to measure.
type benchFlags struct {
	addresses       []string
	password        passwordPath
	against         string
	againstPassword passwordPath
	redisServer     string
	partitionCounts []int
	factors         []int
	nodes           int
	clusterFlags

	routings    []string
	connections []int
	mixes       []string
	pipeline    int
	keys        int
	valueBytes  int
	duration    time.Duration
	rounds      int

	given func(flag string) bool
}

func newBench() *cobra.Command {
	var f benchFlags
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency, alone or in turns with another server",
		Long: `Bench drives servers that speak the Redis protocol in a closed loop: each connection
sends, waits for the answer and sends again. It starts a cluster of its own, on real disks
below --data-dir, or drives what answers at --addr.

It overwrites key:0, key:1, ... at --addr and --against, and leaves them there.

A figure of one machine says little, so it can compare: with the server at --against, with
a Redis that it starts, or among several --partitions, --replication-factor or --routing.
The sides take turns (A B, B A, ...), and each finishes its background work before the
next begins. It prints ratios with their spread, and what is fair about them and what not.

A comparison has seven loads, which take about two minutes: gets and puts at 64 and 256
connections, pipelined puts, and puts of 64 KiB and 1 MiB. Any of --mix, --connections,
--pipeline and --value-bytes replaces them.`,
		Example: `  understudy bench
  understudy bench --against 127.0.0.1:6379
  understudy bench --redis-server redis-server --replication-factor 1,3,5
  understudy bench --partitions 1,64 --mix put --connections 64
  understudy bench --addr 127.0.0.1:7000 --mix get --pipeline 16 --json`,
		Args: exactly(0),
		RunE: runsMeasurement(&f),
	}
	flags := cmd.Flags()
	flags.Var(&list{items: &f.addresses}, "addr", "Redis addresses to drive, instead of a cluster of its own")
	flags.Var(&f.password, "password-file", "file with the password of what answers at --addr; its own cluster has none")
	flags.StringVar(&f.against, "against", "", "`host:port` of a server, or of a node of a cluster, to compare with")
	flags.Var(&f.againstPassword, "against-password-file", "file with the password of what answers at --against")
	flags.StringVar(&f.redisServer, "redis-server", "", "start this `program` with appendfsync always, and compare with it")
	flags.IntSliceVar(&f.partitionCounts, "partitions", []int{16}, "partitions, one cluster of its own each")
	flags.IntSliceVar(&f.factors, "replication-factor", []int{3}, "replicas of a partition, one cluster of its own each")
	flags.IntVar(&f.nodes, "nodes", 0, "nodes of each of its own clusters (default: as many as replicas)")
	flags.StringSliceVar(&f.routings, "routing", nil, "which node clients ask: any, or the leader of the key (default: any; in a comparison any,leader)")
	flags.IntSliceVar(&f.connections, "connections", []int{1, 16, 64, 256}, "how many connections, one load each")
	flags.StringSliceVar(&f.mixes, "mix", []string{"put", "get", "95/5"}, "what to do: put, get, or the share of gets as in 95/5")
	flags.IntVar(&f.pipeline, "pipeline", 1, "commands sent before waiting for their answers")
	flags.IntVar(&f.keys, "keys", 100_000, "how many keys; unless given, no more than hold 64 MiB")
	flags.IntVar(&f.valueBytes, "value-bytes", 256, "bytes of a value")
	flags.DurationVar(&f.duration, "duration", 5*time.Second, "time for each row of the table")
	flags.IntVar(&f.rounds, "rounds", 4, "into how many turns a comparison divides that time")
	notFromEnvironment(flags, "against", "redis-server", "nodes")
	f.addProgram(cmd)
	f.addCommon(cmd)
	f.given = flags.Changed
	cmd.AddCommand(newCatchUp(), newRestart(), newRolling(), newFailover(), newReclaim(), newMemory(), newLarge())
	return cmd
}

func (f *benchFlags) validate() error {
	switch {
	case f.pipeline < 1 || f.keys < 1 || f.valueBytes < 1 || f.valueBytes > mib || f.duration <= 0:
		return errors.New("--pipeline, --keys, --value-bytes (at most 1048576) and --duration must be above 0")
	case len(f.mixes) == 0:
		return errors.New("--mix is empty: choose put, get, or two shares of 100 such as 95/5")
	case f.against != "" && f.redisServer != "":
		return errors.New("--against and --redis-server both name what to compare with: choose one")
	case f.redisServer != "" && len(f.tls.arguments()) > 0:
		return errors.New("--redis-server starts a server without TLS: start one with it, and name it by --against")
	case len(f.addresses) > 0 && f.clusters() > 1:
		return errors.New("several --partitions or --replication-factor need clusters of its own: leave out --addr")
	}
	for _, mix := range f.mixes {
		if _, err := readShare(mix); err != nil {
			return err
		}
	}
	for _, r := range f.routings {
		if r != anyNode && r != leaderKnown {
			return fmt.Errorf("--routing %q: choose any, leader, or any,leader", r)
		}
	}
	if f.given("against") {
		if err := checkAddresses("against", "6379", f.against); err != nil {
			return err
		}
	}
	replicas := slices.Max(f.factors)
	return cmp.Or(
		checkNumbers("connections", 1, 10_000, f.connections...),
		checkNumbers("rounds", 1, 1000, f.rounds),
		checkNumbers("partitions", 1, ring.Slots, f.partitionCounts...),
		checkNumbers("replication-factor", 1, 9, f.factors...),
		checkNumbers("nodes", replicas, 9, cmp.Or(f.nodes, replicas)),
		checkAddresses("addr", exampleRedisPort, f.addresses...),
	)
}

func checkNumbers(flag string, least, most int, numbers ...int) error {
	for _, n := range numbers {
		if n < least || n > most {
			return fmt.Errorf("--%s %d: choose %d to %d", flag, n, least, most)
		}
	}
	return nil
}

func (f *benchFlags) clusters() int { return len(f.partitionCounts) * len(f.factors) }

func (f *benchFlags) compares() bool {
	return f.against != "" || f.redisServer != "" || f.clusters() > 1 || len(f.routings) > 1
}

// standardLoads are those of a comparison. Large values come last, since they stay in the servers.
var standardLoads = []workload{
	{Mix: "get", Connections: 64, Pipeline: 1, ValueBytes: 256},
	{Mix: "get", Connections: 256, Pipeline: 1, ValueBytes: 256},
	{Mix: "put", Connections: 64, Pipeline: 1, ValueBytes: 256},
	{Mix: "put", Connections: 256, Pipeline: 1, ValueBytes: 256},
	{Mix: "put", Connections: 50, Pipeline: 16, ValueBytes: 256},
	{Mix: "put", Connections: 16, Pipeline: 1, ValueBytes: 64 << 10},
	{Mix: "put", Connections: 4, Pipeline: 1, ValueBytes: mib},
}

// maxDataBytes bounds all values of a workload together, unless flags ask for more.
const maxDataBytes = 64 * mib

func (f *benchFlags) workloads() (all []workload) {
	standard := f.compares() && !slices.ContainsFunc([]string{"mix", "connections", "pipeline", "value-bytes"}, f.given)
	if standard {
		all = slices.Clone(standardLoads)
	} else {
		for _, mix := range f.mixes {
			for _, n := range f.connections {
				all = append(all, workload{Mix: mix, Connections: n, Pipeline: f.pipeline, ValueBytes: f.valueBytes})
			}
		}
	}
	for i, w := range all {
		all[i].Keys = f.keys
		if !f.given("keys") || w.ValueBytes > f.valueBytes { // --keys is not meant for the large standard loads
			all[i].Keys = min(f.keys, maxDataBytes/w.ValueBytes)
		}
	}
	return all
}

func (f *benchFlags) measure(ctx context.Context, out, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx) // closes all connections
	defer cancel()
	b := &benchRun{duration: f.duration, rounds: 1, progress: progress}
	routings := []string{anyNode}
	if f.compares() {
		b.rounds, routings = f.rounds, []string{anyNode, leaderKnown}
		b.busyCores = busyCores(ctx)
	}
	if len(f.routings) > 0 {
		routings = f.routings
	}
	defer b.stop()
	for _, open := range f.targets() {
		t, err := open(ctx)
		if err != nil {
			return err
		}
		if err := b.add(ctx, t, routings); err != nil {
			return err
		}
	}
	return b.run(ctx, f.workloads(), &benchTable{out: out, json: f.json, compares: f.compares()})
}

// An opener starts a target, or only names one that runs.
type opener func(context.Context) (*target, error)

// targets returns what is measured. Ratios are to the first.
func (f *benchFlags) targets() (all []opener) {
	if f.against != "" {
		all = append(all, f.running(f.againstPassword, f.against))
	}
	if f.redisServer != "" {
		all = append(all, func(ctx context.Context) (*target, error) { return startRedis(ctx, f.redisServer, f.data) })
	}
	if len(f.addresses) > 0 {
		return append(all, f.running(f.password, f.addresses...))
	}
	for _, factor := range f.factors {
		for _, partitions := range f.partitionCounts {
			all = append(all, func(ctx context.Context) (*target, error) { return f.startCluster(ctx, factor, partitions) })
		}
	}
	return all
}

func (f *benchFlags) running(file passwordPath, addresses ...string) opener {
	return func(context.Context) (*target, error) {
		password, err := file.read()
		return &target{facts: facts{Name: addresses[0]}, addresses: addresses, tls: f.secured, password: password}, usage(err)
	}
}

func (f *benchFlags) startCluster(ctx context.Context, factor, partitions int) (_ *target, err error) {
	own := f.clusterFlags
	own.partitions = partitions
	if f.compares() { // no side begins with data of an earlier run
		if own.data, err = tempDirIn(f.data); err != nil {
			return nil, err
		}
	}
	cluster, err := own.start(ctx, cmp.Or(f.nodes, factor), "--replication-factor", strconv.Itoa(factor))
	cluster.own = cluster.own || f.compares()
	if err == nil {
		err = cluster.awaitLeaders(ctx)
	}
	if err != nil {
		cluster.stop()
		return nil, err
	}
	return &target{
		facts:     facts{Name: fmt.Sprintf("understudy r%d p%d", factor, partitions), Copies: factor, Partitions: partitions},
		addresses: cluster.redis, tls: f.secured, cluster: cluster, stop: cluster.stop,
	}, nil
}

// tempDirIn makes a new directory in parent, or among the temporary files if that is empty.
func tempDirIn(parent string) (string, error) {
	if err := os.MkdirAll(cmp.Or(parent, os.TempDir()), 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, "understudy-bench-")
}
