package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Stores with one bug each.
type (
	seemsEmpty  struct{ storeMachine }
	hidesByTime struct{ storeMachine }
	findsFields struct{ storeMachine }
)

func (seemsEmpty) Peek(string) (uint8, int) { return 0, 0 }

// Apply reports success for a field that does not exist.
func (s findsFields) Apply(e raft.Entry) []byte {
	return bytes.ReplaceAll(s.storeMachine.Apply(e), []byte(":-2\r\n"), []byte(":+1\r\n"))
}

func (s hidesByTime) ReadAt(query []byte, now raft.Stamp) ([]byte, bool) {
	if reply, ok := s.storeMachine.ReadAt(query, now); ok {
		return reply, true
	}
	return kv.Reply{Verdict: kv.Applied, Results: []kv.Result{{Code: kv.OK}}}.AppendTo(nil), true
}

func scriptRun(plant func(*parts)) *run {
	p := plan.Draw(leaderCrashes, 1)
	p.Duration, p.Strikes, p.Cluster.Partitions, p.Work.Expiring = 100*time.Millisecond, nil, 2, 0.5
	r := newRun(p)
	plant(&r.parts)
	r.build(nil)
	r.heal()
	return r
}

// A script that is void, or ends early without a violation, checks nothing.
func TestScriptsReachTheirEnd(t *testing.T) {
	r := scriptRun(func(*parts) {})
	if !r.runsScripts() {
		t.Fatal("the cluster runs no scripts")
	}
	for _, steps := range [][]step{expiryScripts, waiterScripts, sessionScripts, fieldScripts} {
		for _, next := range steps {
			r.play([]step{{next.name, func(s *script) {
				next.play(s)
				if s.ended || r.monitor.consensus.NewestTerm(s.group()) != s.term {
					t.Errorf("%s: ended early or in another term: %v", s.name, r.violations)
				}
			}}})
		}
	}
}

func TestScriptsNoticePlantedBugs(t *testing.T) {
	hideClocks := func(p *parts) {
		p.codec = tamper(func(m actors.Message) actors.Message {
			if m, is := m.(raft.Message); is {
				m.MachineClock = 0
				return m
			}
			return m
		})
	}
	for _, c := range []struct {
		rule  string
		plant func(*parts)
		play  func(*script)
	}{
		{check.PushesWait, plantStore(func(s storeMachine) storeMachine { return unwatched{s} }), (*script).pushSeveral},
		{check.WaitersTimeOut, plantStore(func(s storeMachine) storeMachine { return seemsEmpty{s} }), (*script).timeOut},
		{check.ExpiredStayAbsent, plantStore(func(s storeMachine) storeMachine { return hidesByTime{s} }), (*script).leadAhead},
		{check.ExpiredFieldsStayAbsent, plantStore(func(s storeMachine) storeMachine { return findsFields{s} }), (*script).meetExpiredFields},
		{check.MajorityTime, hideClocks, (*script).followWrongly},
	} {
		r := scriptRun(c.plant)
		r.play([]step{{"planted", c.play}})
		if len(r.violations) == 0 || r.violations[0].Check != c.rule {
			t.Errorf("found %v, want %s", r.violations, c.rule)
		}
	}
}
