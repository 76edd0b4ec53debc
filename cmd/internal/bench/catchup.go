package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/wire"
)

// CatchUp measures client latency while a node fetches a large partition. Its fields are the flags of "bench catch-up".
type CatchUp struct {
	Size     ByteSize
	Value    ByteSize
	Long     ByteSize
	FillRate ByteSize
	Quiet    time.Duration
	Rate     int
	Writes   int
	Serve    []string
	Options
}

// A CatchUpReport is what the benchmark prints.
type CatchUpReport struct {
	Size       int64   `json:"bytes"`
	ValueBytes int64   `json:"valueBytes"`
	LongBytes  int64   `json:"longBytes,omitempty"`
	Partitions int     `json:"partitions"`
	Phases     []phase `json:"phases"`
	// Filled is the rate at which the partition was filled, in bytes per second.
	Filled float64 `json:"filledPerSecond"`
	// Snapshot is the size of the partition's snapshot, and Captured is the time that writing it took. All times are in
	// seconds.
	Snapshot int64   `json:"snapshotBytes"`
	Captured float64 `json:"capturedSeconds"`
	// Restarted is the time from the start of the process until it began to fetch the snapshot. Fetched is the duration
	// of the transfer. Restored is the time from the end of the transfer until the replica had caught up.
	Restarted float64 `json:"restartedSeconds"`
	Fetched   float64 `json:"fetchedSeconds"`
	Restored  float64 `json:"restoredSeconds"`
	// CaughtUp is the time from the start of the process until the replica had caught up.
	CaughtUp float64 `json:"caughtUpSeconds"`
	// Received is what the node has received from the other nodes in that time.
	Received int64 `json:"receivedBytes"`
	// WritesBefore and WritesDuring are the rates that the writes of --writes have reached before and during the catch-up.
	WritesBefore float64 `json:"writesPerSecondBefore,omitempty"`
	WritesDuring float64 `json:"writesPerSecondDuring,omitempty"`
}

// Measure runs the benchmark and prints its report to out.
func (f *CatchUp) Measure(ctx context.Context, out, progress io.Writer) error {
	f.httpPorts = true
	return f.with(ctx, 3, f.Serve, func(cluster *processes.Cluster, c *client.Client) error {
		r := newCatchUpRun(*f, cluster, c, progress)
		if err := r.run(ctx); err != nil {
			return err
		}
		if f.JSON {
			return json.NewEncoder(out).Encode(r.report)
		}
		return r.report.print(out)
	})
}

func (r CatchUpReport) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "phase\ts\telections\tbeat gap\treads p50\tp99\tmax ms\twrites p50\tp99\tmax ms\tfailed\tsame: p99\tmax ms\tfailed\tCPU s\tRSS\t\n")
	for _, p := range r.Phases {
		fmt.Fprintf(w, "%s\t%.1f\t%d\t%s\t%s%s%d\t%s%d\t%.1f\t", p.Name, p.Seconds, p.Elections, p.gap(),
			p.Reads.columns(), p.Writes.columns(), p.Reads.Failed+p.Writes.Failed,
			p.SameWrites.tail(), p.SameReads.Failed+p.SameWrites.Failed, p.CPU)
		for i, bytes := range p.Resident {
			if i > 0 {
				fmt.Fprint(w, " ")
			}
			fmt.Fprint(w, ByteSize(bytes))
		}
		fmt.Fprint(w, "\t\n")
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nthe node received %v, or %.2f copies of the data", ByteSize(r.Received), float64(r.Received)/float64(r.Size))
	if r.WritesBefore > 0 {
		fmt.Fprintf(out, "\nwrites per second: %.0f before the catch-up, and %.0f during it", r.WritesBefore, r.WritesDuring)
	}
	_, err := fmt.Fprintf(out, "\nwrote %v at %v/s; the snapshot is %v and took %.1f s to write\nthe node restarted in %.1f s, fetched the "+
		"snapshot in %.1f s (%v/s), and caught up %.1f s later\ntotal: %.1f s\n",
		ByteSize(r.Size), ByteSize(r.Filled), ByteSize(r.Snapshot), r.Captured,
		r.Restarted, r.Fetched, ByteSize(float64(r.Snapshot)/max(r.Fetched, 0.001)), r.Restored, r.CaughtUp)
	return err
}

