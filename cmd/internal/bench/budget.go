package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// Budget measures the peak memory of three nodes that have a memory budget and are nearly full of data. Its
// fields are the flags of "bench budget".
type Budget struct {
	Budget   ByteSize
	Loads    []string
	Duration time.Duration // how long a load sends commands
	Limit    time.Duration // the time limit for each load
	Profiles string        // the directory for heap profiles; none are written if it is empty
	Options
}

// A BudgetRow holds the measurements of one load.
type BudgetRow struct {
	Load       string  `json:"load"`
	Budget     int64   `json:"budgetBytes"`
	Data       int64   `json:"dataBytes"`   // the size of the data after the load, by the nodes' estimate
	Peaks      []int64 `json:"peakBytes"`   // by node: the resident size, with the socket queues
	Queued     int64   `json:"socketBytes"` // the most that one node had in its socket queues
	Leader     int     `json:"leader"`      // the ID of the node that led partition 0 when the load began
	Seconds    float64 `json:"seconds"`
	CPU        float64 `json:"cpuSeconds"` // of the busiest node; of a restarted node, only its last process counts
	Operations int     `json:"operations"` // the commands that succeeded
	PerSecond  float64 `json:"perSecond"`
	// Errors lists what clients saw instead of results. Some loads expect errors.
	Errors []ErrorCount `json:"errors"`
	// Failures lists the guarantees that were broken. It is empty if the load passed.
	Failures []string `json:"failures"`
}

// budgetNodes is the size of the cluster.
const budgetNodes = 3

// dataLimit returns the amount of data that the manual guarantees for the budget.
func (f *Budget) dataLimit() int64 {
	if f.Budget >= 4<<30 {
		return int64(f.Budget) / 2
	}
	return int64(f.Budget) / mib * 2 / 5 * mib
}

