package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// lastingRun returns a run with little work, in which the first leader has a lasting fault from 2 s to 16 s.
func lastingRun(kind plan.AbsenceKind, change func(*plan.Plan)) *run {
	p := plan.Draw(leaderCrashes, 1)
	p.Duration, p.Lasting, p.Strikes = 16*time.Second, plan.Period{From: 2 * time.Second, To: 16 * time.Second}, nil
	p.Work.Clients, p.Work.Pause = 2, 300*time.Millisecond
	p.Absent = []plan.Absence{{Node: 1, Kind: kind}}
	change(&p)
	r := newRun(p)
	r.build(nil)
	r.start()
	r.world.Run(p.Lasting.From - time.Millisecond)
	r.plan.Absent[0].Node = int(r.leaderOf(0))
	return r
}

// finish runs the remaining phases of a run that has started, and returns its report.
func (r *run) finish() Report {
	defer r.world.Close()
	r.world.RunUntil(r.over, r.plan.Duration-r.world.Now())
	r.recover()
	return r.judge()
}

// Clients notice each kind of lasting fault of the leader, but no such fault stops them for long.
func TestLastingFaultsOfTheLeader(t *testing.T) {
	for _, c := range []struct {
		kind    plan.AbsenceKind
		atLeast time.Duration
	}{
		{plan.Down, 300 * time.Millisecond}, {plan.Paused, 800 * time.Millisecond}, {plan.Silent, 800 * time.Millisecond},
		{plan.CutOff, 800 * time.Millisecond}, {plan.Deaf, 800 * time.Millisecond}, {plan.Mute, 800 * time.Millisecond},
		{plan.Distant, 2 * plan.DistantDelay}, {plan.SlowSyncs, 100 * time.Millisecond}, {plan.FrozenDisk, 300 * time.Millisecond},
	} {
		report := lastingRun(c.kind, func(*plan.Plan) {}).finish()
		pause, a := report.Pauses.WithMajority, report.Plan.Absent[0]
		if report.Verdict != check.Pass || pause < c.atLeast || pause > report.Pauses.Longest {
			t.Errorf("%s: %v; longest pause %v", c.kind, report, report.Pauses)
		}
		if (plan.Period{From: a.From, To: a.To}) != report.Plan.Lasting {
			t.Errorf("%s: the fault lasted from %v to %v", c.kind, a.From, a.To)
		}
	}
}

// The cluster makes progress in all these cases, but one client is not served.
func TestAvailabilityFindsOutages(t *testing.T) {
	cutClient := func(from, to time.Duration) func(*run) {
		return func(r *run) {
			r.world.At(from, func() {
				r.liftAfter(to-from, r.network.Add("planted", network.Partition{{r.clients[1].Node}, r.servers}))
			})
		}
	}
	for _, c := range []struct {
		name  string
		plant func(*run)
		want  string // empty: no violation
	}{
		{"a slow recovery", cutClient(2*time.Second, 10*time.Second), ""},
		{"no recovery in time", cutClient(2*time.Second, 13*time.Second), "not served within 10s of a lasting fault\nclient 2"},
		{"a later outage", cutClient(12*time.Second, 16*time.Second), "long after a lasting fault began"},
	} {
		r := lastingRun(plan.Deaf, func(*plan.Plan) {})
		c.plant(r)
		report := r.finish()
		found := len(report.Violations) > 0 && report.Violations[0].Check == check.Availability
		switch {
		case c.want == "" && (report.Verdict != check.Pass || report.Pauses.WithMajority < 7*time.Second):
			t.Errorf("%s: %v; longest pause %v", c.name, report, report.Pauses)
		case c.want != "" && (!found || !strings.Contains(report.Violations[0].Text, c.want)):
			t.Errorf("%s: %v, want %q", c.name, report, c.want)
		}
	}
}

// A follower that lags because its volume cannot hold the data is not part of a healthy core, so no other server may be
// absent. No other lack of space prevents an absence.
func TestStarvedFollowerIsNotHealthy(t *testing.T) {
	for _, c := range []struct {
		dataBytes int
		wantAway  bool
	}{{50_000, true}, {160_000, false}} {
		t.Run(fmt.Sprint(c.dataBytes), func(t *testing.T) {
			r := runWithSmallFollower(c.dataBytes)
			defer r.world.Close()
			r.heal()
			r.checkServiceWithoutAbsent()
			if away := len(r.absent) > 0; away != c.wantAway {
				t.Errorf("node 3 is away: %v", away)
			}
			r.checkStarvedReport()
			for _, v := range r.violations {
				t.Errorf("%.200v", v)
			}
		})
	}
}

// runWithSmallFollower returns a run in which node 1 has a small volume, and was down while some data was written. Node 3
// is planned to stay away.
func runWithSmallFollower(dataBytes int) *run {
	p := plan.Draw(leaderCrashes, 1)
	p.Strikes, p.Duration, p.Limits.Volume = nil, time.Millisecond, 300_000
	p.Absent = []plan.Absence{{Node: 3, Kind: plan.Down}}
	for !p.Seed.Stream("unequal volumes").Chance(0.5) { // only node 1 has a small volume
		p.Seed++
	}
	r := newRun(p)
	r.build(nil)
	r.world.RunUntil(r.over, 5*time.Second)
	r.world.Crash(1)
	r.insist(check.DiskLimited, 0, store.Op{Kind: store.Put, Key: []byte("data"), Value: make([]byte, dataBytes)}, store.OK)
	return r
}

// Whatever keeps the core from making progress, the check must not bring an absent server back to help.
func TestProgressGetsNoHelpFromAbsentServers(t *testing.T) {
	r := runWithSmallFollower(160_000)
	defer r.world.Close()
	r.heal()
	r.world.Crash(1)
	r.absent[3] = []func(){r.separate(r.plan.Absent[0])}
	r.checkProgress()
	if len(r.violations) != 1 || r.violations[0].Check != check.Progress || len(r.absent) == 0 {
		t.Errorf("%d servers are away, and the violations are %.200v", len(r.absent), r.violations)
	}
}
