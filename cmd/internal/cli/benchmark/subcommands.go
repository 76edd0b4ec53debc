package benchmark

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

func newCatchUp() *cobra.Command {
	f := bench.CatchUp{Size: 1 << 30, Value: 16 << 10}
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "catch-up",
		Short: "Measure client latency while a node fetches a large partition",
		Long: `Start a cluster of three processes and fill one partition. Then stop one of its followers,
keep writing until the log no longer reaches back to that follower's position, and restart
the follower. It must now fetch a full snapshot.

Throughout the run, a steady load reads and writes the other partitions, and sends a few
commands to the large one. Latency is measured from each command's scheduled start, so
pauses count in full. Compare each phase with the quiet phase:

  quiet       Only the steady load runs.
  filling     --size is written, which triggers repeated snapshots.
  rewriting   More data is written while one node is down.
  capturing   Two nodes write a full snapshot to disk.
  writing     The load of --writes begins, if that flag is given.
  restarting  The stopped node loads its old state from disk.
  streaming   The node fetches the snapshot and installs it.

An election in any phase means that heartbeats were delayed too long.`,
		Example: `  understudy bench catch-up
  understudy bench catch-up --size 256MiB --long 64MiB --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateCatchUp(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.Var(&f.Size, "size", "amount of data in the large partition")
	flags.Var(&f.Value, "value-bytes", "size of each value, or of each append")
	flags.Var(&f.Long, "long", "length of values built by appending; by default, short values are set")
	flags.Var(&f.FillRate, "fill-rate", "write rate limit per second; 0 means no limit")
	flags.DurationVar(&f.Quiet, "quiet", 10*time.Second, "duration of the quiet phase")
	flags.IntVar(&f.Rate, "rate", 400, "commands per second in the steady load, half of them writes")
	flags.IntVar(&f.Writes, "writes", 0, "writes of 100 bytes per second to the large partition during the catch-up")
	flags.StringArrayVar(&f.Serve, "serve", nil, "extra flag for the nodes, such as --serve=--snapshot-rate=16; may be repeated")
	common.add(cmd)
	return cmd
}

func validateCatchUp(f *bench.CatchUp) error {
	switch {
	case f.Value < 16 || f.Value > 1<<20:
		return fmt.Errorf("--value-bytes %v: choose 16B to 1MiB", f.Value)
	case f.Size < f.Value:
		return fmt.Errorf("--size %v: choose a size larger than --value-bytes", f.Size)
	case f.Long != 0 && (f.Long < f.Value || f.Long > store.MaxLongBytes):
		return fmt.Errorf("--long %v: choose %v (the size of one append) to %v", f.Long, f.Value, bench.ByteSize(store.MaxLongBytes))
	case f.Writes < 0:
		return fmt.Errorf("--writes %d: choose 0 or more", f.Writes)
	case f.Quiet <= 0:
		return errors.New("--quiet must be greater than 0")
	case f.Partitions < 2:
		return fmt.Errorf("--partitions %d: choose 2 or more, because the other partitions are measured", f.Partitions)
	}
	return checkNumbers("rate", 2*bench.SteadyConnections, unlimited, f.Rate)
}

func newRestart() *cobra.Command {
	var f bench.Restart
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "restart",
		Short: "Measure how long a node takes to restart from its data on disk",
		Long: `Fill a cluster, then kill and restart one node, and then all nodes together. Each restart
is measured twice: with the longest logs that the defaults allow, and just after every
partition has taken a snapshot. The files stay in the page cache, as they would after a
process crash.

With --writes, the command performs that many writes, cycling through the keys, and then
kills all nodes once. Use a large --snapshot-every to keep all those writes in the log.

The B/key column is the peak memory of any node before the kill, divided by --keys.`,
		Example: `  understudy bench restart
  understudy bench restart --nodes 1 --keys 100000 --json
  understudy bench restart --nodes 1 --keys 10000000 --value-bytes 16 --partitions 64
  understudy bench restart --nodes 3 --writes 6000000 --value-bytes 3`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateRestart(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Keys, "keys", 1_000_000, "number of keys")
	flags.IntVar(&f.Value, "value-bytes", 256, "value size in bytes")
	flags.IntSliceVar(&f.Clusters, "nodes", []int{1, 3}, "cluster sizes to measure, one after another")
	flags.IntVar(&f.Snapshots, "snapshot-every", node.Default(ring.Map{}).SnapshotBytes/cli.MiB, "value of --snapshot-every for the nodes, which determines the log length")
	flags.IntVar(&f.Writes, "writes", 0, "number of writes after which all nodes are killed (default: based on the log length)")
	common.addProgram(cmd)
	common.add(cmd)
	cmd.PreRun = func(*cobra.Command, []string) { f.SnapshotsGiven = flags.Changed("snapshot-every") }
	return cmd
}

func validateRestart(f *bench.Restart) error {
	switch {
	case f.Keys < f.Partitions:
		return fmt.Errorf("--keys %d: choose at least the number of --partitions, %d", f.Keys, f.Partitions)
	case f.Writes != 0 && f.Writes < f.Keys:
		return fmt.Errorf("--writes %d: choose at least the number of --keys, %d", f.Writes, f.Keys)
	case f.Data != "" && len(f.Clusters) > 1:
		return errors.New("--data-dir can hold only one cluster: give --nodes a single value")
	}
	return cmp.Or(
		checkNumbers("value-bytes", 1, cli.MiB, f.Value),
		checkNumbers("nodes", 1, 9, f.Clusters...),
		cli.CheckMiB("snapshot-every", f.Snapshots, 1),
	)
}

func newRolling() *cobra.Command {
	var f bench.Rolling
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "rolling",
		Short: "Measure how a rolling restart or upgrade affects clients",
		Long: `Start a cluster and restart its nodes one at a time: send SIGTERM, start the node again,
and wait until it is ready. Meanwhile, Go clients and Redis connections read and write
continuously. The report shows how many operations failed, and the longest wait for a
reply. The exit code is 1 if any operation failed.

When a node closes a Redis connection, the command is resent to the next node, as Redis
libraries do. This counts as a reconnect, and the delay counts toward the latency.

With --from, the cluster starts on another release. All nodes except the last are upgraded
and downgraded again, and then all nodes are upgraded.`,
		Example: `  understudy bench rolling
  understudy bench rolling --from ./understudy-old --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateRolling(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Nodes, "nodes", 3, "number of nodes")
	flags.IntVar(&f.Clients, "clients", 6, "number of Go client callers, and also of Redis connections")
	flags.DurationVar(&f.Pause, "pause", 3*time.Second, "time to run the load before each restart")
	flags.StringVar(&f.Program, "from", "", "path of the binary to upgrade from")
	common.add(cmd)
	return cmd
}

