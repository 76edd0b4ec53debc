package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A run is the state of [Run]. One goroutine owns it, and other goroutines reach it through post.
type run struct {
	Config
	ctx        context.Context
	cancel     context.CancelFunc
	events     chan func()
	background sync.WaitGroup
	log        *os.File
	began      time.Time // when the clients started
	activity   func() string
	shownAt    time.Time
	result     *Result
	failure    error // why the run cannot continue

	cluster  *processes.Cluster
	network  *network
	machines []*machine
	nodes    []*node
	program  string // the binary of a new node
	access   *access

	shutdownLimit time.Duration // shorter in tests

	// The clients' goroutines write these reports, so they may be read only after all goroutines have ended.
	redisReport, goReport blackbox.Report

	operator *client.Client
	view     view
	leaders  map[int]ring.NodeID // the last known leader of each group
	samples  []cluster.Sample    // one for each view since the clients started

	// injected is written once, before the clients learn that the faults have ended.
	injected driver.Faults

	faults    []*Fault
	lifts     []func()
	healing   bool
	wiped     bool // a disk was wiped
	added     int  // nodes that faults have added
	minFactor int  // the lowest replication factor that was ever requested
	// unfinished counts what must end before the cluster is healed: unanswered commands of the operator, the rolling
	// upgrade, and nodes on a wrong disk.
	unfinished int
}

func newRun(ctx context.Context, c Config) *run {
	r := &run{
		Config: c, events: make(chan func()), program: cmp.Or(c.From, c.Program),
		leaders: map[int]ring.NodeID{}, minFactor: c.Plan.Cluster.Replication, shutdownLimit: shutdownLimit,
		result: &Result{Config: c, timeline: newTimeline(c.Plan.Duration)},
	}
	r.ctx, r.cancel = context.WithCancel(ctx)
	r.network = newNetwork(r.ctx, c.Plan)
	r.cluster = &processes.Cluster{Data: c.Dir, Flags: serveFlags(c.Plan), Prepare: func(_ int, cmd *exec.Cmd) { isolateCommand(cmd) }}
	return r
}

// close ends all processes and goroutines, and completes the result.
func (r *run) close() {
	r.result.Ended = r.now()
	r.cancel()
	for _, n := range r.nodes {
		r.kill(n)
	}
	r.background.Wait()
	r.network.running.Wait()
	r.log.Close()

	result := r.result
	result.Faults = r.faults
	result.Calls, result.Pauses = result.timeline.calls, r.redisReport.Pauses
	result.Violations = slices.Concat(result.Violations, r.redisReport.Violations, r.goReport.Violations)
	if result.Complete {
		result.Unchecked = slices.Concat(r.redisReport.Vacuous, r.goReport.Vacuous)
		if len(result.checkedWorkloads()) == 0 {
			result.Missing = append(result.Missing, "a workload that did enough to be checked")
		}
	}
	for i := range result.Violations {
		result.Violations[i].At = result.Violations[i].At.Round(time.Millisecond)
	}
	slices.SortStableFunc(result.Violations, func(a, b check.Violation) int { return cmp.Compare(a.At, b.At) })
}

// now returns the time since the clients started, or zero before that.
func (r *run) now() time.Duration {
	if r.began.IsZero() {
		return 0
	}
	return time.Since(r.began)
}

// post makes the run's goroutine call f, unless the run ends first.
func (r *run) post(f func()) {
	select {
	case r.events <- f:
	case <-r.ctx.Done():
	}
}

// after makes the run's goroutine call f after d.
func (r *run) after(d time.Duration, f func()) { time.AfterFunc(d, func() { r.post(f) }) }

// when makes the run's goroutine call f once done returns true, or when the limit has passed.
func (r *run) when(done func() bool, limit time.Duration, f func()) {
	const pollEvery = 20 * time.Millisecond
	if done() || limit <= 0 {
		f()
		return
	}
	r.after(pollEvery, func() { r.when(done, limit-pollEvery, f) })
}

const (
	forever       time.Duration = math.MaxInt64
	progressEvery               = 100 * time.Millisecond
)

func never() bool { return false }

// until handles events until done returns true, and reports whether that happened within the limit.
func (r *run) until(done func() bool, limit time.Duration) bool {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for !done() {
		select {
		case f := <-r.events:
			f()
		case <-tick.C:
		case <-timeout.C:
			return false
		case <-r.ctx.Done():
			return false
		}
		if time.Since(r.shownAt) >= progressEvery {
			r.shownAt = time.Now()
			r.Progress(r.activity())
		}
	}
	return true
}

// await handles events until problem returns nil. If the limit is reached first, it returns the last problem.
func (r *run) await(problem func() error, limit time.Duration) (err error) {
	r.until(func() bool {
		err = problem()
		return err == nil
	}, limit)
	return err
}

// abort ends the run if err is not nil. Errors that follow from the end of the run are ignored.
func (r *run) abort(err error) {
	if err != nil && r.ctx.Err() == nil {
		r.failure = err
		r.logf("cannot continue: %v", err)
		r.cancel()
	}
}

func (r *run) violate(rule, format string, args ...any) {
	v := check.Violation{Check: rule, At: r.now(), Text: fmt.Sprintf(format, args...)}
	r.result.Violations = append(r.result.Violations, v)
	r.logf("violation of %s: %s", v.Check, v.Text)
}

// logf writes a line to the log. It has the wall clock time, as the nodes' logs do, and the time of the run.
func (r *run) logf(format string, args ...any) {
	fmt.Fprintf(r.log, "%s %8.3fs  %s\n", time.Now().Format("15:04:05.000"), r.now().Seconds(), fmt.Sprintf(format, args...))
}
