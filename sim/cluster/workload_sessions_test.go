package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// sessionRun returns a short run of sessions without faults, in which change modifies messages in transit.
func sessionRun(change func(actors.Message) actors.Message) *run { return seededSessionRun(1, change) }

func seededSessionRun(seed sim.Seed, change func(actors.Message) actors.Message) *run {
	p := plan.Draw(leaderCrashes, seed)
	p.Duration, p.Strikes, p.Work.Sessions = 3*time.Second, nil, 1
	r := newRun(p)
	r.parts.codec, r.parts.noDirectReads = tamper(change), true
	return r
}

// Routers avoid the followers that probably lag, so not every run has a read that returns an outdated value.
func TestSessionsNoticeAForgottenPosition(t *testing.T) {
	const seeds = 8
	forget := func(m actors.Message) actors.Message {
		if q, is := m.(message.Request); is && q.Reached != 0 {
			q.Reached = 1
			return q
		}
		return m
	}
	isInconsistent := func(v check.Violation) bool { return v.Check == check.SequentialConsistency }
	for seed := sim.Seed(1); seed <= seeds; seed++ {
		if slices.ContainsFunc(seededSessionRun(seed, forget).execute(nil).Violations, isInconsistent) {
			t.Log("found with seed", seed)
			return
		}
	}
	t.Errorf("none of %d runs has broken sequential consistency", seeds)
}

// If only leaders answer session reads, no check fails while they are up, but the run has tested nothing and is
// vacuous.
func TestSessionsThatOnlyLeadersAnswerAreVacuous(t *testing.T) {
	report := sessionRun(func(m actors.Message) actors.Message {
		if q, is := m.(message.Request); is {
			q.Reached = 0
			return q
		}
		return m
	}).execute(nil)
	if len(report.Missing) != 1 || len(report.Violations) != 1 || report.Violations[0].Check != check.ReadsOutliveLeaders {
		t.Errorf("missing %v, found %v", report.Missing, report.Violations)
	}
	if report := sessionRun(func(m actors.Message) actors.Message { return m }).execute(nil); report.Verdict != check.Pass {
		t.Errorf("without a bug: %v", report)
	}
}