func validateRolling(f *bench.Rolling) error {
	if f.Pause <= 0 {
		return errors.New("--pause must be greater than 0")
	}
	return cmp.Or(checkNumbers("nodes", 3, 9, f.Nodes), checkNumbers("clients", 1, 1000, f.Clients))
}

func newFailover() *cobra.Command {
	var f bench.Failover
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "failover",
		Short: "Measure how long keys are unavailable when their leader is killed",
		Long: `Start a cluster and, in each round, kill a node that leads partitions. The command
immediately sends a write for each of those partitions to another node, and reports the
time until the first and the last reply. It then restarts the node. Meanwhile, clients
read and write as in 'bench rolling'. Their longest wait includes commands in flight.

The operating system closes the connections of a killed process, so other nodes notice
quickly. A machine that loses power or network closes nothing. Use --freeze for that case.

Finally, the command writes small and large values at full speed and counts elections.
There should be none, because no node fails.`,
		Example: `  understudy bench failover
  understudy bench failover --clients 0 --pause 5s     # idle partitions
  understudy bench failover --rounds 0 --full-load 1m  # only count elections`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateFailover(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Nodes, "nodes", 3, "number of nodes")
	flags.IntVar(&f.Rounds, "rounds", 7, "number of times that a node is killed")
	flags.IntVar(&f.Clients, "clients", 6, "number of Go client callers, and also of Redis connections")
	flags.BoolVar(&f.Freeze, "freeze", false, "send SIGSTOP instead of SIGKILL")
	flags.DurationVar(&f.Pause, "pause", 2*time.Second, "time that all nodes run before the next round")
	flags.DurationVar(&f.FullLoad, "full-load", 15*time.Second, "time to count elections under full load")
	common.addProgram(cmd)
	common.add(cmd)
	return cmd
}

func validateFailover(f *bench.Failover) error {
	switch {
	case f.Rounds < 0 || f.Pause < 0 || f.FullLoad < 0:
		return errors.New("--rounds, --pause and --full-load must be 0 or more")
	case f.Rounds == 0 && f.FullLoad == 0:
		return errors.New("there is nothing to measure: --rounds or --full-load must be greater than 0")
	}
	return cmp.Or(checkNumbers("nodes", 3, 9, f.Nodes), checkNumbers("clients", 0, 1000, f.Clients))
}

