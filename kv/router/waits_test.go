package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// Each provocation makes one call wait. It returns a function that removes the cause.
var provocations = []struct {
	name    string
	reason  waits.Reason
	provoke func(t *testing.T) (s *harness, relieve func())
}{
	{"no map", waits.Leader, func(t *testing.T) (*harness, func()) {
		s := newHarnessWithoutMap(t, ActorConfig{})
		s.submit(put("a"))
		return s, func() { s.deliver(1, testMap()) }
	}},
	{"an election", waits.Leader, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(put("a"))
		s.turnDown(s.request(), message.NotLeader, 0)
		return s, func() { s.lead(s.requests(), 2) }
	}},
	{"a silent leader", waits.Leader, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(get("a"))
		s.request()
		s.passUntilSearch()
		return s, func() { s.lead(s.requests(), 1) }
	}},
	{"no wall-clock time", waits.Leader, func(t *testing.T) (*harness, func()) {
		s, m := newHarnessWithoutMap(t, ActorConfig{}), testMap()
		m.Stamp = 0
		s.deliver(1, m)
		s.submit(put("a"))
		return s, func() { s.deliver(1, testMap()) }
	}},
	{"a map without the new partition", waits.Leader, func(t *testing.T) (*harness, func()) {
		s := newNewestHarness(t, 1)
		s.submit(put("a"))
		s.verdict(s.request(), 1, store.Reply{Verdict: store.Misplaced, Layout: &ring.Layout{Number: 1, Count: 2}})
		m := s.actor.maps.current
		m.Epoch, m.Added = m.Epoch+1, 1
		m.Owners, m.Leaders = append(m.Owners, m.Owners[0]), []ring.NodeID{1, 1}
		return s, func() { s.deliver(1, m) }
	}},
	{"a partition that the coordinator cannot reach", waits.Leader, func(t *testing.T) (*harness, func()) {
		s := newNewestHarness(t, 2)
		s.submit(&Call{Ops: putEach("ab").Ops})
		return s.refuse(message.Blocked)
	}},
	{"an overloaded leader", waits.BusyLeader, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(put("a"))
		return s.refuse("")
	}},
	{"too much in flight", waits.BusyLeader, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{FlightBytes: 100})
		s.submit(large("a", 80), large("b", 80))
		return s, func() { s.apply(s.request()) }
	}},
	{"a full write session", waits.BusyLeader, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		for range window + 1 {
			s.submit(put("a"))
		}
		return s, func() { s.apply(s.requests()[0]) }
	}},
	{"a full window", waits.WriteWindow, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(large("a", leastWindowBytes), large("b", leastWindowBytes))
		return s, func() { s.apply(s.request()) }
	}},
	{"a lock", waits.LockRetry, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(put("a"))
		return s.refuse(message.Blocked)
	}},
	{"a map below the feature level", waits.FeatureLevel, func(t *testing.T) (*harness, func()) {
		s := newHarness(t, ActorConfig{})
		s.submit(script("a"))
		m := testMap()
		m.Level = store.Level
		return s, func() { s.deliver(1, m) }
	}},
	{"a partition below the feature level", waits.FeatureLevel, func(t *testing.T) (*harness, func()) {
		s, _ := newScriptHarness(t, false)
		return s.refuse(message.Premature)
	}},
	{"replicas that are behind", waits.SessionReplica, func(t *testing.T) (*harness, func()) {
		s := newSessionHarness(t)
		s.submitIn(NewSession(SessionConfig{}), get("a"))
		for range 3 {
			s.turnDown(s.request(), message.NotLeader, 0)
		}
		return s, func() {
			s.pass(s.actor.config.Backoff + tick)
			s.apply(s.request())
		}
	}},
	{"a script that needs a count", waits.SubscriberCounts, func(t *testing.T) (*harness, func()) {
		s, _ := newScriptHarness(t, true)
		s.respond(s.request(), replyWith(store.Applied, store.Result{Code: store.Elsewhere, Keys: [][]byte{[]byte("cnews")}}))
		return s, func() { s.pass(s.actor.config.Resend + tick) }
	}},
}

