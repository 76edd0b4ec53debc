package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
)

// Throughput measures the throughput and latency of one or more servers. Its fields are the flags of "bench".
type Throughput struct {
	Addresses       []string
	Password        []byte
	Against         string
	AgainstPassword []byte
	AgainstProgram  string
	RedisServer     string
	RedisBenchmark  string
	Drivers         []string
	PartitionCounts []int
	Factors         []int
	Nodes           int
	Redeliver       bool
	Options

	// Libraries are the clients that Clients may name, apart from [RedisProtocol].
	Libraries []*Library
	// StartRival, unless nil, starts the baseline of all ratios, and completes its description.
	StartRival func(context.Context, *Rival) error

	Clients     []string
	Reads       []string
	Instances   []string
	Routings    []string
	Connections []int
	Mixes       []string
	Pipeline    int
	Keys        int
	IdleKeys    int
	ValueBytes  int
	Duration    time.Duration
	Rounds      int
	Chart       string // the SVG file for a chart of the ratios; none if empty

	LoadGiven bool // the load replaces the standard loads of a comparison
	KeysGiven bool // Keys may exceed maxDataBytes

	serve []string // more flags for the nodes
}

// Clusters returns the number of clusters to start: one for each combination of partition count and replication factor.
func (f *Throughput) Clusters() int { return len(f.PartitionCounts) * len(f.Factors) }

// Compares reports whether several sides are measured, so that the report has ratios.
func (f *Throughput) Compares() bool {
	severalServers := f.Against != "" || f.AgainstProgram != "" || f.RedisServer != "" || f.StartRival != nil || f.Clusters() > 1
	return severalServers || max(len(f.Routings), len(f.Clients), len(f.Reads), len(f.Instances)) > 1
}

// UsesLibraries reports whether a client library sends some of the load.
func (f *Throughput) UsesLibraries() bool {
	return f.StartRival != nil || slices.ContainsFunc(f.Clients, func(name string) bool { return name != RedisProtocol })
}

// standardLoads are the default workloads of a comparison. Large values come last, because they stay in the servers.
var standardLoads = []workload{
	{Mix: "get", Connections: 64, Pipeline: 1, ValueBytes: 256},
	{Mix: "get", Connections: 256, Pipeline: 1, ValueBytes: 256},
	{Mix: "get", Connections: 50, Pipeline: 16, ValueBytes: 256},
	{Mix: "put", Connections: 64, Pipeline: 1, ValueBytes: 256},
	{Mix: "put", Connections: 256, Pipeline: 1, ValueBytes: 256},
	{Mix: "put", Connections: 50, Pipeline: 16, ValueBytes: 256},
	{Mix: hashMix, Connections: 50, Pipeline: 16, ValueBytes: 16},
	{Mix: listMix, Connections: 50, Pipeline: 16, ValueBytes: 16},
	{Mix: "put", Connections: 16, Pipeline: 1, ValueBytes: 64 << 10},
	{Mix: "put", Connections: 4, Pipeline: 1, ValueBytes: mib},
}

// maxDataBytes limits the total size of a workload's values, unless --keys asks for more.
const maxDataBytes = 64 * mib

func (f *Throughput) workloads() (all []workload) {
	if len(f.Drivers) > 0 {
		for _, driver := range f.Drivers {
			for _, n := range f.Connections {
				all = append(all, workload{Mix: filepath.Base(driver), Connections: n, Pipeline: 1, Keys: f.Keys, driver: driver})
			}
		}
		return all
	}
	standard := f.Compares() && !f.LoadGiven && !f.UsesLibraries()
	if standard {
		all = slices.Clone(standardLoads)
	} else {
		for _, mix := range f.Mixes {
			for _, n := range f.Connections {
				all = append(all, workload{Mix: mix, Connections: n, Pipeline: f.Pipeline, ValueBytes: f.ValueBytes})
			}
		}
	}
	if f.RedisBenchmark != "" {
		all = slices.DeleteFunc(all, func(w workload) bool { return RedisBenchmarkTests[w.Mix] == "" && findEverydayLoad(w.Mix) == nil })
	}
	for i, w := range all {
		all[i].Keys, all[i].redisBenchmark = f.Keys, f.RedisBenchmark
		if !f.KeysGiven || w.ValueBytes > f.ValueBytes { // --keys is not meant for the large standard loads
			all[i].Keys = min(f.Keys, maxDataBytes/w.ValueBytes)
		}
	}
	return all
}

// Measure runs the benchmark and prints its report to out.
func (f *Throughput) Measure(ctx context.Context, out, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx) // closes all connections
	defer cancel()
	b := &benchRun{duration: f.Duration, rounds: 1, progress: progress}
	if f.Compares() {
		b.rounds, b.busyCores = f.Rounds, busyCores(ctx)
	}
	if len(f.Drivers) > 0 {
		b.duration = 0
	}
	defer b.stop()
	for _, open := range f.targets() {
		t, err := open(ctx)
		if err != nil {
			return err
		}
		if err := f.addSides(ctx, b, t); err != nil {
			return err
		}
	}
	table := &benchTable{out: out, json: f.JSON, compares: f.Compares(), libraries: f.UsesLibraries()}
	workloads := f.workloads()
	for i := range workloads {
		workloads[i].IdleKeys = f.IdleKeys
	}
	if err := b.run(ctx, workloads, table); err != nil || f.Chart == "" {
		return err
	}
	return os.WriteFile(f.Chart, chart(table.printed), 0o644)
}