// gap formats a bound for the longest gap between two heartbeats of a node, as a multiple of the heartbeat interval.
func (p phase) gap() string {
	for i, n := range p.Late {
		if n == 0 {
			return fmt.Sprintf("<%d", wire.Lateness[i])
		}
	}
	return fmt.Sprintf(">=%d", wire.Lateness[len(p.Late)-1])
}

// columns formats the median, p99 and maximum as table cells.
func (l latency) columns() string { return fmt.Sprintf("%.1f\t%s", l.P50, l.tail()) }

func (l latency) tail() string { return fmt.Sprintf("%.1f\t%.1f\t", l.P99, l.Max) }

// bulkTag is the hash tag of all keys in the large partition.
const bulkTag = "{bulk}"

// The steady load has SteadyConnections readers and as many writers, which use steadyKeys keys outside the large
// partition. The large partition has sameConnections readers and as many writers, which each send a command every
// sameInterval.
const (
	SteadyConnections = 32
	steadyKeys        = 1000
	sameConnections   = 4
	sameInterval      = 200 * time.Millisecond
)

// A catchUpRun is the state of a running [CatchUp] benchmark.
type catchUpRun struct {
	CatchUp
	observer
	bulk      bulkWriter
	partition int // the large partition
	group     uint64
	leads     int    // the index of the node that leads it
	victim    int    // the index of the node that is stopped
	had       uint64 // the last entry that the stopped node may hold
	started   time.Time
	report    CatchUpReport
	progress  io.Writer
}

func newCatchUpRun(f CatchUp, p *processes.Cluster, c *client.Client, progress io.Writer) *catchUpRun {
	return &catchUpRun{
		CatchUp: f, observer: observer{cluster: p, client: c}, progress: progress,
		report: CatchUpReport{
			Size: int64(f.Size), ValueBytes: int64(f.Value), LongBytes: int64(f.Long), Partitions: f.Partitions,
		},
	}
}

// run runs all phases under the steady load.
func (r *catchUpRun) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := r.prepare(ctx); err != nil {
		return err
	}
	go r.observer.run(ctx)
	r.others.start(ctx, SteadyConnections)
	r.same.start(ctx, sameConnections)
	err := r.phases(ctx)
	r.same.stop()
	r.others.stop()
	for i := range r.report.Phases {
		r.measureLoads(&r.report.Phases[i])
	}
	return err
}

func (r *catchUpRun) phases(ctx context.Context) error {
	if err := r.steps(ctx, step{"quiet", r.quietly}, step{"filling", r.fill}); err != nil {
		return err
	}
	if err := r.stop(ctx); err != nil {
		return err
	}
	before := r.report.Phases
	for out := false; !out; out = r.outOfReach(ctx) {
		r.report.Phases = before
		if err := r.steps(ctx, step{"rewriting", r.rewrite}, step{"capturing", r.capture}); err != nil {
			return err
		}
	}
	if r.Writes > 0 {
		return r.catchUpUnderWrites(ctx)
	}
	return r.catchUp(ctx)
}

// A step is a part of the benchmark that is reported as a phase.
type step struct {
	name string
	do   func(context.Context) error
}

func (r *catchUpRun) steps(ctx context.Context, list ...step) error {
	for _, s := range list {
		if err := r.step(ctx, s.name, s.do); err != nil {
			return err
		}
	}
	return nil
}

func (r *catchUpRun) step(ctx context.Context, name string, do func(context.Context) error) error {
	r.takeResident()
	begin := r.look(ctx)
	if err := do(ctx); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	r.add(name, begin, r.look(ctx))
	return nil
}

// add appends a phase to the report, and prints its duration.
func (r *catchUpRun) add(name string, begin, end moment) {
	p := r.phase(name, begin, end)
	fmt.Fprintf(r.progress, "%-10s %6.1f s\n", name, p.Seconds)
	r.report.Phases = append(r.report.Phases, p)
}

