package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Each of these stores has one planted bug.
type (
	seemsEmpty  struct{ peer.Store }
	hidesByTime struct{ peer.Store }
	findsFields struct{ peer.Store }
)

func (seemsEmpty) Peek(string) (uint8, int) { return 0, 0 }

// Apply reports success for a field that does not exist.
func (s findsFields) Apply(e raft.Entry) []byte {
	return bytes.ReplaceAll(s.Store.Apply(e), []byte(":-2\r\n"), []byte(":+1\r\n"))
}

func (s hidesByTime) ReadAt(query []byte, now raft.Stamp) ([]byte, bool) {
	if reply, ok := s.Store.ReadAt(query, now); ok {
		return reply, true
	}
	return store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK}}}.AppendTo(nil), true
}

func drillRun(sync time.Duration, plant func(*parts)) *run {
	p := plan.Draw(leaderCrashes, 1)
	p.Duration, p.Strikes, p.Cluster.Partitions, p.Work.Expiring = 100*time.Millisecond, nil, 2, 0.5
	p.Disk.Sync = sync
	r := newRun(p)
	plant(&r.parts)
	r.build(nil)
	r.heal()
	return r
}

// A drill that ends early without a violation, checks nothing.
func TestDrillsReachTheirEnd(t *testing.T) {
	r := drillRun(time.Millisecond, func(*parts) {})
	if !r.runsDrills() {
		t.Fatal("the cluster runs no drills")
	}
	for _, steps := range [][]step{expiryDrills, waiterDrills, sessionDrills, fieldDrills} {
		for _, next := range steps {
			r.play([]step{{next.name, func(d *drill) {
				next.play(d)
				if d.ended {
					t.Errorf("%s: ended early: %v", d.name, r.violations)
				}
			}}})
		}
	}
}

func TestFeatureDrillsNoticePlantedBugs(t *testing.T) {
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
		play  func(*drill)
	}{
		{check.PushesWait, plantStore(func(s peer.Store) peer.Store { return unwatched{s} }), (*drill).pushSeveral},
		{check.WaitersTimeOut, plantStore(func(s peer.Store) peer.Store { return seemsEmpty{s} }), (*drill).timeOut},
		{check.ExpiredStayAbsent, plantStore(func(s peer.Store) peer.Store { return hidesByTime{s} }), (*drill).leadAhead},
		{check.ExpiredFieldsStayAbsent, plantStore(func(s peer.Store) peer.Store { return findsFields{s} }), (*drill).meetExpiredFields},
		{check.MajorityTime, hideClocks, (*drill).followWrongly},
	} {
		r := drillRun(10*time.Millisecond, c.plant) // with this latency, two reads are faster than the tick that removes an expired key
		r.play([]step{{"planted", c.play}})
		if len(r.violations) == 0 || r.violations[0].Check != c.rule {
			t.Errorf("found %v, want %s", r.violations, c.rule)
		}
	}
}
