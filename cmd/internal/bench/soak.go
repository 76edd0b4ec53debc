package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// Soak runs a mixed load with restarts for a long time, and checks that nothing drifts. Its fields are the flags of
// "bench soak".
type Soak struct {
	Duration   time.Duration
	Window     time.Duration
	Rate       int // commands per second
	Generation int // MiB
	Snapshots  int // MiB
	Tolerances
	Options
}

const (
	soakNodes = 3
	// restartEvery is the number of windows from one restart to the next. Most windows have none, so that the median
	// latency of the windows does not depend on failovers.
	restartEvery = 3
	// soakSampleEvery is the interval between two samples of a node's memory and disk use.
	soakSampleEvery = 200 * time.Millisecond
)

// A SoakWindow holds the measurements of one window.
type SoakWindow struct {
	Elapsed   float64 `json:"elapsedSeconds"` // at the end of the window
	Restart   string  `json:"restart,omitempty"`
	Commands  int     `json:"commands"` // that have succeeded
	PerSecond float64 `json:"perSecond"`
	Errors    int     `json:"errors"`
	Messages  int     `json:"messages"` // that subscribers have received
	P50       float64 `json:"p50ms"`
	P99       float64 `json:"p99ms"`
	CPU       float64 `json:"cpuMicrosPerCommand"` // of all nodes together
	// Resident and Disk are the peaks of each node.
	Resident [soakNodes]int64 `json:"residentBytes"`
	Disk     [soakNodes]int64 `json:"diskBytes"`
}

// A SoakSummary ends the report.
type SoakSummary struct {
	Drifts     []Drift      `json:"drifts"`
	Increments int          `json:"acknowledgedIncrements"`
	Errors     []ErrorCount `json:"errors"`
	Failures   []string     `json:"failures"`
}

// Measure runs the benchmark and prints its report to out. It fails if the summary has a failure.
func (f *Soak) Measure(ctx context.Context, out, progress io.Writer) error {
	serve := []string{"--journal-generation", strconv.Itoa(f.Generation), "--snapshot-every", strconv.Itoa(f.Snapshots)}
	t, err := (&Throughput{Options: f.Options, serve: serve}).startCluster(ctx, soakNodes, f.Partitions, true)
	if err != nil {
		return err
	}
	defer t.stop()
	load := startSoakLoad(ctx, t, f.Rate)
	defer load.stop()
	run := &soakRun{cluster: t.cluster, load: load, began: time.Now()}
	run.takeCPU()

	count := int(f.Duration / f.Window)
	fmt.Fprintf(progress, "Running %d windows of %v. Node 1 is never restarted.\n", count, f.Window)
	if !f.JSON {
		printLine(out, soakColumn, "elapsed", "restart", "commands/s", "errors", "p50 ms", "p99 ms", "CPU µs", "RSS MiB", "disk MiB")
	}
	var windows []SoakWindow
	for i := range count {
		w, err := run.window(ctx, f.Window, i%restartEvery == 1)
		if err != nil {
			return err
		}
		windows = append(windows, w)
		f.printWindow(out, w)
	}
	load.stop()
	if err := load.checkCounters(ctx); err != nil {
		return err
	}
	summary := f.summarize(windows, load)
	f.printSummary(out, summary)
	if len(summary.Failures) > 0 {
		return errors.New(strings.Join(summary.Failures, "; "))
	}
	return nil
}

// A soakRun restarts and observes the nodes.
type soakRun struct {
	cluster  *processes.Cluster
	load     *soakLoad
	began    time.Time
	restarts int
	cpu      [soakNodes]time.Duration // each process's CPU time at the last call of takeCPU
}

// window measures for the given time. If restarts is true, it begins with a restart.
func (r *soakRun) window(ctx context.Context, length time.Duration, restarts bool) (w SoakWindow, err error) {
	began := time.Now()
	var cpu time.Duration
	if restarts {
		cpu = r.takeCPU()
		if w.Restart, err = r.restart(ctx, length/20); err != nil {
			return w, err
		}
	}
	for remaining := length; remaining > 0; remaining = length - time.Since(began) {
		sleep(ctx, min(soakSampleEvery, remaining))
		if err := errors.Join(ctx.Err(), r.load.failure(), r.sample(&w)); err != nil {
			return w, err
		}
	}
	cpu += r.takeCPU()
	seen := r.load.take()
	slices.Sort(seen.latencies)
	w.Elapsed = time.Since(r.began).Seconds()
	w.Commands, w.Errors, w.Messages = len(seen.latencies), seen.errors, seen.messages
	w.PerSecond = float64(w.Commands) / time.Since(began).Seconds()
	w.P50, w.P99 = quantile(seen.latencies, 0.50), quantile(seen.latencies, 0.99)
	w.CPU = float64(cpu.Microseconds()) / float64(max(w.Commands, 1))
	return w, nil
}

