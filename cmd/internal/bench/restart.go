package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// Restart measures how long nodes take to restart from their data on disk. Its fields are the flags of "bench restart".
type Restart struct {
	Keys      int
	Value     int
	Writes    int
	Clusters  []int
	Snapshots int
	Options

	SnapshotsGiven bool // otherwise the nodes use their own default
}

// Measure runs the benchmark and prints its report to out.
func (f *Restart) Measure(ctx context.Context, out, progress io.Writer) error {
	var serve []string
	if f.SnapshotsGiven {
		serve = []string{"--snapshot-every", strconv.Itoa(f.Snapshots)}
	}
	each := restartTable(out, f.JSON)
	for _, n := range f.Clusters {
		err := f.with(ctx, n, serve, func(cluster *processes.Cluster, c *client.Client) error {
			r := &restartRun{Restart: *f, observer: observer{cluster: cluster, client: c}, progress: progress}
			return r.run(ctx, each)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// restartTable prints the table's heading, and returns a function that prints a row.
func restartTable(out io.Writer, asJSON bool) func(RestartRow) {
	if asJSON {
		encoder := json.NewEncoder(out)
		return func(r RestartRow) { _ = encoder.Encode(r) }
	}
	line := func(cells ...any) { printLine(out, 11, cells...) }
	line("restarted", "logs", "journal", "log", "snapshots", "recovered s", "first read", "all reads", "caught up", "CPU s", "RSS", "peak", "B/key")
	seconds := func(s float64) string { return fmt.Sprintf("%.2f", s) }
	return func(r RestartRow) {
		line(fmt.Sprintf("%d of %d", r.Restarted, r.Nodes), r.Log, ByteSize(r.Journal), ByteSize(r.LogBytes), ByteSize(r.Snapshots),
			seconds(r.Recovered), seconds(r.First), seconds(r.Reads), seconds(r.CaughtUp), seconds(r.CPU),
			ByteSize(r.Resident), ByteSize(r.Peak), r.BytesPerKey)
	}
}

// A RestartRow holds the measurements of one restart.
type RestartRow struct {
	Nodes int `json:"nodes"` // the size of the cluster
	// Log describes the length of the logs: "fresh" just after snapshots, "full" just before the next ones, or
	// "written" after --writes. Restarted is the number of nodes that were killed and restarted together.
	Log       string `json:"log"`
	Restarted int    `json:"restarted"`
	// The footprint is what the first node has to read at startup. LogBytes is the size of its replicas' logs, which is
	// the live part of the journal.
	footprint
	LogBytes int64 `json:"logBytes"`
	// All times are in seconds from the start of the last process. They end when the first node has read its journal,
	// when a client has read from the first partition, when clients have read from all partitions, and when the
	// restarted replicas have caught up.
	Recovered float64 `json:"recoveredSeconds"`
	First     float64 `json:"firstReadSeconds"`
	Reads     float64 `json:"readsSeconds"`
	CaughtUp  float64 `json:"caughtUpSeconds"`
	// Resident and Peak are the first node's resident memory after the restart, and its peak, in bytes.
	Resident int64   `json:"residentBytes"`
	Peak     int64   `json:"peakBytes"`
	CPU      float64 `json:"cpuSeconds"` // the total of all restarted processes
	// BytesPerKey is the peak memory of any process before the restart, divided by the number of keys.
	BytesPerKey int64 `json:"bytesPerKey"`
}

// A restartRun is the state of a [Restart] benchmark on one cluster.
type restartRun struct {
	Restart
	observer
	filler   keyWriter
	probes   [][]byte // a key of each partition
	progress io.Writer
}

// run fills the cluster, and measures restarts with long logs and with short logs.
func (r *restartRun) run(ctx context.Context, each func(RestartRow)) error {
	if err := r.fill(ctx); err != nil {
		return err
	}
	if r.Writes > 0 {
		row, err := r.restart(ctx, r.nodes())
		row.Log = "written"
		if err == nil {
			each(row)
		}
		return err
	}
	for _, log := range []struct {
		name  string
		reach func(context.Context) error
	}{{"full", r.growLogs}, {"fresh", r.snapshotAll}} {
		if err := log.reach(ctx); err != nil {
			return err
		}
		restarts := []int{1, r.nodes()}
		if r.nodes() == 1 {
			restarts = restarts[:1]
		}
		for _, n := range restarts {
			row, err := r.restart(ctx, n)
			if err != nil {
				return err
			}
			row.Log = log.name
			each(row)
		}
	}
	return nil
}

func (r *restartRun) nodes() int { return len(r.cluster.Commands) }

// fill writes every key, or performs --writes writes if that is more. It also picks a probe key for each partition.
func (r *restartRun) fill(ctx context.Context) error {
	places := r.client.Map()
	r.probes = make([][]byte, places.Partitions())
	for n, missing := 0, len(r.probes); missing > 0 && n < r.Keys; n++ {
		key := keyNumber(n)
		if p := places.Locate(key); r.probes[p] == nil {
			r.probes[p] = key
			missing--
		}
	}
	r.filler = keyWriter{addresses: r.cluster.Redis, keys: r.Keys, valueBytes: r.Value, tls: r.cluster.TLS}
	writes := max(r.Keys, r.Writes)
	bar := terminal.NewCountBar(r.progress, writes, "filling")
	defer bar.Finish()
	return r.filler.write(ctx, writes, func(n int) { _ = bar.Add(n) })
}

// growLogs overwrites keys until a log is nearly long enough to trigger a snapshot. It learns that length by first
// observing a snapshot.
func (r *restartRun) growLogs(ctx context.Context) error {
	var before []replicaLog
	var longest int64
	captured := false
	return r.overwrite(ctx, "growing the logs", func(logs []replicaLog) bool {
		long := false
		for p, l := range logs {
			captured = captured || (p < len(before) && l.snapshot > before[p].snapshot && before[p].snapshot > 0)
			long = long || 10*l.bytes >= 9*longest
		}
		if captured && long {
			return true
		}
		for _, l := range logs {
			longest = max(longest, l.bytes)
		}
		before = logs
		return false
	})
}

// snapshotAll overwrites keys until every partition has taken a new snapshot.
func (r *restartRun) snapshotAll(ctx context.Context) error {
	before := r.logs(ctx)
	return r.overwrite(ctx, "taking snapshots", func(logs []replicaLog) bool {
		for p, l := range logs {
			if p >= len(before) || l.snapshot <= before[p].snapshot {
				return false
			}
		}
		return len(logs) > 0
	})
}

// writeOverhead is the approximate number of bytes that a write counts toward the next snapshot, in addition to its
// value.
const writeOverhead = 256

// overwrite writes keys until enough returns true for the first node's logs.
func (r *restartRun) overwrite(ctx context.Context, name string, enough func([]replicaLog) bool) error {
	bar := terminal.NewCountBar(r.progress, -1, name)
	defer bar.Finish()
	for !enough(r.logs(ctx)) {
		if err := r.filler.write(ctx, max(r.Keys/100, r.Snapshots*mib/(r.Value+writeOverhead)/4), func(n int) { _ = bar.Add(n) }); err != nil {
			return err
		}
	}
	return nil
}

// A replicaLog is the log of one replica.
type replicaLog struct {
	bytes    int64
	snapshot uint64 // the index of the newest snapshot
}

// logs returns the logs of the first node, by partition; none if it does not answer.
func (r *restartRun) logs(ctx context.Context) (list []replicaLog) {
	s, err := r.status(ctx, 0)
	if err != nil {
		return nil
	}
	for _, replica := range s.Replicas {
		list = append(list, replicaLog{int64(replica.Raft.LogBytes), uint64(replica.Raft.Snapshot)})
	}
	return list
}

// restart kills the first n nodes together, starts them again, and measures the recovery of the first node.
func (r *restartRun) restart(ctx context.Context, n int) (row RestartRow, err error) {
	row = RestartRow{Nodes: r.nodes(), Restarted: n}
	for _, l := range r.logs(ctx) {
		row.LogBytes += l.bytes
	}
	for i := range r.nodes() {
		row.BytesPerKey = max(row.BytesPerKey, r.cluster.ProcStatus(i, "VmHWM:")/int64(r.Keys))
	}
	for i := range n {
		r.cluster.End(i, os.Kill)
	}
	if row.footprint, err = footprintOf(r.cluster.Dir(0)); err != nil {
		return row, err
	}
	for i := range n {
		if err := r.cluster.Start(i); err != nil {
			return row, err
		}
	}
	return row, r.follow(ctx, n, &row)
}

// follow waits until the restarted nodes serve reads and have caught up, and records the times in row.
func (r *restartRun) follow(ctx context.Context, n int, row *RestartRow) error {
	began := time.Now()
	reads := make([]time.Duration, len(r.probes))
	var wait sync.WaitGroup
	for i, key := range r.probes {
		wait.Go(func() {
			for ctx.Err() == nil && !r.cluster.Answers(ctx, 0, []byte("GET"), key) {
				sleep(ctx, 10*time.Millisecond)
			}
			reads[i] = time.Since(began)
		})
	}
	for ; ctx.Err() == nil; sleep(ctx, 10*time.Millisecond) {
		s, err := r.status(ctx, 0)
		if err == nil && s.Recovered && row.Recovered == 0 {
			row.Recovered = time.Since(began).Seconds()
		}
		if row.Recovered > 0 && r.applied(ctx, n, len(r.probes)) {
			break
		}
	}
	row.CaughtUp = time.Since(began).Seconds()
	wait.Wait()
	row.First, row.Reads = slices.Min(reads).Seconds(), slices.Max(reads).Seconds()
	for i := range n {
		row.CPU += r.cluster.CPUOf(i).Seconds()
	}
	row.Resident, row.Peak = r.cluster.Resident(0), r.cluster.ProcStatus(0, "VmHWM:")
	return context.Cause(ctx)
}