func newReclaim() *cobra.Command {
	var f bench.Reclaim
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "reclaim",
		Short: "Check that disk space is reclaimed, even with an idle partition",
		Long: `Overwrite keys in a cluster of three processes, and track disk usage while each journal is
compacted several times. Each compaction starts a new journal generation. One partition is
written only once, at the start, and must not prevent old generations from being deleted.
At the end, all nodes are killed and restarted, and that partition's key is read back.

Each row of the report covers one generation and shows the largest sizes seen during it.
The command fails if a journal ever exceeds four generations plus twice its live data.`,
		Example: `  understudy bench reclaim
  understudy bench reclaim --journal-generation 16 --snapshot-every 1 --generations 20`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateReclaim(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Generations, "generations", 8, "number of journal generations to observe")
	flags.IntVar(&f.Generation, "journal-generation", 32, "value of --journal-generation for the nodes, in MiB")
	flags.IntVar(&f.Snapshots, "snapshot-every", 2, "value of --snapshot-every for the nodes, in MiB")
	flags.IntVar(&f.Value, "value-bytes", 1024, "value size in bytes")
	flags.IntVar(&f.Connections, "writers", 16, "number of writing clients, each with one write in flight")
	flags.DurationVar(&f.Limit, "limit", 10*time.Minute, "time limit for the run")
	common.add(cmd)
	return cmd
}

func validateReclaim(f *bench.Reclaim) error {
	if f.Limit <= 0 {
		return errors.New("--limit must be greater than 0")
	}
	return cmp.Or(
		checkNumbers("generations", 2, unlimited, f.Generations),
		checkNumbers("partitions", 2, unlimited, f.Partitions),
		checkNumbers("value-bytes", 1, cli.MiB, f.Value),
		checkNumbers("writers", 1, unlimited, f.Connections),
		cli.CheckMiB("snapshot-every", f.Snapshots, 1),
		cli.CheckMiB("journal-generation", f.Generation, 1),
	)
}

func newWriteCost() *cobra.Command {
	f := bench.WriteCost{Size: 256 * cli.MiB}
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "write-cost",
		Short: "Measure how many bytes a node writes for each byte that clients write",
		Long: `Measure the write amplification of one node, including its journal and snapshots. The first
test fills the node with --size of 8 KiB values, and then overwrites all of them three
times. The second test fills a new node with --keys small keys that stay idle, and then
sends twice as many HSET commands for one hash.

The report has two counts: the bytes that the node passed to write calls, including its
replies, and the bytes that the kernel charged to it. The kernel counts whole pages of its
cache, so the disk may receive less. Both counts need Linux.`,
		Example: `  understudy bench write-cost
  understudy bench write-cost --size 2GiB`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error {
			if f.Size < cli.MiB {
				return fmt.Errorf("--size %v: choose at least 1MiB", f.Size)
			}
			return cmp.Or(checkNumbers("keys", 1, 100_000_000, f.Keys), checkNumbers("partitions", 1, ring.Slots, f.Partitions))
		}, f.Measure),
	}
	cmd.Flags().Var(&f.Size, "size", "total size of the values that are overwritten")
	cmd.Flags().IntVar(&f.Keys, "keys", 1_000_000, "number of idle keys beside the hash")
	common.add(cmd)
	return cmd
}

func newMemory() *cobra.Command {
	var f bench.Memory
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "memory",
		Short: "Measure the memory use of lists, sets, hashes and sorted sets",
		Long: `For each type and size, fill a new node with collections and report the bytes used per
element. Elements are 14 bytes long, and hash values are 8 bytes long.

  usage     The result of MEMORY USAGE, which is what --max-memory counts.
  RSS       Growth of the process right after the last write, including logs and garbage.
  idle RSS  Growth of the process after a pause, in which a node returns unused memory.`,
		Example: `  understudy bench memory --redis-server redis-server
  understudy bench memory --redis-server redis-server --elements 10000000
  understudy bench memory --redis-server redis-server --types hash --elements 5000000 --sizes 5
  understudy bench memory --types hash --elements 100000 --sizes 100 --json`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateMemory(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.Elements, "elements", 1_000_000, "total number of elements in all collections")
	flags.StringSliceVar(&f.Types, "types", []string{"list", "set", "hash", "zset"}, "collection types to measure")
	flags.IntSliceVar(&f.Sizes, "sizes", nil, "numbers of elements per collection (default: 10, and all elements in one key)")
	flags.DurationVar(&f.Idle, "idle", 30*time.Second, "length of the pause before the idle RSS is measured")
	flags.StringVar(&f.Redis, "redis-server", "", "path of a Redis binary to measure in the same way")
	flags.BoolVar(&f.JSON, "json", false, "print the results as JSON")
	cli.NotFromEnvironment(flags, "redis-server")
	common.addProgram(cmd)
	f.Partitions = 1
	return cmd
}