// restart stops node 2 or 3 for a while, with SIGKILL and SIGTERM in turn, and returns a description.
func (r *soakRun) restart(ctx context.Context, downtime time.Duration) (string, error) {
	node := 1 + r.restarts/2%2
	verb, signal := "kill", syscall.SIGKILL
	if r.restarts%2 == 1 {
		verb, signal = "stop", syscall.SIGTERM
	}
	r.restarts++
	r.cluster.End(node, signal)
	r.cpu[node] = 0
	sleep(ctx, downtime)
	if err := r.cluster.Start(node); err != nil {
		return "", err
	}
	if err := r.cluster.Ready(ctx); err != nil {
		return "", fmt.Errorf("after restarting node %d: %w", node+1, err)
	}
	return fmt.Sprint(verb, " ", node+1), nil
}

// sample raises the peaks of a window.
func (r *soakRun) sample(w *SoakWindow) error {
	for i := range soakNodes {
		resident := r.cluster.Resident(i)
		if resident == 0 {
			return fmt.Errorf("node %d has exited, or this system does not report its memory in /proc", i+1)
		}
		disk, err := footprintOf(r.cluster.Dir(i))
		if err != nil {
			return err
		}
		w.Resident[i] = max(w.Resident[i], resident)
		w.Disk[i] = max(w.Disk[i], disk.Journal+disk.Snapshots)
	}
	return nil
}

// takeCPU returns the CPU time that the nodes have used since the previous call.
func (r *soakRun) takeCPU() (used time.Duration) {
	for i, before := range r.cpu {
		r.cpu[i] = r.cluster.CPUOf(i)
		used += r.cpu[i] - before
	}
	return used
}

// transientErrors are the kinds of errors that a restart or a busy machine may cause.
var transientErrors = []string{"connection", "CLUSTERDOWN", "LOADING", "OVERLOADED", "UNKNOWN"}

func (f *Soak) summarize(windows []SoakWindow, load *soakLoad) SoakSummary {
	s := SoakSummary{Drifts: f.drifts(windows), Increments: load.increments(), Failures: []string{}}
	fail := func(format string, args ...any) { s.Failures = append(s.Failures, fmt.Sprintf(format, args...)) }
	_, s.Errors = load.errors.result()
	for _, e := range s.Errors {
		if !slices.Contains(transientErrors, e.Kind) {
			fail("%d commands failed with an unexpected error, such as %q", e.Count, e.Example)
		}
	}
	for _, w := range windows {
		if w.Commands == 0 {
			fail("no command succeeded in the window that ended after %.0f s", w.Elapsed)
		}
	}
	_, last := comparedQuarters(windows)
	if !slices.ContainsFunc(last, func(w SoakWindow) bool { return w.Messages > 0 }) {
		fail("subscribers received no message in the last quarter")
	}
	for _, d := range s.Drifts {
		if d.Drifted {
			fail("%s drifted from %.2f to %.2f, above the limit of %.2f", d.Figure, d.Early, d.Last, d.Limit)
		}
	}
	return s
}

const soakColumn = 12

func (f *Soak) printWindow(out io.Writer, w SoakWindow) {
	if f.JSON {
		_ = json.NewEncoder(out).Encode(w) // a failed write cancels ctx
		return
	}
	byNode := func(bytes [soakNodes]int64) string {
		return fmt.Sprintf("%d/%d/%d", bytes[0]/mib, bytes[1]/mib, bytes[2]/mib)
	}
	printLine(out, soakColumn, time.Duration(w.Elapsed)*time.Second, w.Restart, figure("%.0f", w.PerSecond), w.Errors,
		figure("%.2f", w.P50), figure("%.2f", w.P99), figure("%.0f", w.CPU), byNode(w.Resident), byNode(w.Disk))
}

func (f *Soak) printSummary(out io.Writer, s SoakSummary) {
	if f.JSON {
		_ = json.NewEncoder(out).Encode(map[string]SoakSummary{"summary": s})
		return
	}
	const width = 20
	fmt.Fprintln(out)
	printLine(out, width, "figure", "second quarter", "last quarter", "limit", "verdict")
	for _, d := range s.Drifts {
		verdict := "steady"
		if d.Drifted {
			verdict = "drifted"
		}
		printLine(out, width, d.Figure, figure("%.2f", d.Early), figure("%.2f", d.Last), figure("%.2f", d.Limit), verdict)
	}
	fmt.Fprintf(out, "\nNone of %d acknowledged increments was lost.\n", s.Increments)
	for _, e := range s.Errors {
		fmt.Fprintf(out, "%d errors such as %q\n", e.Count, e.Example)
	}
}
