package router

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// These tests are about writes of which a copy may have run. Such a write must keep its serial, and must not be
// reported as having had no effect.

// leaveInDoubt answers a request with an unknown outcome, and returns its next copy.
func (s *harness) leaveInDoubt(q sentRequest) sentRequest {
	s.Helper()
	s.respond(q, responses["in doubt"].Response)
	again := s.request()
	s.expectSameSerial(q, again)
	return again
}

func (s *harness) expectSameSerial(first, second sentRequest) {
	s.Helper()
	if first.Session.ID != second.Session.ID || first.Session.Serial != second.Session.Serial {
		s.Fatalf("%v was followed by %v", first.Command, second.Command)
	}
}

func (s *harness) expectCode(want Code, calls ...*Call) {
	s.Helper()
	for _, c := range calls {
		if code := codeOf(s.TB, c); code != want {
			s.Errorf("%v has the code %v, want %v", c, code, want)
		}
	}
}

func TestWorkingIsNoRefusal(t *testing.T) {
	s, c := newScriptHarness(t, true)
	s.turnDown(s.request(), message.Working, 1)
	s.deliver(self.Node, Cancel{Call: c})
	s.expectCode(Unknown, c)
}

func TestFullDiskEndsOnlyAWriteThatHadNoEffect(t *testing.T) {
	s, c := newScriptHarness(t, true)
	s.respond(s.request(), refusal(message.DiskFull))
	if codeOf(t, c) != Overloaded || !errors.Is(c.Err, ErrDiskFull) {
		t.Errorf("a write whose only copy was refused ends with %v", c.Err)
	}

	s, c = newScriptHarness(t, true)
	s.respond(s.leaveInDoubt(s.request()), refusal(message.DiskFull))
	s.pass(s.actor.config.Silence / 2)
	s.apply(s.request())
	s.expectCode(0, c)
}

func TestWriteInDoubtIsResentUntilItsDeadline(t *testing.T) {
	s, c := newScriptHarness(t, true)
	s.respond(s.leaveInDoubt(s.request()), refusal(message.Blocked))
	var lastSend time.Duration
	for ; !done(c); s.pass(tick) {
		for _, q := range s.requests() {
			lastSend = s.Time
			s.respond(q, refusal(message.Blocked))
		}
	}
	if unused := s.Time - lastSend; unused > s.actor.config.Silence {
		t.Errorf("the last copy was sent %v before the deadline", unused)
	}
	s.expectCode(Unknown, c)
}

// Only the reply to a voided copy shows whether an earlier copy of the batch has run.
func TestBatchThatMeetsALockIsVoided(t *testing.T) {
	ok := store.Result{Code: store.OK}
	for name, test := range map[string]struct {
		response message.Response // to the voided copy
		resent   int              // members that are sent alone afterwards
		want     Code
	}{
		"no copy has run":         {replyWith(store.Applied), 2, 0},
		"an earlier copy has run": {replyWith(store.Applied, ok, ok), 0, 0},
		"the leader is gone":      {message.Response{Outcome: message.NotLeader}, 0, Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNewestHarness(t, 1)
			calls := s.submit(streamed(1, "a"), streamed(2, "b"))
			first := s.request()
			s.respond(s.leaveInDoubt(first), refusal(message.Blocked))
			voided := s.request()
			s.expectSameSerial(first, voided)
			if len(voided.Ops) > 0 {
				t.Fatalf("the lock was followed by %v", voided.Command)
			}
			s.respond(voided, test.response)
			resent := 0
			for _, q := range s.requests() {
				if len(q.Ops) > 0 && q.Session.Serial > first.Session.Serial {
					resent++
					s.apply(q)
				}
			}
			s.deliver(self.Node, Shut{})
			s.expectCode(test.want, calls...)
			if resent != test.resent {
				t.Errorf("%d members were sent again", resent)
			}
		})
	}
}

func TestEmptyReplyToABatchProvesNothingUnlessItWasVoided(t *testing.T) {
	s := newNewestHarness(t, 1)
	calls := s.submit(streamed(1, "a"), streamed(2, "b"))
	s.respond(s.request(), replyWith(store.Applied))
	s.quiet()
	s.expectCode(Unknown, calls...)
}

func TestPopInDoubt(t *testing.T) {
	for name, end := range map[string]func(*harness, *Call, sentRequest){
		"times out": func(s *harness, _ *Call, _ sentRequest) { s.pass(6 * time.Second) },
		"is parked and canceled": func(s *harness, c *Call, q sentRequest) {
			s.turnDown(q, message.Parked, 2)
			s.deliver(self.Node, Cancel{Call: c})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newNewestHarness(t, 1)
			c := s.submit(blpop())[0]
			again := s.leaveInDoubt(s.request())
			if len(again.Ops) > 0 || again.Wait != nil {
				t.Fatalf("a pop that has had no turn was not voided: %v", again.Request)
			}
			end(s, c, again)
			s.expectCode(Unknown, c)
		})
	}
}

func TestJoinInDoubtIsNotUploadedAgain(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(longPut(3 * testPieceBytes))[0]
	s.respond(s.leaveInDoubt(s.applyUntil(store.Join)), replyWith(store.SessionExpired))
	s.expectCode(Unknown, c)
	s.holdsNothing()
}

func TestWriteKeepsItsSerialWhenItsDownloadIsLost(t *testing.T) {
	s := newLargeHarness(t)
	c := s.submit(put("k"))[0]
	first, body := s.request(), replyWith(store.Applied, store.Result{Code: store.OK, Value: []byte("value")}).Body
	head, tail := body[:1], body[1:]
	s.respond(first, message.Response{Outcome: message.Done, Body: head, Download: 7, Length: len(body)})
	s.respond(s.request(), message.Response{Outcome: message.Piece, Download: 7, Offset: 1})
	again := s.request()
	s.expectSameSerial(first, again)

	s.respond(again, message.Response{Outcome: message.Done, Body: head, Download: 8, Length: len(body)})
	fetch := s.request()
	s.respond(fetch, message.Response{Outcome: message.Piece, Download: 7, Offset: 1, Body: tail})
	if done(c) {
		t.Fatal("a late piece of the lost download was accepted")
	}
	s.respond(fetch, message.Response{Outcome: message.Piece, Download: 8, Offset: 1, Body: tail})
	s.expectCode(0, c)
	s.holdsNothing()
}

func TestFullDiskEndsABlockingCall(t *testing.T) {
	s, _ := newScriptHarness(t, true)
	s.apply(s.request())
	c := &Call{Ops: []store.Op{{Kind: store.Do, Key: []byte("a"), Args: bytes.Fields([]byte("blmove a a left right 1"))}}, Block: true}
	s.submit(c)
	s.respond(s.request(), refusal(message.DiskFull))
	if !errors.Is(c.Err, ErrDiskFull) {
		t.Errorf("the call ends with %v", c.Err)
	}
}