func validateMemory(f *bench.Memory) error {
	if f.Elements < 1 || f.Idle < 0 {
		return errors.New("--elements must be at least 1, and --idle must be 0 or more")
	}
	if len(f.Sizes) == 0 {
		f.Sizes = []int{10, f.Elements}
	}
	for _, kind := range f.Types {
		if !slices.Contains(bench.CollectionTypes(), kind) {
			return fmt.Errorf("--types %s: choose list, set, hash or zset", kind)
		}
	}
	for _, size := range f.Sizes {
		if size < 1 || size > f.Elements || f.Elements%size != 0 {
			return fmt.Errorf("--sizes %d: choose a divisor of --elements, %d", size, f.Elements)
		}
	}
	return nil
}

func newLarge() *cobra.Command {
	var f bench.Large
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "large",
		Short: "Measure large commands and their effect on other partitions",
		Long: `Send commands with a million elements or many MiB, one at a time, to a cluster of three
processes. Meanwhile, 200 other connections to the same node send 400 commands per second,
half GET and half SET, to the other partitions. Their latency is measured from each
command's scheduled start.

The command fails if a reply is wrong or an election occurs. It turns balancing off, because
a planned move of a leader would count as an election.`,
		Example: `  understudy bench large
  understudy bench large --percent 25`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateLarge(&f) }, f.Measure),
	}
	cmd.Flags().IntVar(&f.Percent, "percent", 100, "size of the commands, as a percentage of the full size")
	common.add(cmd)
	return cmd
}

func validateLarge(f *bench.Large) error {
	return cmp.Or(checkNumbers("percent", 1, 100, f.Percent), checkNumbers("partitions", 2, unlimited, f.Partitions))
}

func newKeyspace() *cobra.Command {
	var f bench.Keyspace
	common := clusterFlags{Options: &f.Options}
	cmd := &cobra.Command{
		Use:   "keyspace",
		Short: "Measure ordered pipelines and commands that span partitions",
		Long: `Measure what order and atomicity across partitions cost in a cluster of three processes.
Clients send to any node. Each load takes turns with its baseline:

  pipeline  pipelines of SET and of GET, against a cluster with --pipeline-order key
  mset      MSET of two random keys, against single SET commands
  lmove     LMOVE from one list to a list of each connection, against SET
  job       a job queue's script of 25 calls that uses the results of 12, against SET
  single    single SET and GET commands, against the release in --from, if it is given
  publish   scripts that publish while 10,000 channels have subscribers, also against --from`,
		Example: `  understudy bench keyspace
  understudy bench keyspace --loads single,job --from ./understudy-old`,
		Args: cli.Exactly(0),
		RunE: common.run(func() error { return validateKeyspace(&f) }, f.Measure),
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Loads, "loads", bench.KeyspaceLoads, "loads to measure")
	flags.StringVar(&f.From, "from", "", "path of another release's binary to compare the loads single and publish with")
	flags.IntVar(&f.Connections, "connections", 64, "number of connections")
	flags.IntVar(&f.Pipeline, "pipeline", 16, "number of commands in a pipeline")
	flags.IntVar(&f.Keys, "keys", 100_000, "number of keys, each with a value of 256 bytes")
	flags.DurationVar(&f.Duration, "duration", 4*time.Second, "measurement time for each load and each baseline")
	flags.IntVar(&f.Rounds, "rounds", 4, "number of turns that --duration is divided into")
	common.add(cmd)
	return cmd
}

func validateKeyspace(f *bench.Keyspace) error {
	for _, load := range f.Loads {
		if !slices.Contains(bench.KeyspaceLoads, load) {
			return fmt.Errorf("--loads %q: choose from %s", load, strings.Join(bench.KeyspaceLoads, ", "))
		}
	}
	switch {
	case f.From == "" && !slices.ContainsFunc(f.Loads, func(load string) bool { return load != "single" && load != "publish" }):
		return errors.New("nothing to measure: give --from, or other --loads than single and publish")
	case f.Duration <= 0:
		return errors.New("--duration must be greater than 0")
	}
	return cmp.Or(
		checkNumbers("connections", 1, 10_000, f.Connections),
		checkNumbers("keys", 1, 10_000_000, f.Keys),
		checkNumbers("pipeline", 1, 10_000, f.Pipeline),
		checkNumbers("rounds", 1, 1000, f.Rounds),
		checkNumbers("partitions", 1, ring.Slots, f.Partitions),
	)
}
