package shrink_test

import (
	"context"
	"reflect"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/shrink"
)

// hopeless is a scenario that never makes progress, because a message takes longer than an election timeout.
const hopeless = `
name: hopeless
claim: A cluster whose messages come too late elects no leader.
duration: 2s
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 2, keys: 3, pause: 10ms, reads: 0.5}
network: {latency: 30s}
disk: {sync: 1ms}
`

// failing returns the failure of a run of hopeless.
func failing(t *testing.T) shrink.Failure {
	t.Helper()
	s, err := plan.ParseScenario("hopeless.yaml", []byte(hopeless))
	if err != nil {
		t.Fatal(err)
	}
	r := cluster.Environment{}.RunUntilViolation(plan.Draw(s, 1))
	if r.Verdict != check.Violated {
		t.Fatalf("the verdict is %v", r.Verdict)
	}
	return shrink.FailureOf(r)
}

func TestRunner(t *testing.T) {
	known := failing(t)
	minimize := func(ctx context.Context, workers int) (plan.Plan, int) {
		runs := 0
		p := shrink.Runner{Workers: workers}.Minimize(ctx, known, func(p shrink.Progress) { runs = p.Runs })
		return p, runs
	}
	t.Run("any number of workers finds the same", func(t *testing.T) {
		one, _ := minimize(t.Context(), 1)
		if many, _ := minimize(t.Context(), 5); !reflect.DeepEqual(one, many) {
			t.Errorf("one worker finds\n%s\nfive find\n%s", one.Encode(), many.Encode())
		}
		if one.Duration >= known.Plan.Duration {
			t.Errorf("it takes %v, before %v", one.Duration, known.Plan.Duration)
		}
		again := cluster.Environment{}.RunUntilViolation(one)
		if len(again.Violations) == 0 || again.Violations[0].Signature() != known.Signature {
			t.Errorf("what is left fails with %v, want %s", again.Violations, known.Signature)
		}
	})
	t.Run("interrupted", func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		interrupt()
		if p, runs := minimize(ctx, 2); runs > 0 || shrink.SizeOf(p) != shrink.SizeOf(known.Plan) {
			t.Errorf("after %d runs %v is left of %v", runs, shrink.SizeOf(p), shrink.SizeOf(known.Plan))
		}
	})
}
