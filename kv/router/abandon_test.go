package router

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// writeOf returns a pipelined write of a stream, whose client has left if the flag says so.
func writeOf(stream uint64, key string, hasLeft *bool) *Call {
	c := put(key)
	c.Stream, c.Pipelined, c.HasLeft = stream, true, func() bool { return *hasLeft }
	return c
}

// failOver lets node 1 stay silent until node 2 leads.
func (s *harness) failOver() {
	s.pass(time.Second)
	search := s.requests()
	s.lead(search, 2)
}

func expectAbandoned(t *testing.T, c *Call) {
	t.Helper()
	if codeOf(t, c) != Unavailable || !errors.Is(c.Err, ErrAbandoned) {
		t.Errorf("the call has ended with %v", c.Err)
	}
}

func TestCallOfClientThatHasLeftIsVoidedAtTheNewLeader(t *testing.T) {
	for _, hasRun := range []bool{false, true} {
		s, hasLeft := newHarness(t, ActorConfig{Once: true}), false
		c := s.submit(writeOf(1, "a", &hasLeft))[0]
		first := s.request()
		hasLeft = true
		s.failOver()
		second := s.request()
		if len(second.Ops) != 0 || second.Session.Serial != first.Session.Serial {
			t.Fatalf("the new leader got %v", second)
		}
		if !hasRun {
			s.apply(second)
			expectAbandoned(t, c)
			continue
		}
		s.verdict(second, second.Seen+1, store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK}}})
		if codeOf(t, c) != 0 {
			t.Errorf("a client that still reads gets %v instead of its result", c.Err)
		}
	}
}

func TestBatchContinuesWithoutTheClientsThatHaveLeft(t *testing.T) {
	s, yes, no := newHarness(t, ActorConfig{Once: true}), true, false
	calls := s.submit(writeOf(1, "left", &yes), writeOf(2, "stays", &no))
	if q := s.request(); len(q.Ops) != 2 {
		t.Fatalf("the calls are not batched: %v", q)
	}
	s.failOver()
	s.apply(s.request())
	expectAbandoned(t, calls[0])
	q := s.request()
	if len(q.Ops) != 1 || string(q.Ops[0].Key) != "stays" {
		t.Fatalf("the new leader got %v", q)
	}
	s.apply(q)
	if codeOf(t, calls[1]) != 0 {
		t.Errorf("the other client gets %v", calls[1].Err)
	}
}

func TestCallThatWaitsForALeaderIsNotSentOnceItsClientHasLeft(t *testing.T) {
	s, hasLeft := newHarness(t, ActorConfig{Once: true}), false
	c := s.submit(writeOf(1, "a", &hasLeft))[0]
	s.turnDown(s.request(), message.NotLeader, 0)
	hasLeft = true
	s.failOver()
	s.quiet()
	expectAbandoned(t, c)
}

func TestCallThatMeetsALockIsNotRepeatedOnceItsClientHasLeft(t *testing.T) {
	s, hasLeft := newHarness(t, ActorConfig{Once: true}), true
	c := s.submit(writeOf(1, "a", &hasLeft))[0]
	for range 100 {
		for _, q := range s.requests() {
			s.deliver(1, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(message.Blocked)})
		}
		s.pass(10 * time.Millisecond)
	}
	expectAbandoned(t, c)
}

// Such a client may have closed only its sending side.
func TestPlannedTransferWithdrawsNoCall(t *testing.T) {
	s, hasLeft := newHarness(t, ActorConfig{Once: true}), true
	c := s.submit(writeOf(1, "a", &hasLeft))[0]
	s.turnDown(s.request(), message.NotLeader, 2)
	s.apply(s.request())
	if codeOf(t, c) != 0 {
		t.Errorf("the call has ended with %v", c.Err)
	}
}
