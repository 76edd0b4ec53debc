package driver

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// settleTime is how long the clients continue to work after the faults.
	settleTime = time.Second
	// RecoveryTime is how long a healed cluster may take to serve a command. It allows for TCP's retransmission timer,
	// which has grown during the faults.
	RecoveryTime = time.Minute
	// maxViolations limits a report. The first violation is the most informative.
	maxViolations = 16
)

// A run is the state that all workloads share.
type run struct {
	Config
	Ctx   context.Context
	Start time.Time

	// turn is held by the goroutine that is executing. It protects the other fields, and all state of the workloads.
	turn     sync.Mutex
	last     time.Duration // the newest result of Now
	HealedAt time.Duration // zero during the faults
	Stopped  chan struct{} // closed when the clients must stop working
	known    []Node        // all nodes that the cluster has had
	Report   Report
}

// A Program is the code of a workload.
type Program struct {
	Name string
	// Run starts the workload's clients, waits for them, and checks what they saw.
	Run func(*Workload)
	// Last, unless nil, runs after all workloads have finished.
	Last func(*Workload)
	// Always makes Last run although the configuration does not name the program.
	Always bool
}

// Run runs the programs that config names until the cluster is healed. If ctx ends first, it returns soon, and the
// report has only the violations that were found until then.
func Run(ctx context.Context, config Config, programs []Program) Report {
	r := newRun(ctx, config)
	var running sync.WaitGroup
	r.turn.Lock()
	for _, p := range programs {
		if slices.Contains(config.Workloads, p.Name) {
			w := r.newWorkload(p.Name)
			r.GoIn(&running, func() { p.Run(w) })
		}
	}
	r.Wait(func() {
		select {
		case <-config.Healed:
		case <-ctx.Done():
		}
	})
	r.HealedAt = r.Now()
	r.Sleep(settleTime)
	close(r.Stopped)
	r.turn.Unlock()
	running.Wait()
	for _, p := range programs {
		if p.Last != nil && (p.Always || slices.Contains(config.Workloads, p.Name)) {
			r.GoIn(&running, func() { p.Last(r.newWorkload(p.Name)) })
			running.Wait()
		}
	}
	return r.Report
}

func newRun(ctx context.Context, config Config) *run {
	return &run{
		Config: config, Ctx: ctx, Start: time.Now(), Stopped: make(chan struct{}),
		Report: Report{Calls: map[Outcome]int{}, Succeeded: map[string]int{}, Rejected: map[string]int{}, Met: map[Meeting]int{}},
	}
}

// generator returns a random generator for one purpose. Its numbers do not depend on what is drawn for other purposes.
func (r *run) generator(purpose string) *rand.Rand {
	return rand.New(rand.NewPCG(r.Seed, HashOf(purpose)))
}

// HashOf returns a hash of a text, from which seeds are derived.
func HashOf(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64()
}

// Now returns the time since the start of the run. No two calls return the same time, so times also order the events
// of one simulated instant.
func (r *run) Now() time.Duration {
	r.last = max(r.last+1, time.Since(r.Start))
	return r.last
}

// GoIn runs f in a new goroutine of a group. The goroutine takes turns with all others of the run.
func (r *run) GoIn(group *sync.WaitGroup, f func()) {
	group.Go(func() {
		r.turn.Lock()
		defer r.turn.Unlock()
		f()
	})
}

// Wait lets other goroutines execute while f blocks. The function f must not touch shared state.
func (r *run) Wait(f func()) {
	r.turn.Unlock()
	defer r.turn.Lock()
	f()
}

// Sleep waits for d, or until the run is canceled.
func (r *run) Sleep(d time.Duration) { r.SleepUnless(d, nil) }

// SleepUnless is like Sleep, but also returns when interrupt is closed.
func (r *run) SleepUnless(d time.Duration, interrupt <-chan struct{}) {
	r.Wait(func() {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-interrupt:
		case <-r.Ctx.Done():
		}
	})
}

// Working reports whether clients should begin further operations.
func (r *run) Working() bool {
	select {
	case <-r.Stopped:
		return false
	default:
		return !r.Canceled()
	}
}

func (r *run) healed() bool { return r.HealedAt > 0 }

// Canceled reports whether the run's context has ended.
func (r *run) Canceled() bool { return r.Ctx.Err() != nil }

// Eventually polls a condition until it is true. It returns false if the condition is still false [RecoveryTime] after
// the faults have ended, or if the run is canceled.
func (r *run) Eventually(condition func() bool) bool {
	const firstPause, maxPause = time.Millisecond, time.Second
	began := r.Now()
	for pause := firstPause; !condition(); pause = min(2*pause, maxPause) {
		overdue := r.healed() && r.Now() > max(began, r.HealedAt)+RecoveryTime+maxPause
		if overdue || r.Canceled() {
			return false
		}
		r.Sleep(pause)
	}
	return true
}
