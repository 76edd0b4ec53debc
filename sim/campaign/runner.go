package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Runner executes the runs of a campaign in parallel. Neither the number of workers nor their speed affects the
// results of the runs that finish.
type Runner struct {
	Work        Work
	Workers     int
	Environment cluster.Environment
	Limit       time.Duration // real time after which no new run starts; 0 means no limit
	StopAfter   int           // number of failed runs after which to stop; 0 means no limit
	Repeat      float64       // fraction of runs to repeat as a determinism check
	Repeater    Repeater
}

// A Repeater runs plans a second time, usually in another process. Anything that differs there, such as memory
// addresses, must not affect the trace.
type Repeater interface {
	// Hash returns the hash of the trace of a plan.
	Hash(context.Context, plan.Plan) (uint64, error)
	// Trace runs a plan and passes its trace to read, in the format of [WriteTrace].
	Trace(ctx context.Context, p plan.Plan, read func(io.Reader) error) error
}

// InterruptTimeout is how long an interrupted campaign waits for work that cannot be canceled, such as the
// linearizability check.
const InterruptTimeout = 500 * time.Millisecond

// Await returns the result of work. It returns false if work is still running [InterruptTimeout] after ctx has ended.
func Await[T any](ctx context.Context, work func() T) (result T, ended bool) {
	done := make(chan T, 1)
	go func() { done <- work() }()
	select {
	case result = <-done:
		return result, true
	case <-ctx.Done():
	}
	select {
	case result = <-done:
		return result, true
	case <-time.After(InterruptTimeout):
		return result, false
	}
}

// maxAhead limits the number of later runs that may start while an earlier, slow run has not been counted yet.
const maxAhead = 4096

// The reasons for which a campaign stops early.
var (
	errTimeUp = errors.New("the time limit was reached")
	errEnough = errors.New("enough runs failed")
)

// Run executes the campaign and returns its summary. It also returns an error if the campaign is [Broken]. Outcomes are
// counted in the order of the work. Run calls failed for the first run with each failure signature, and calls tick at
// the interval every. The callbacks never run concurrently.
func (r Runner) Run(ctx context.Context, failed func(Outcome), every time.Duration, tick func(*Summary)) (*Summary, error) {
	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if r.Limit > 0 {
		alarm := time.AfterFunc(r.Limit, func() { stop(errTimeUp) })
		defer alarm.Stop()
	}
	began, sum := time.Now(), NewSummary(r.Work)
	turns := make(chan struct{}, maxAhead)
	done := r.startWorkers(ctx, working, stop, turns)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	next, early := 0, map[Run]Outcome{} // outcomes that wait for earlier runs to finish
	interrupted, late := ctx.Done(), (<-chan time.Time)(nil)
	for more := true; more; {
		select {
		case <-ticker.C:
			tick(sum)
		case <-interrupted:
			interrupted, late = nil, time.After(InterruptTimeout)
		case <-late:
			more = false
		case o, some := <-done:
			if more = some; !more {
				break
			}
			for early[o.Run] = o; next < r.Work.Len(); next++ {
				o, ready := early[r.Work.At(next)]
				if !ready {
					break
				}
				delete(early, o.Run)
				<-turns
				if r.StopAfter > 0 && sum.Failing() >= r.StopAfter {
					continue // whether this run was started depends on the machine's speed
				}
				if sum.Add(o) {
					failed(o)
				}
				if r.StopAfter > 0 && sum.Failing() == r.StopAfter {
					stop(errEnough)
				}
			}
		}
	}
	if err := ctx.Err(); err != nil { // the workers can see the end of ctx before it has reached its children
		stop(err)
	}
	end, err := r.end(working, next)
	sum.Finish(time.Since(began), end)
	return sum, err
}

// end returns why the campaign ended, given the number of finished runs.
func (r Runner) end(working context.Context, done int) (End, error) {
	switch cause := context.Cause(working); {
	case errors.Is(cause, errEnough):
		return Enough, nil
	case done == r.Work.Len():
		return Complete, nil
	case errors.Is(cause, errTimeUp):
		return TimeUp, nil
	case errors.Is(cause, context.Canceled), errors.Is(cause, context.DeadlineExceeded):
		return Interrupted, nil
	default:
		return Broken, cause
	}
}

// startWorkers starts the workers and returns their outcomes. It puts a token into turns for each run that it starts,
// and the caller must remove one for each outcome that it counts. When working ends, no new run starts. When ctx ends,
// the outcomes of unfinished runs are dropped as well.
func (r Runner) startWorkers(ctx, working context.Context, stop context.CancelCauseFunc, turns chan<- struct{}) <-chan Outcome {
	next := make(chan int)
	done := make(chan Outcome)
	var workers sync.WaitGroup
	for range r.Workers {
		workers.Go(func() {
			for i := range next {
				o, err := r.runOne(ctx, i)
				if ctx.Err() != nil {
					return
				}
				if err != nil {
					stop(err)
				}
				done <- o
			}
		})
	}
	go func() {
		defer close(done)
		defer workers.Wait()
		defer close(next)
		for i := 0; i < r.Work.Len() && working.Err() == nil; i++ {
			select {
			case turns <- struct{}{}:
				select {
				case next <- i:
				case <-ctx.Done():
				}
			case <-working.Done():
			}
		}
	}()
	return done
}

// runOne executes run i, and repeats it with the [Repeater] if [Repeats] selects it.
func (r Runner) runOne(ctx context.Context, i int) (Outcome, error) {
	run := r.Work.At(i)
	defer func() {
		if broken := recover(); broken != nil {
			panic(fmt.Sprintf("%s: %v", r.Work.Replay(run), broken)) // the simulator itself is broken
		}
	}()
	began, env := time.Now(), r.Environment.Until(ctx)
	p := r.Work.Plan(run)
	report := env.Run(p)
	drawn := plan.Exemptions(r.Work.Scenarios[run.Scenario].Scenario, run.Seed)
	report.Exemptions = slices.Compact(slices.Sorted(slices.Values(slices.Concat(report.Exemptions, drawn))))
	o := NewOutcome(run, report, time.Since(began))
	if ctx.Err() != nil || !Repeats(i, r.Repeat) {
		return o, nil
	}
	difference, err := repeat(ctx, env, r.Repeater, p, report.Hash)
	if err != nil {
		return o, fmt.Errorf("cannot repeat the run '%s' in another process: %w; use --repeat 0 to skip the determinism check", r.Work.Replay(run), err)
	}
	o.Repeated, o.Difference = true, difference
	return o, nil
}

// maxComparisons limits the attempts to find the first event at which two runs differ. If nondeterminism is rare, the
// two runs of one attempt may be identical.
const maxComparisons = 4

// repeat runs a plan again with the Repeater. If the trace does not have the given hash, it returns a violation that
// describes the difference.
func repeat(ctx context.Context, env cluster.Environment, other Repeater, p plan.Plan, hash uint64) (*check.Violation, error) {
	again, err := other.Hash(ctx, p)
	if err != nil || again == hash {
		return nil, err
	}
	for range maxComparisons {
		var found *check.Violation
		err := other.Trace(ctx, p, func(trace io.Reader) (err error) {
			found, err = CompareTrace(env, p, trace)
			return err
		})
		if err != nil || found != nil {
			return found, err
		}
	}
	return &check.Violation{Check: Nondeterminism, Text: fmt.Sprintf(
		"two runs of the same plan had the traces %016x and %016x, but %d further runs were identical", hash, again, 2*maxComparisons)}, nil
}