// prepare finds the large partition's leader, chooses the node to stop, and sets up the loads.
func (r *catchUpRun) prepare(ctx context.Context) error {
	places := r.client.Map()
	r.partition = places.Locate([]byte(bulkTag))
	r.group = uint64(wire.Group(r.partition))
	if err := r.led(ctx, r.Partitions); err != nil {
		return err
	}
	r.leads = r.leader(ctx, r.partition)
	var stay []string
	for i, address := range r.cluster.Redis {
		if i == r.leads || i != r.victimOf(r.leads) {
			stay = append(stay, address)
		}
	}
	r.victim = r.victimOf(r.leads)
	r.others = &openLoop{
		addresses: stay, value: make([]byte, 256),
		interval: 2 * SteadyConnections * time.Second / time.Duration(r.Rate), tls: r.cluster.TLS,
	}
	for i := 0; len(r.others.keys) < steadyKeys; i++ {
		if key := fmt.Appendf(nil, "key:%d", i); places.Locate(key) != r.partition {
			r.others.keys = append(r.others.keys, key)
		}
	}
	r.same = &openLoop{
		addresses: stay, value: make([]byte, 256), keys: [][]byte{[]byte(bulkTag + "small")}, interval: sameInterval, tls: r.cluster.TLS,
	}
	r.bulk = bulkWriter{
		client: r.client, tag: bulkTag, value: int(r.Value), long: int(r.Long), rate: int(r.FillRate),
	}
	if err := r.others.settle(ctx); err != nil {
		return err
	}
	return r.same.settle(ctx)
}

// victimOf returns the index of a follower.
func (r *catchUpRun) victimOf(leader int) int { return (leader + 1) % len(r.cluster.Commands) }

func (r *catchUpRun) quietly(ctx context.Context) error {
	bar := terminal.NewBytesBar(r.progress, 0, "quiet")
	defer bar.Finish()
	sleep(ctx, r.Quiet)
	return ctx.Err()
}

func (r *catchUpRun) fill(ctx context.Context) error {
	bar := terminal.NewBytesBar(r.progress, int64(r.Size), "filling")
	defer bar.Finish()
	began := time.Now()
	err := r.bulk.fill(ctx, int64(r.Size), func(n int) { bar.Add(n) })
	r.report.Filled = float64(r.Size) / time.Since(began).Seconds()
	return err
}

// stop stops the victim, and waits until other nodes have taken over its partitions.
func (r *catchUpRun) stop(ctx context.Context) error {
	_ = r.change(func() error { r.cluster.End(r.victim, os.Interrupt); return nil }) // the function returns no error
	if err := r.led(ctx, r.Partitions); err != nil {
		return err
	}
	s, found := r.replica(ctx, r.leads, r.partition)
	if !found {
		return fmt.Errorf("node %d does not report its log position", r.leads+1)
	}
	r.had = uint64(s.Raft.Last)
	return nil
}

// rewrite writes until the leader starts a new snapshot.
func (r *catchUpRun) rewrite(ctx context.Context) error {
	bar := terminal.NewBytesBar(r.progress, -1, "rewriting")
	defer bar.Finish()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before := r.unfinished(r.leads)
	go func() {
		defer cancel()
		for ctx.Err() == nil {
			sleep(ctx, sampleEvery)
			if d := r.unfinished(r.leads); d != nil && (before == nil || d.index != before.index) {
				return
			}
		}
	}()
	return r.bulk.more(ctx, func(n int) { bar.Add(n) })
}

// unfinished returns the snapshot of the partition that a node is writing, or nil.
func (r *catchUpRun) unfinished(i int) *snapshotFile {
	for _, f := range snapshotsOf(r.cluster.Dir(i), r.group) {
		if !f.complete {
			return &f
		}
	}
	return nil
}

// outOfReach reports whether the leader has dropped entries that the stopped node lacks.
func (r *catchUpRun) outOfReach(ctx context.Context) bool {
	s, found := r.replica(ctx, r.leads, r.partition)
	return found && uint64(s.Raft.First) > r.had+1
}