// refuse answers the only request with a refusal. It returns a function that lets the pause after that refusal pass.
func (s *harness) refuse(text string) (*harness, func()) {
	s.respond(s.request(), refusal(text))
	return s, func() { s.pass(s.actor.config.Silence / 2) }
}

// expectWaiting fails the test unless a number of calls wait for a reason, and none for any other.
func (s *harness) expectWaiting(reason waits.Reason, calls int) {
	s.Helper()
	tallies := s.actor.Waits()
	for r := range waits.Reasons {
		want := 0
		if r == reason {
			want = calls
		}
		if tallies[r].Waiting != want {
			s.Errorf("%d calls wait for %v, want %d", tallies[r].Waiting, r, want)
		}
	}
}

func TestEveryWaitIsCountedAndEnds(t *testing.T) {
	const lasted = time.Millisecond
	endings := map[string]func(s *harness, relieve func()){
		"relief":   func(_ *harness, relieve func()) { relieve() },
		"timeout":  func(s *harness, _ func()) { s.pass(2 * s.actor.config.Timeout) },
		"shutdown": func(s *harness, _ func()) { s.actor.Receive(s, actors.Ref{}, Shut{}) },
	}
	for _, p := range provocations {
		for name, end := range endings {
			t.Run(p.name+" until "+name, func(t *testing.T) {
				s, relieve := p.provoke(t)
				s.expectWaiting(p.reason, 1)
				s.submit() // its Flush brings the times up to date
				total := s.actor.Waits()[p.reason].Time + lasted
				s.pass(lasted)
				s.submit()
				if got, want := s.actor.Waits()[p.reason], (waits.Tally{Waiting: 1, Waits: 1, Time: total, Busy: total}); got != want {
					t.Errorf("the tally is %+v, want %+v", got, want)
				}
				end(s, relieve)
				s.expectWaiting(p.reason, 0)
			})
		}
	}
}

func TestEveryReasonOfTheRouterIsProvoked(t *testing.T) {
	provoked := map[waits.Reason]bool{waits.Round: true} // the coordinator counts it
	for _, p := range provocations {
		provoked[p.reason] = true
	}
	for r := range waits.Reasons {
		if provoked[r] != (r.Layer() == "router") {
			t.Errorf("reason %v is of the layer %s, and provoked is %v", r, r.Layer(), provoked[r])
		}
	}
}

func TestQueuedCallsChangeTheirReasonTogether(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(large("a", leastWindowBytes), large("b", leastWindowBytes), large("c", leastWindowBytes))
	s.expectWaiting(waits.WriteWindow, 2)
	s.request()
	s.passUntilSearch()
	s.submit(get("d"))
	s.expectWaiting(waits.Leader, 4)
	s.lead(s.requests(), 1)
	s.expectWaiting(waits.WriteWindow, 2)
}

func TestAnUploadWaitsForItsTurn(t *testing.T) {
	s := newNewestHarness(t, 1)
	calls := s.submit(longPut(prepareBytes), longPut(prepareBytes))
	if calls[0].waitReason != noWait || calls[1].waitReason != waits.WriteWindow {
		t.Errorf("the uploads wait for reasons %d and %d", calls[0].waitReason, calls[1].waitReason)
	}
	s.deliver(self.Node, Cancel{Call: calls[0]})
	if calls[1].waitReason != noWait {
		t.Errorf("the second upload still waits for %v", calls[1].waitReason)
	}
}

func TestCallsOfAHealthyClusterDoNotWait(t *testing.T) {
	s := newNewestHarness(t, 1)
	calls := append(pipelined("rpush a 1", "llen a", "rpush a 2"), put("b"), get("b"), large("c", 2*quickBytes))
	s.submit(calls...)
	for requests := s.requests(); len(requests) > 0; requests = s.requests() {
		s.pass(time.Millisecond)
		for _, q := range requests {
			s.apply(q)
		}
	}
	s.expectCode(0, calls...)
	if tallies := s.actor.Waits(); tallies != (waits.Tallies{}) {
		t.Errorf("the calls have waited: %+v", tallies)
	}
}
