package router

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestCallsWaitForTheirLevel(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	expiring := func(key string, timeout time.Duration) *Call {
		return &Call{Ops: []store.Op{{Kind: store.PutExpiring, Key: []byte(key), TTL: 1}}, Stream: 1, Timeout: timeout}
	}
	behind := &Call{Ops: []store.Op{{Kind: store.Get, Key: []byte("b")}}, Stream: 1, Timeout: time.Minute}
	calls := s.submit(expiring("a", time.Second), expiring("b", time.Minute), behind)
	s.pass(2 * time.Second)
	if !slices.ContainsFunc(s.Sent, func(m actorstest.Sent) bool { return m.Message == wire.MapRequest{} }) {
		t.Error("it does not ask for the map")
	}
	if err := calls[0].Err; !errors.Is(err, ErrNotUpgraded) || !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOverloaded) {
		t.Errorf("at its deadline a call ends with %v", err)
	}
	m := testMap()
	s.deliver(1, m)
	s.quiet()
	m.Level = store.TypesLevel
	s.deliver(1, m)
	if q := s.request(); q.Ops[0].Kind != store.PutExpiring {
		t.Errorf("sent %v", q.Command)
	}
}

// The map has a level before the partitions have it, for as long as one member cannot store the map.
func TestPrematureCallsDelayNoOtherWrites(t *testing.T) {
	for _, once := range []bool{true, false} {
		s := newNewestHarness(t, 1)
		s.actor.config.Once = once
		state := store.New()
		serve := func() {
			for requests := s.requests(); len(requests) > 0; requests = s.requests() {
				for _, q := range requests {
					if state.Premature(q.Body) {
						s.respond(q, refusal(message.Premature))
					} else {
						s.apply(q)
					}
				}
			}
		}
		early := script("a")
		early.Timeout = time.Minute
		sameBatch := streamed(2, "b")
		sameBatch.Pipelined, sameBatch.Timeout = true, early.Timeout
		s.submit(early, sameBatch)
		serve()
		s.expectCode(0, sameBatch)
		for range 2 * window {
			plain := streamed(3, "c")
			s.submit(plain)
			serve()
			s.expectCode(0, plain)
			s.pass(time.Millisecond)
		}
		if done(early) {
			t.Fatalf("the premature call has ended with %v", early.Err)
		}

		state.Apply(1, store.RaiseCommand(store.Level))
		s.deliver(1, s.actor.maps.current)
		s.pass(s.actor.config.Silence)
		serve()
		s.expectCode(0, early)
		s.holdsNothing()
	}
}

// Only the reply to a voided copy shows whether an earlier copy has run.
func TestPrematureBatchInDoubtIsNotRestartedIfItHasRun(t *testing.T) {
	s := newNewestHarness(t, 1)
	calls := s.submit(streamed(1, "a"), streamed(2, "b"))
	first := s.request()
	s.respond(s.leaveInDoubt(first), refusal(message.Premature))
	voided := s.request()
	s.expectSameSerial(first, voided)
	ok := store.Result{Code: store.OK}
	s.respond(voided, replyWith(store.Applied, ok, ok))
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestPrematureWriteAddsNothingToAnIdleLog(t *testing.T) {
	s, _ := newScriptHarness(t, false)
	for range 10 {
		q := s.request()
		if len(q.Ops) == 0 {
			t.Fatal("the write was voided although no other write waits")
		}
		s.respond(q, refusal(message.Premature))
		s.pass(s.actor.config.Silence / 2)
	}
}