// addSides adds a target to a run, with a side for each way in which it is driven.
func (f *Throughput) addSides(ctx context.Context, b *benchRun, t *target) error {
	if t.cluster == nil && t.rival == nil { // only its Redis port is known
		return b.add(ctx, t, f.routings())
	}
	addLibrary := func(library *Library) {
		for _, routing := range f.readRoutings() {
			for _, instances := range f.Instances {
				b.sides = append(b.sides, side{t, routing, library, instances})
			}
		}
	}
	b.targets = append(b.targets, t)
	if t.rival != nil {
		addLibrary(t.rival.Library)
		return nil
	}
	if err := t.inspect(ctx); err != nil {
		return fmt.Errorf("%s: %w", t.Name, err)
	}
	for _, name := range f.Clients {
		if i := slices.IndexFunc(f.Libraries, func(l *Library) bool { return l.Name == name }); i >= 0 {
			addLibrary(f.Libraries[i])
		} else {
			b.addRoutings(t, f.routings())
		}
	}
	return nil
}

func (f *Throughput) readRoutings() (routings []string) {
	for _, kind := range f.Reads {
		routings = append(routings, routingOfReads[kind])
	}
	return routings
}

// routings returns the routings of the Redis protocol.
func (f *Throughput) routings() []string {
	switch {
	case len(f.Routings) > 0:
		return f.Routings
	case f.UsesLibraries():
		return f.readRoutings()
	case !f.Compares() || f.RedisBenchmark != "" || len(f.Drivers) > 0:
		return []string{AnyNode}
	case f.Program != "" || f.AgainstProgram != "": // another release may have no replica port
		return []string{AnyNode, LeaderKnown}
	}
	return []string{AnyNode, LeaderKnown, ReplicaPort}
}

// An opener starts a target, or returns one that is already running.
type opener func(context.Context) (*target, error)

// targets returns an opener for each target. The first target is the baseline of all ratios.
func (f *Throughput) targets() (all []opener) {
	if f.StartRival != nil {
		all = append(all, f.startRival)
	}
	if f.AgainstProgram != "" {
		all = append(all, f.startOtherProgram)
	}
	if f.Against != "" {
		all = append(all, f.running(f.AgainstPassword, f.Against))
	}
	if f.RedisServer != "" {
		all = append(all, func(ctx context.Context) (*target, error) { return startRedis(ctx, f.RedisServer, f.Data) })
	}
	if len(f.Addresses) > 0 {
		return append(all, f.running(f.Password, f.Addresses...))
	}
	for _, factor := range f.Factors {
		for _, partitions := range f.PartitionCounts {
			all = append(all, func(ctx context.Context) (*target, error) {
				return f.startCluster(ctx, factor, partitions, f.Compares())
			})
		}
	}
	return all
}

// startOtherProgram starts a cluster of AgainstProgram, with the first replication factor and partition count.
func (f *Throughput) startOtherProgram(ctx context.Context) (*target, error) {
	other := *f
	other.Program, other.Redeliver = f.AgainstProgram, false
	t, err := other.startCluster(ctx, f.Factors[0], f.PartitionCounts[0], true)
	if err == nil {
		t.Name = fmt.Sprintf("other r%d p%d", t.Copies, t.Partitions)
	}
	return t, err
}

func (f *Throughput) running(password []byte, addresses ...string) opener {
	return func(context.Context) (*target, error) {
		return &target{facts: facts{Name: addresses[0]}, addresses: addresses, tls: f.TLS, password: password}, nil
	}
}

// startCluster starts an Understudy cluster as a target. If fresh is true, it gets a new directory, so that no side
// begins with data from an earlier run.
func (f *Throughput) startCluster(ctx context.Context, factor, partitions int, fresh bool) (_ *target, err error) {
	own := f.Options
	own.Partitions, own.replicaPorts = partitions, slices.Contains(f.routings(), ReplicaPort) || slices.Contains(f.Reads, Sequential)
	if slices.Contains(f.Clients, GoUser.Name) {
		own.secret, fresh = []byte(rand.Text()), true
	}
	if fresh {
		if own.Data, err = tempDirIn(f.Data); err != nil {
			return nil, err
		}
	}
	cluster, err := own.start(ctx, cmp.Or(f.Nodes, factor), append([]string{"--replication-factor", strconv.Itoa(factor)}, f.serve...)...)
	cluster.RemovesData = cluster.RemovesData || fresh
	if err == nil {
		err = awaitLeaders(ctx, cluster)
	}
	if err == nil && own.secret != nil {
		err = createUser(ctx, cluster)
	}
	if err == nil && f.Redeliver {
		err = turnOnRedelivery(ctx, cluster)
	}
	if err != nil {
		cluster.Stop()
		return nil, err
	}
	return &target{
		facts:     facts{Name: fmt.Sprintf("understudy r%d p%d", factor, partitions), Copies: factor, Partitions: partitions},
		addresses: cluster.Redis, replicas: cluster.Replica, tls: f.TLS, password: own.secret, cluster: cluster, stop: cluster.Stop,
	}, nil
}

func turnOnRedelivery(ctx context.Context, cluster *processes.Cluster) error {
	c, err := cluster.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	done := make(chan error, 1)
	ops := []store.Op{store.SetRedeliveryOp(store.Redelivery{On: true}, scope.AllParts)}
	c.Submit([]*router.Call{{Ops: ops, Partition: router.Everywhere, Done: func(call *router.Call) { done <- call.Err }}})
	return <-done
}
