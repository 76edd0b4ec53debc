package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestSearchEndsEarly(t *testing.T) {
	skipIfShort(t)
	p := plan.Draw(leaderCrashes, 1)
	whole := Run(p)
	if whole.Verdict != check.Pass {
		t.Fatal(whole)
	}
	var before time.Duration
	for _, rule := range []string{check.Progress, check.Convergence, check.TermsAtRest} {
		at := Search{Signature: rule + ": # of #"}.Run(p).Simulated
		if at < before || at > whole.Simulated {
			t.Errorf("a search for %s takes until %v; the one before took until %v, and the whole run takes %v", rule, at, before, whole.Simulated)
		}
		before = at
	}
	if at := (Search{Signature: check.Progress + ": # of #"}).Run(p).Simulated; at >= whole.Simulated-idleTime {
		t.Errorf("after progress was made the run goes on to %v of %v", at, whole.Simulated)
	}
	if at := (Search{Signature: check.ElectionSafety + ": #", Deadline: 2 * time.Second}).Run(p).Simulated; at > 3*time.Second {
		t.Errorf("a search with a deadline of 2s takes until %v", at)
	}
}

func TestSearchFindsViolation(t *testing.T) {
	p := plan.Draw(leaderCrashes, 1)
	p.Strikes, p.Duration, p.Network.Latency = nil, time.Second, 10*time.Second
	want := Run(p).Violations[0]
	if want.Check != check.Progress {
		t.Fatalf("a cluster without a leader: %v", want)
	}
	finds := func(q Search) (check.Violation, bool) {
		r := q.Run(p)
		if !q.Found(r) {
			return check.Violation{}, false
		}
		return r.Violations[0], true
	}
	if v, found := finds(Search{Signature: want.Signature()}); !found || v.At != want.At {
		t.Errorf("found %v: %v; a run finds %v", found, v, want)
	}
	if v, found := finds(Search{Signature: want.Signature(), Deadline: want.At - time.Second}); found {
		t.Errorf("found after its time: %v", v)
	}
	if v, found := finds(Search{Signature: check.Convergence + ": #"}); found {
		t.Errorf("took for a lack of convergence: %v", v)
	}
}

func TestFlood(t *testing.T) {
	r := newRun(plan.Draw(leaderCrashes, 1))
	defer r.closeFiles()
	r.build(nil)
	happen := func(events int) {
		for range events {
			r.world.Send(actors.Ref{Node: 1, Name: "missing"}, struct{}{})
		}
	}
	for range 3 { // three seconds, each with the maximum number of events
		if r.over() {
			t.Fatalf("over after %d events: %v", r.world.Events(), r.violations)
		}
		happen(floodEvents / 2)
		r.world.Run(time.Second)
	}
	r.over()
	happen(floodEvents + 1)
	if !r.over() || len(r.violations) != 1 || r.violations[0].Check != check.FloodsEnd {
		t.Errorf("the flood was not noticed: %v", r.violations)
	}
	r.over()
	if len(r.violations) != 1 {
		t.Errorf("it was noticed twice: %v", r.violations)
	}
}
