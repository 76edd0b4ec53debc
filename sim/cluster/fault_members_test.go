package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A request is not repeated to a process that already got it, because that would hide a node that loses requests.
func TestRepeatHostRequests(t *testing.T) {
	r := newRun(plan.Draw(leaderCrashes, 1))
	told := 0
	r.build([]func(*sim.Event){func(e *sim.Event) {
		if _, invited := e.Message.(wire.Host); invited && e.Kind == sim.Received {
			told++
		}
	}})
	for _, step := range []struct {
		name string
		do   func()
		want int
	}{
		{"it is invited", func() { r.requestHost(1, 0) }, 1},
		{"nothing was lost", r.repeatHostRequests, 1},
		{"another process is there", func() { r.world.Crash(1); r.world.Restart(1); r.repeatHostRequests() }, 2},
		{"it is invited while it is down", func() { r.world.Crash(1); r.requestHost(1, 0) }, 2},
		{"it is back", func() { r.world.Restart(1); r.repeatHostRequests() }, 3},
	} {
		step.do()
		r.world.Run(time.Second)
		if told != step.want {
			t.Errorf("%s: told %d times, want %d", step.name, told, step.want)
		}
	}
}

// The remaining servers keep working while some servers are absent.
func TestAbsence(t *testing.T) {
	skipIfShort(t)
	for _, how := range []plan.AbsenceKind{plan.Down, plan.CutOff, plan.Deaf, plan.Mute} {
		for node := 1; node <= 3; node++ { // one of these nodes is the leader
			t.Run(fmt.Sprint(how, " ", node), func(t *testing.T) {
				p := plan.Draw(leaderCrashes, 1)
				p.Absent = []plan.Absence{{Node: node, Kind: how}}
				r := newRun(p)
				report := r.execute(nil)
				a := report.Plan.Absent[0]
				if report.Verdict != check.Pass || a.From < p.Duration || a.To <= a.From {
					t.Errorf("%v: away from %v to %v", report, a.From, a.To)
				}
				if !slices.Contains(report.Faults, Count{"absence", 1}) {
					t.Errorf("it is not counted: %v", report.Faults)
				}
			})
		}
	}
}

// If two servers cannot commit anything together, that shows only while the third server is absent.
func TestAbsenceFindsDependence(t *testing.T) {
	skipIfShort(t)
	violations := func(absent ...plan.Absence) []check.Violation {
		p := plan.Draw(leaderCrashes, 1)
		p.Strikes, p.Absent = nil, absent
		r := newRun(p)
		r.parts.codec = tamperRaft(func(m raft.Message) raft.Message {
			if m.From != 3 && m.To != 3 && r.world.Now() >= p.Duration && m.Kind == raft.AcceptEntries {
				m.Kind, m.Term = raft.RefusePreVote, 0 // the receiver ignores this message
			}
			return m
		})
		return r.execute(nil).Violations
	}
	lacksProgress := func(v check.Violation) bool { return v.Check == check.Progress }
	if found := violations(); slices.ContainsFunc(found, lacksProgress) {
		t.Errorf("with all nodes: %v", found)
	}
	found := violations(plan.Absence{Node: 3, Kind: plan.Down})
	if i := slices.IndexFunc(found, lacksProgress); i < 0 {
		t.Errorf("without node 3 no check complains of a lack of progress: %v", found)
	} else if !strings.Contains(found[i].Text, "node 3, down") {
		t.Errorf("it does not say who is away: %s", found[i].Text)
	}
}

func TestNeededServersStay(t *testing.T) {
	skipIfShort(t)
	anything, never := func(*plan.Plan) {}, func(*run) {}
	for _, c := range []struct {
		name string
		plan func(*plan.Plan)
		late func(*run) // runs just before healing
		away int
	}{
		{"one of three may go", anything, never, 1},
		{"the second would leave one of three", func(p *plan.Plan) {
			p.Absent = append(p.Absent, plan.Absence{Node: 2, Kind: plan.Mute})
		}, never, 1},
		{"members were to be changed", func(p *plan.Plan) {
			p.Strikes = []plan.Strike{{
				At: p.Duration - settleTime/2, Kind: plan.ChangeMembers, Target: plan.LeaderOf(0), Voters: []int{1, 2},
			}}
		}, never, 0},
		{"another one is damaged", anything, func(r *run) { r.monitor.consensus.DiskDamaged(2) }, 0},
		{"another one has not answered a request for other members", anything, func(r *run) { r.newAdminRequest(2, 0) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Strikes, p.Absent = nil, []plan.Absence{{Node: 3, Kind: plan.CutOff}}
			c.plan(&p)
			r := newRun(p)
			r.build(nil)
			defer r.closeFiles()
			r.start()
			r.world.At(p.Duration, func() { c.late(r) })
			r.world.RunUntil(r.over, p.Duration)
			r.heal()
			if len(r.absent) != c.away {
				t.Errorf("%d are away", len(r.absent))
			}
		})
	}
}