// capture waits until the leader has finished its snapshot.
func (r *catchUpRun) capture(ctx context.Context) error {
	bar := terminal.NewBytesBar(r.progress, int64(r.Size), "capturing")
	defer bar.Finish()
	began := time.Now()
	for ; ctx.Err() == nil; sleep(ctx, sampleEvery) {
		if d := r.unfinished(r.leads); d != nil {
			bar.Set64(min(d.bytes, int64(r.Size)))
			continue
		}
		r.report.Captured = time.Since(began).Seconds()
		sleep(ctx, time.Second) // the log is truncated only after the journal has recorded the snapshot
		return ctx.Err()
	}
	return context.Cause(ctx)
}

// catchUp restarts the victim, and waits until it has caught up with the leader.
func (r *catchUpRun) catchUp(ctx context.Context) error {
	r.takeResident()
	begin := r.look(ctx)
	fetches, err := r.restart(ctx)
	if err != nil {
		return fmt.Errorf("restarting: %w", err)
	}
	// The old client may wait for a second until it dials the node again.
	if r.client, err = r.cluster.Dial(ctx); err != nil {
		return err
	}
	defer r.client.Close()
	restarted := r.look(ctx)
	restarted.at = fetches
	r.add("restarting", begin, restarted)
	if err := r.stream(ctx, fetches); err != nil {
		return fmt.Errorf("streaming: %w", err)
	}
	r.add("streaming", restarted, r.look(ctx))
	r.report.Received, err = receivedBytes(ctx, r.cluster, r.victim)
	return err
}

// restart starts the victim, and waits until it begins to fetch the snapshot. It returns the time of the last poll
// before that, because a small snapshot may arrive completely between two polls.
func (r *catchUpRun) restart(ctx context.Context) (last time.Time, err error) {
	bar := terminal.NewBytesBar(r.progress, -1, "restarting")
	defer bar.Finish()
	r.started = time.Now()
	if err := r.change(func() error { return r.cluster.Start(r.victim) }); err != nil {
		return last, err
	}
	const every = 5 * time.Millisecond
	for last = r.started; ctx.Err() == nil; sleep(ctx, every) {
		now := time.Now()
		if r.fetched() != nil {
			r.report.Restarted = now.Sub(r.started).Seconds()
			return last, nil
		}
		last = now
	}
	return last, context.Cause(ctx)
}

// fetched returns the snapshot that the victim is fetching or has fetched, or nil. The victim's own snapshots are told
// apart by their index, which is never beyond its old log.
func (r *catchUpRun) fetched() (found *snapshotFile) {
	for _, f := range snapshotsOf(r.cluster.Dir(r.victim), r.group) {
		if f.index > r.had && (found == nil || f.complete) {
			found = &f
		}
	}
	return found
}

// stream waits until the victim has caught up with the leader. The transfer started at the time began.
func (r *catchUpRun) stream(ctx context.Context, began time.Time) error {
	bar := terminal.NewBytesBar(r.progress, int64(r.Size), "streaming")
	defer bar.Finish()
	var arrived time.Time
	for ; ctx.Err() == nil; sleep(ctx, sampleEvery) {
		f := r.fetched()
		if f == nil {
			continue
		}
		bar.Set64(min(f.bytes, int64(r.Size)))
		if f.complete && arrived.IsZero() {
			arrived, r.report.Snapshot = time.Now(), f.bytes
		}
		if f.complete && r.caughtUp(ctx) {
			r.report.Fetched, r.report.Restored = arrived.Sub(began).Seconds(), time.Since(arrived).Seconds()
			r.report.CaughtUp = time.Since(r.started).Seconds()
			return nil
		}
	}
	return context.Cause(ctx)
}

// caughtUp reports whether the victim has applied every entry that the leader had committed a moment earlier.
func (r *catchUpRun) caughtUp(ctx context.Context) bool {
	leader, leads := r.replica(ctx, r.leads, r.partition)
	if r.Writes > 0 { // a follower learns of a commit only with the next entries
		sleep(ctx, sampleEvery)
	}
	follower, follows := r.replica(ctx, r.victim, r.partition)
	return leads && follows && follower.Raft.Delivered >= leader.Raft.Commit
}
