package router

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func large(key string, bytes int) *Call {
	return &Call{Ops: []store.Op{{Kind: store.Put, Key: []byte(key), Value: make([]byte, bytes)}}}
}

// A leader that has no capacity may have some soon, so the call is tried until its time is
// up, at a pace that leaves the leader alone; then its caller learns that nothing happened.
func TestOverloadedIsRetriedUntilDeadline(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true, Timeout: 10 * time.Second})
	c := s.submit(put("k"))[0]
	began, sends := s.Time, 0
	for ; !done(c); s.pass(tick) {
		for _, q := range s.requests() {
			s.turnDown(q, message.Overloaded, 0)
			sends++
		}
	}
	if took := s.Time - began; codeOf(t, c) != Overloaded || sends < 10 || sends > 100 || took < 10*time.Second-tick {
		t.Errorf("after %d attempts and %v: %v", sends, took, c.Err)
	}
	if !errors.Is(c.Err, ErrOverloaded) {
		t.Error("the code is not told by errors.Is")
	}
}

// During a leadership transfer a leader takes nothing, and then another does.
func TestCallSurvivesOverloadedLeader(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	for began := s.Time; s.Time < began+3*time.Second; s.pass(tick) {
		for _, q := range s.requests() {
			s.turnDown(q, message.Overloaded, 0)
		}
	}
	for ; !done(c); s.pass(tick) {
		for _, q := range s.requests() {
			s.apply(q)
		}
	}
	if c.Err != nil {
		t.Errorf("%v", c.Err)
	}
}

func TestLimitOfBytesInFlight(t *testing.T) {
	s := newHarness(t, ActorConfig{FlightBytes: 250})
	calls := s.submit(large("a", 100), large("b", 100), large("c", 100), large("d", 600), large("e", 1))
	first := s.requests()
	if len(first) != 2 {
		t.Fatalf("%d calls of 100 bytes are in flight", len(first))
	}
	s.apply(first[0])
	second := s.requests()
	if len(second) != 1 {
		t.Fatalf("an answer was followed by %d requests", len(second))
	}
	for flying := []sentRequest{first[1], second[0]}; len(flying) > 0; flying = append(flying[1:], s.requests()...) {
		s.apply(flying[0])
	}
	for i, c := range calls { // alone, any size may be sent
		if !done(c) || c.Err != nil {
			t.Errorf("call %d: %v", i, c.Err)
		}
	}
	for _, p := range s.actor.partitions {
		if p.inFlightLoad != (load{}) || p.pending != (load{}) {
			t.Errorf("after the last answer there are %+v in flight and %+v pending", p.inFlightLoad, p.pending)
		}
	}
}

func TestLimitOfBytesPending(t *testing.T) {
	s := newHarnessWithoutMap(t, ActorConfig{LimitBytes: 250})
	early := s.submit(large("a", 100), large("b", 100), large("c", 100))
	if done(early[1]) || codeOf(t, early[2]) != Overloaded {
		t.Errorf("before there is a map the third ended with %v", early[2].Err)
	}
	s.deliver(1, testMap())
	if late := s.submit(large("d", 100))[0]; codeOf(t, late) != Overloaded {
		t.Errorf("the third of two ended with %v", late.Err)
	}
	if s.actor.unroutedLoad != (load{}) {
		t.Errorf("%+v are without a map", s.actor.unroutedLoad)
	}
}

// A call that has only waited behind others says so, and not that there is no leader.
func TestOverloadedWhenNeverSent(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true, FlightBytes: 100, Silence: time.Minute, Resend: time.Minute})
	calls := s.submit(large("a", 100), large("b", 100))
	s.pass(6 * time.Second)
	if codeOf(t, calls[0]) != Unknown || codeOf(t, calls[1]) != Overloaded {
		t.Errorf("they ended with %v and %v", calls[0].Err, calls[1].Err)
	}
}

// Where each answer takes longer than a leader may be silent, the leader is given up before
// it comes. It counts all the same, or one refusal would slow a client down for ever.
func TestLateAnswersRaiseMaxInFlight(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.Overloaded, 0)
	s.pass(20 * time.Millisecond)
	again := s.request()
	s.pass(300 * time.Millisecond)
	before := s.audit().Room
	s.apply(again)
	if after := s.audit().Room; before != 1 || after != 2 {
		t.Errorf("%d calls may be sent at a time before the answer and %d after it, want 1 and 2", before, after)
	}
}