// Measure runs the loads and prints a row for each to out. It fails if any load breaks a guarantee.
func (f *Budget) Measure(ctx context.Context, out, progress io.Writer) error {
	if f.Profiles != "" {
		if err := os.MkdirAll(f.Profiles, 0o700); err != nil {
			return err
		}
	}
	if !f.JSON {
		fmt.Fprintf(out, "The budget is %v and the data limit is %v. Sizes are in MiB, and * marks the leader of partition 0.\n",
			f.Budget, ByteSize(f.dataLimit()))
		printLine(out, budgetWidth, loadName("load"), "data", "node 1", "node 2", "node 3", "sockets", "seconds", "CPU s", "op/s", "errors", "result")
	}
	r := &budgetRun{Budget: f}
	defer r.stop()
	var failed []string
	for i, name := range f.Loads {
		load := findBudgetLoad(name)
		bar := terminal.NewCountBar(progress, -1, fmt.Sprintf("%s (%d of %d)", name, i+1, len(f.Loads)))
		r.progress = func(n int) { _ = bar.Add(n) }
		row, err := r.measure(ctx, load)
		_ = bar.Finish()
		if err != nil {
			return fmt.Errorf("cannot prepare the load %s: %w", name, err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		f.print(out, row)
		if len(row.Failures) > 0 {
			failed = append(failed, name)
		}
		if len(row.Failures) > 0 || load.last {
			r.stop() // the next load must not inherit an excess
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("these loads failed: %s", strings.Join(failed, ", "))
	}
	return nil
}

const budgetWidth = 8

func loadName(name string) string { return fmt.Sprintf("%-16s", name) }

func (f *Budget) print(out io.Writer, row BudgetRow) {
	if f.JSON {
		_ = json.NewEncoder(out).Encode(row) // a failed write cancels ctx
		return
	}
	cells := []any{loadName(row.Load), row.Data / mib}
	for i, peak := range row.Peaks {
		cell := strconv.FormatInt((peak+mib-1)/mib, 10)
		if i+1 == row.Leader {
			cell = "*" + cell
		}
		cells = append(cells, cell)
	}
	count, result := 0, "ok"
	for _, e := range row.Errors {
		count += e.Count
	}
	if len(row.Failures) > 0 {
		result = "FAILED"
	}
	cells = append(cells, (row.Queued+mib-1)/mib)
	cells = append(cells, fmt.Sprintf("%.1f", row.Seconds), fmt.Sprintf("%.1f", row.CPU), figure("%.0f", row.PerSecond), count, result)
	printLine(out, budgetWidth, cells...)
	for _, e := range row.Errors {
		fmt.Fprintf(out, "    %d × %s\n", e.Count, terminal.Printable(e.Example))
	}
	for _, failure := range row.Failures {
		fmt.Fprintf(out, "    failed: %s\n", terminal.Printable(failure))
	}
}

// The cluster is filled to fillPercent of its data limit with values of budgetValueBytes.
const (
	fillPercent      = 94
	budgetValueBytes = 100_000
)

// A budgetRun is the state of a [Budget] benchmark. Consecutive loads share a cluster, as long as they pass.
type budgetRun struct {
	*Budget
	observer
	progress func(int)

	leader, follower int               // node indexes for partition 0, when the load began
	missing          int               // the keys numbered below this do not exist
	scratch          []string          // further keys, which are deleted before the next load
	restarted        [budgetNodes]bool // by the current load
	queued           int64             // see [BudgetRow.Queued]
	tally            *tally
	began            time.Time // the start of the part of the load whose rate is reported
}

// keys returns the number of values in the filled cluster.
func (r *budgetRun) keys() int { return int(r.dataLimit() * fillPercent / 100 / budgetValueBytes) }

func (r *budgetRun) start(ctx context.Context) error {
	options := r.Options
	options.httpPorts = r.Profiles != ""
	dir, err := tempDirIn(r.Options.Data)
	if err != nil {
		return err
	}
	options.Data = dir
	r.cluster, err = options.start(ctx, budgetNodes,
		"--memory-budget", fmt.Sprintf("%dMiB", r.Budget.Budget/mib), "--max-memory", fmt.Sprintf("%dMiB", r.dataLimit()/mib))
	r.cluster.RemovesData = true
	if err != nil {
		return err
	}
	r.missing, r.scratch = r.keys(), nil
	r.client, err = r.cluster.Dial(ctx)
	return err
}

func (r *budgetRun) stop() {
	if r.client != nil {
		r.client.Close()
	}
	if r.cluster != nil {
		r.cluster.Stop()
	}
	r.client, r.cluster = nil, nil
}

// prepare provides a cluster that holds what the load needs, and finds its leader.
func (r *budgetRun) prepare(ctx context.Context, load budgetLoad) error {
	if load.empty {
		r.stop()
	}
	if r.cluster == nil {
		if err := r.start(ctx); err != nil {
			return err
		}
	}
	if err := r.delete(ctx, r.scratch); err != nil {
		return err
	}
	r.scratch = nil
	if !load.empty {
		if err := r.fill(ctx); err != nil {
			return err
		}
	}
	if err := awaitLeaders(ctx, r.cluster); err != nil {
		return err
	}
	r.leader = max(r.observer.leader(ctx, 0), 0)
	r.follower = (r.leader + 1) % budgetNodes
	return nil
}

// fill writes the values that are missing.
func (r *budgetRun) fill(ctx context.Context) error {
	if r.missing == 0 {
		return nil
	}
	if err := r.cluster.Ready(ctx); err != nil { // the nodes may have been full a moment ago
		return err
	}
	writer := keyWriter{addresses: r.cluster.Redis, keys: r.keys(), valueBytes: budgetValueBytes, tls: r.TLS}
	err := writer.write(ctx, r.missing, r.progress)
	r.missing = 0
	return err
}

// freeMemory deletes values of the given total size, so that a load can write the named keys instead.
func (r *budgetRun) freeMemory(ctx context.Context, bytes int64, keys ...string) error {
	var victims []string
	end := min(r.missing+int(bytes/budgetValueBytes), r.keys())
	for ; r.missing < end; r.missing++ {
		victims = append(victims, string(keyNumber(r.missing)))
	}
	r.scratch = append(r.scratch, keys...)
	return r.delete(ctx, victims)
}

func (r *budgetRun) delete(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, 100) {
		if _, err := r.client.Del(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

// measure runs one load. It returns an error only if the load could not start.
func (r *budgetRun) measure(ctx context.Context, load budgetLoad) (BudgetRow, error) {
	limited, cancel := context.WithTimeoutCause(ctx, r.Limit, fmt.Errorf("timed out after %v; see --limit", r.Limit))
	defer cancel()
	if err := r.prepare(limited, load); err != nil {
		return BudgetRow{}, cmp.Or(context.Cause(limited), err)
	}
	running, abort := context.WithCancelCause(limited)
	defer abort(nil)
	watch, err := r.watchPeaks(running, load.name, abort)
	if err != nil {
		return BudgetRow{}, err
	}
	row := BudgetRow{Load: load.name, Budget: int64(r.Budget.Budget), Leader: r.leader + 1, Failures: []string{}}
	r.tally, r.began = &tally{progress: r.progress}, time.Now()
	err = load.run(r, running)
	row.Seconds = time.Since(r.began).Seconds()
	if err == nil {
		err = r.awaitFollowers(running)
	}
	err = cmp.Or(context.Cause(running), err)
	row.Data = r.dataBytes(ctx)
	row.Peaks, row.CPU, err = watch.finish(err)
	row.Queued = r.queued
	row.Operations, row.Errors = r.tally.result()
	row.PerSecond = float64(row.Operations) / row.Seconds
	if err != nil {
		row.Failures = append(row.Failures, err.Error())
	}
	if peak := slices.Max(row.Peaks); peak > row.Budget {
		row.Failures = append(row.Failures, fmt.Sprintf("the peak of %v exceeds the budget", ByteSize(peak)))
	}
	if len(row.Errors) > 0 && !load.mayFail {
		row.Failures = append(row.Failures, "clients got errors instead of backpressure")
	}
	return row, nil
}

// awaitFollowers waits until every node has applied the writes so far, because their memory counts too.
func (r *budgetRun) awaitFollowers(ctx context.Context) error {
	for ; ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
		if r.applied(ctx, budgetNodes, r.client.Map().Partitions()) {
			return nil
		}
		for i := range budgetNodes {
			if r.cluster.Resident(i) == 0 {
				return fmt.Errorf("node %d has exited", i+1)
			}
		}
	}
	return context.Cause(ctx)
}

// dataBytes returns the size of the data on the fullest node that answers.
func (r *budgetRun) dataBytes(ctx context.Context) (most int64) {
	for _, s := range r.views(ctx) {
		var bytes int64
		for _, replica := range s.Replicas {
			bytes += int64(replica.Summary.MemoryBytes)
		}
		most = max(most, bytes)
	}
	return most
}

// ask sends one command to a node on a new connection, and returns the reply as [processes.Conn.Ask] does.
func (r *budgetRun) ask(ctx context.Context, node int, command string) (string, error) {
	c, err := processes.DialAs(ctx, r.cluster.Redis[node], r.TLS, nil)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.Ask(command)
}
