package campaign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// brief is a short scenario that passes.
const brief = `
name: brief
claim: Campaigns need runs to count.
duration: 100ms
cluster: {nodes: 1..3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 10ms, reads: 0.5}
network: {latency: 1ms}
disk: {sync: 1ms}
`

// vacuous requests message loss at such a low rate that none occurs.
const vacuous = `
name: vacuous
claim: A run in which the faults it asked for did not happen is not a pass.
duration: 300ms
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 10ms, reads: 0.5}
network: {latency: 1ms, loss: 0.0000000001}
disk: {sync: 1ms}
`

// briefCampaign returns a runner for some seeds of the scenarios brief and vacuous.
func briefCampaign(t *testing.T, seeds int) Runner {
	t.Helper()
	work := Work{First: 1, Seeds: seeds, Shard: Shard{Of: 1}}
	for _, text := range []string{brief, vacuous} {
		s, err := plan.ParseScenario("test.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		work.Scenarios = append(work.Scenarios, Scenario{Name: s.Name, Scenario: s})
	}
	return Runner{Work: work, Workers: 2, Repeater: honest{}}
}

// runAll runs a campaign to its end, and returns the summary.
func runAll(t *testing.T, r Runner) *Summary {
	t.Helper()
	sum, err := r.Run(t.Context(), func(Outcome) {}, time.Hour, func(*Summary) {})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

func TestAnyNumberOfWorkers(t *testing.T) {
	if testing.Short() {
		t.Skip("runs four campaigns")
	}
	text := func(workers, enough int) string {
		r := briefCampaign(t, 12)
		r.Workers, r.StopAfter, r.Repeat = workers, enough, 0.2
		sum := runAll(t, r)
		sum.Real, sum.SpeedUp = 0, 0
		var out bytes.Buffer
		sum.Print(&out)
		return out.String()
	}
	for _, enough := range []int{0, 3} {
		if one, many := text(1, enough), text(7, enough); one != many {
			t.Errorf("one worker printed\n%s\nseven workers printed\n%s", one, many)
		}
	}
}

func TestStopAfter(t *testing.T) {
	r := briefCampaign(t, 1000)
	r.StopAfter = 3
	sum := runAll(t, r)
	if sum.End != Enough || sum.Failing() != 3 || sum.Runs != 6 {
		t.Errorf("it ended as %q after %d runs, of which %d failed", sum.End, sum.Runs, sum.Failing())
	}
}

func TestLimit(t *testing.T) {
	r := briefCampaign(t, 0)
	r.Limit = 300 * time.Millisecond
	if sum := runAll(t, r); sum.End != TimeUp || sum.Runs == 0 {
		t.Errorf("it ended as %q after %d runs", sum.End, sum.Runs)
	}
}

// honest repeats plans unchanged, in this process.
type honest struct{}

func (honest) Hash(_ context.Context, p plan.Plan) (uint64, error) {
	return (cluster.Environment{}).Run(p).Hash, nil
}

func (honest) Trace(_ context.Context, p plan.Plan, read func(io.Reader) error) error {
	var trace bytes.Buffer
	if err := WriteTrace(&trace, (cluster.Environment{}), p); err != nil {
		return err
	}
	return read(&trace)
}

// restless changes the plans of one seed before it repeats them.
type restless struct {
	honest
	seed sim.Seed
}

func (r restless) bend(p plan.Plan) plan.Plan {
	if p.Seed == r.seed {
		p.Network.Latency *= 2
	}
	return p
}

func (r restless) Hash(ctx context.Context, p plan.Plan) (uint64, error) {
	return r.honest.Hash(ctx, r.bend(p))
}

func (r restless) Trace(ctx context.Context, p plan.Plan, read func(io.Reader) error) error {
	return r.honest.Trace(ctx, r.bend(p), read)
}

func TestRepeatDiffers(t *testing.T) {
	r := briefCampaign(t, 3)
	r.Work.Scenarios = r.Work.Scenarios[:1]
	r.Repeat, r.Repeater = 1, restless{seed: 2}
	sum := runAll(t, r)
	if sum.Repeated != 3 || sum.Verdict() != check.Violated || len(sum.Failures) != 1 {
		t.Fatalf("%d runs were repeated, the verdict is %v, %d distinct failures", sum.Repeated, sum.Verdict(), len(sum.Failures))
	}
	f := sum.Failures[0]
	if f.Kind != Nondeterminism || f.Seed != 2 || !strings.Contains(f.Texts[0], "two runs of the same plan diverge at event ") {
		t.Errorf("the failure is reported as %+v", f)
	}
}

// moody returns a wrong hash, but a correct trace. It imitates a difference that does not occur again.
type moody struct{ honest }

func (moody) Hash(context.Context, plan.Plan) (uint64, error) { return 7, nil }

// A difference is reported even if it cannot be reproduced.
func TestRepeatDiffersOnce(t *testing.T) {
	r := briefCampaign(t, 1)
	r.Repeat, r.Repeater = 0.01, moody{}
	sum := runAll(t, r)
	if len(sum.Failures) != 2 || !strings.Contains(sum.Failures[0].Texts[0], "had the traces") {
		t.Errorf("the failure is reported as %+v", sum.Failures)
	}
}

// absent is a repeater that cannot be started.
type absent struct{ honest }

func (absent) Hash(context.Context, plan.Plan) (uint64, error) {
	return 0, errors.New("no such program")
}

func TestRepeatFails(t *testing.T) {
	r := briefCampaign(t, 0)
	r.Repeat, r.Repeater = 0.05, absent{}
	sum, err := r.Run(t.Context(), func(Outcome) {}, time.Hour, func(*Summary) {})
	if err == nil || !strings.Contains(err.Error(), "no such program; use --repeat 0 to skip") || sum.End != Broken {
		t.Errorf("it ended as %q with %v", sum.End, err)
	}
}

func TestPanicNamesRun(t *testing.T) {
	r := briefCampaign(t, 1)
	r.Work.Scenarios[0].Scenario = plan.Scenario{} // it is not valid
	defer func() {
		const want = "understudy sim replay brief --seed 1: "
		if broken := fmt.Sprint(recover()); !strings.HasPrefix(broken, want) {
			t.Errorf("the panic is %q, want %q", broken, want)
		}
	}()
	_, _ = r.runOne(t.Context(), 0)
}

func TestInterrupt(t *testing.T) {
	r := briefCampaign(t, 0)
	r.Work.Scenarios = r.Work.Scenarios[:1]
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	sum, err := r.Run(ctx, func(Outcome) {}, time.Millisecond, func(sum *Summary) {
		if sum.Runs >= 5 {
			cancel()
		}
	})
	if err != nil || sum.End != Interrupted || sum.Runs < 5 || sum.Verdict() != check.Inconclusive {
		t.Errorf("after %d runs: %q, %v, %v", sum.Runs, sum.End, sum.Verdict(), err)
	}
}

func TestAwait(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	for _, c := range []struct {
		name string
		work func() int
		want bool
	}{
		{"done", func() int { return 7 }, true},
		{"endless", func() int { <-t.Context().Done(); return 7 }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, ended := Await(ctx, c.work); ended != c.want || (ended && got != 7) {
				t.Errorf("%d, %v", got, ended)
			}
		})
	}
}

// A slowContext has ended, but has not canceled its children yet. Every canceled context passes through this state.
type slowContext struct{ context.Context }

func (slowContext) Value(any) any                { return nil }
func (slowContext) AfterFunc(func()) func() bool { return func() bool { return true } }

func TestInterruptBeforeChildContextsEnd(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	sum, err := briefCampaign(t, 1000).Run(slowContext{ctx}, func(Outcome) {}, time.Millisecond, func(*Summary) { interrupt() })
	if sum.End != Interrupted || err != nil {
		t.Errorf("the campaign ended with %q and %v, want %q", sum.End, err, Interrupted)
	}
}
