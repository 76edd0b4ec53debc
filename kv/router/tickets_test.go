package router

import (
	"bytes"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func blpop() *Call {
	return &Call{Ops: []store.Op{store.DoOp(bytes.Fields([]byte("blpop k 0")))}, Block: true}
}

func (s *harness) raiseLevel() {
	m := testMap()
	m.Level = store.Level
	s.deliver(1, m)
}

// A node of an earlier release would take a Join for an empty command.
func TestWaitersAreHeldUntilTheUpgrade(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	calls := s.submit(blpop(), blpop())
	s.pass(time.Second)
	s.quiet()
	s.deliver(self.Node, Unblock{calls[0]})
	if codeOf(t, calls[0]) != 0 {
		t.Error(calls[0].Err)
	}
	s.raiseLevel()
	if q := s.request(); q.Wait.Step != message.Join {
		t.Errorf("sent %v", q.Request)
	}
}

func TestRefusedPopIsNotRepeatedAfterUnblock(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	s.raiseLevel()
	c := s.submit(blpop())[0]
	first := s.request()
	s.deliver(self.Node, Unblock{c})
	s.turnDown(first, message.NotLeader, 2)
	s.apply(s.request())
	if codeOf(t, c) != 0 || c.Results[0].Code != store.Absent {
		t.Errorf("%v, error %v", c.Results, c.Err)
	}
}

func TestReadyOvertakesParked(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	s.raiseLevel()
	s.submit(blpop())
	try := s.request()
	s.deliver(1, message.Response{ID: try.Wait.Waiter, Outcome: message.Ready, Place: 1})
	s.turnDown(try, message.Parked, 1)
	if q := s.request(); q.Wait.Step != message.Take {
		t.Errorf("sent %v", q.Request)
	}
}

func TestCancelledPopIsUnknown(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	s.raiseLevel()
	c := s.submit(blpop())[0]
	s.deliver(self.Node, Cancel{Call: c})
	if codeOf(t, c) != Unknown || s.actor.holdings().Calls > 0 {
		t.Errorf("error %v, %+v", c.Err, s.actor.holdings())
	}
}

func TestWaiterWithoutAPlace(t *testing.T) {
	for outcome, want := range map[message.Outcome]Code{
		message.Overloaded: Overloaded, message.Refused: Invalid, message.NotLeader: Unavailable,
	} {
		s := newHarness(t, ActorConfig{})
		s.raiseLevel()
		c := s.submit(blpop())[0]
		s.turnDown(s.request(), outcome, 0)
		s.pass(6 * time.Second)
		if codeOf(t, c) != want {
			t.Errorf("%v: error %v", outcome, c.Err)
		}
	}
}

func TestParkedPopsKeepNoSessionAlive(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	s.raiseLevel()
	sessions := map[uint64]bool{}
	for range 3 {
		c := s.submit(blpop())[0]
		q := s.request()
		sessions[q.Session.ID] = true
		s.turnDown(q, message.Parked, 1)
		s.deliver(self.Node, Unblock{c})
		s.pass(time.Duration(store.SessionTTL) / 3)
		s.raiseLevel() // with the time of day
		s.Sent = nil
	}
	if len(sessions) != 2 {
		t.Errorf("%d sessions", len(sessions))
	}
}
