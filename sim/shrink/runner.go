package shrink

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Runner minimizes plans by simulating smaller plans, several at a time. The degree of parallelism does not affect
// the result.
type Runner struct {
	Environment cluster.Environment
	Workers     int
}

// Minimize calls [Minimize] for the violation of a run. If ctx is done, it returns the smallest plan so far.
func (r Runner) Minimize(ctx context.Context, known Failure, report func(Progress)) plan.Plan {
	s := search{ctx: ctx, workers: r.Workers, env: r.Environment.Until(ctx), known: known}
	return Minimize(known, s.firstThatFails, report)
}

// FailureOf returns the Failure for a run that has a violation. Its plan lists the operations that were run, so that
// they count toward its size.
func FailureOf(r cluster.Report) Failure {
	f := Failure{Plan: r.Plan, Signature: r.Violations[0].Signature(), At: r.Violations[0].At, Done: r.Done}
	if len(f.Plan.Work.Only) == 0 {
		f.Plan.Work.Only = r.Done
	}
	return f
}

// A search runs plans for [Minimize].
type search struct {
	ctx     context.Context
	workers int
	env     cluster.Environment
	known   Failure // the failure of the smallest plan so far
}

// firstThatFails is a [Test]. Once ctx is done, it reports that no plan fails.
func (s *search) firstThatFails(plans iter.Seq[plan.Plan]) (int, Failure) {
	if s.ctx.Err() != nil {
		return -1, Failure{}
	}
	tried := 0
	for batch := range batches(plans, s.workers) {
		for i, f := range s.run(batch) {
			if f != nil {
				s.known = *f
				return tried + i, *f
			}
		}
		tried += len(batch)
		if s.ctx.Err() != nil {
			break
		}
	}
	return -1, Failure{}
}

// run runs plans in parallel, and returns the failure of each, or nil for a plan that passes.
func (s *search) run(plans []plan.Plan) []*Failure {
	failures := make([]*Failure, len(plans))
	var workers sync.WaitGroup
	for i, p := range plans {
		workers.Go(func() {
			q := cluster.Search{Environment: s.env, Signature: s.known.Signature, Deadline: deadline(s.known, p)}
			if r, ended := campaign.Await(s.ctx, func() cluster.Report { return q.Run(p) }); ended && q.Found(r) {
				f := FailureOf(r)
				failures[i] = &f
			}
		})
	}
	workers.Wait()
	return failures
}

// deadline returns the simulated time by which a plan must reproduce the known failure. The failure may take half as
// long again as before, counted from the start of the run, or from the end of the faults if that is earlier than the
// failure. Later failures are not worth the time to wait for.
func deadline(known Failure, p plan.Plan) time.Duration {
	healed := max(known.At-known.Plan.Duration, 0)
	return min(known.At+known.At/2, p.Duration+healed+healed/2) + time.Second
}

// batches yields up to n items at a time.
func batches[T any](items iter.Seq[T], n int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var batch []T
		for item := range items {
			if batch = append(batch, item); len(batch) == n {
				if !yield(batch) {
					return
				}
				batch = nil
			}
		}
		if len(batch) > 0 {
			yield(batch)
		}
	}
}
