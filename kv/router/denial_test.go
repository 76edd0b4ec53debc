package router

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func newUserHarness(t *testing.T) *harness {
	return newHarness(t, ActorConfig{Once: true, AsUser: true})
}

// denyByRules answers a request as the gate does for a user who may use only the keys a and b.
func (s *harness) denyByRules(q sentRequest) {
	s.Helper()
	user, err := acl.Decode("+@all\n~[ab]")
	if err != nil {
		s.Fatal(err)
	}
	_, denial := q.Command.Restricted(acl.Compile(user.Rules))
	s.verdict(q, 0, *denial)
}

func (s *harness) expectFailure(c *Call, code Code, cause error) {
	s.Helper()
	if codeOf(s.TB, c) != code || !errors.Is(c.Err, cause) {
		s.Errorf("got %v, want %v with %v", c.Err, code, cause)
	}
}

func TestDenialSpeaksOnlyForItsCopy(t *testing.T) {
	denyRequest := func(s *harness, q sentRequest) {
		s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Denied, Body: []byte("NOPERM no")})
	}
	for _, deny := range []func(*harness, sentRequest){(*harness).denyByRules, denyRequest} {
		for _, test := range []struct {
			call    *Call
			inDoubt bool
			want    Code
		}{{put("x"), false, Invalid}, {put("x"), true, Unknown}, {get("x"), true, Invalid}} {
			s := newUserHarness(t)
			s.submit(test.call)
			q := s.request()
			if test.inDoubt {
				q = s.leaveInDoubt(q)
			}
			deny(s, q)
			s.expectFailure(test.call, test.want, ErrPermission)
			s.pass(time.Second)
			s.quiet()
		}
	}
}

func TestDeniedBatch(t *testing.T) {
	for _, earlierCopy := range []string{"none", "lost", "applied"} {
		s := newUserHarness(t)
		calls := s.submit(&Call{Stream: 1, Ops: put("a").Ops}, &Call{Stream: 2, Ops: put("x").Ops}, &Call{Stream: 3, Ops: put("b").Ops})
		q := s.request()
		if earlierCopy == "none" {
			s.denyByRules(q)
		} else {
			s.denyByRules(s.leaveInDoubt(q))
			void := s.request()
			if len(void.Ops) > 0 || void.Session.Serial != q.Session.Serial {
				t.Fatalf("sent %v instead of voiding the serial", void)
			}
			if earlierCopy == "applied" {
				void.Ops = q.Ops // the store repeats its reply
			}
			s.apply(void)
		}
		if earlierCopy == "applied" {
			s.expectFailure(calls[1], 0, nil)
		} else {
			s.expectFailure(calls[1], Invalid, ErrPermission)
			s.apply(s.request())
		}
		s.expectFailure(calls[0], 0, nil)
		s.expectFailure(calls[2], 0, nil)
		s.quiet()
	}
}

func TestMostNodesMustRefuseLogin(t *testing.T) {
	s := newUserHarness(t)
	sent := s.submit(put("a"))[0]
	s.request()
	s.deliver(self.Node, LoginRefused{2})
	s.deliver(self.Node, LoginRefused{2})
	s.deliver(self.Node, LoginRefused{9}) // not a member
	if done(sent) {
		t.Fatalf("one node has ended the call: %v", sent.Err)
	}
	s.deliver(self.Node, LoginRefused{3})
	s.expectFailure(sent, Unknown, ErrLogin)
	s.expectFailure(s.submit(put("a"))[0], Invalid, ErrLogin)
	s.quiet()

	s.deliver(3, testMap())
	restored := s.submit(put("a"))[0]
	s.apply(s.request())
	s.expectFailure(restored, 0, nil)
}

func TestScanOfAllPartitionsKeepsItsCommand(t *testing.T) {
	s := newTypedHarness(t, 2)
	op := store.Op{Kind: store.Scan, Cursor: store.Cursor([]byte("a"), 63)}.As("keys")
	m := testMap()
	m.Map, m.Leaders = s.actor.maps.current.Map, s.actor.maps.current.Leaders
	m.Epoch, m.Level = m.Epoch+1, store.Level
	s.deliver(1, m)
	s.submit(&Call{Ops: []store.Op{op}, Partition: Everywhere})
	if first := s.requests()[0].Ops[0]; string(first.Value) != "keys" {
		t.Errorf("the cursor is located as %q", first.Value)
	}
}

// A user who may not write cannot void a serial either.
func TestReadIsNotDeniedWithItsBatch(t *testing.T) {
	for _, inDoubt := range []bool{false, true} {
		s := newTypedHarness(t, 1)
		calls := s.submit(pipelined("lpop a", "llen a")...)
		q := s.request()
		if inDoubt {
			q = s.leaveInDoubt(q)
		}
		denial := message.Response{Outcome: message.Denied, Body: []byte("NOPERM no writes")}
		s.respond(q, denial)
		if inDoubt {
			s.expectFailure(calls[0], Unknown, ErrPermission)
			s.expectFailure(calls[1], Unavailable, errBesideDenied)
			continue
		}
		s.respond(s.request(), denial)
		s.apply(s.request())
		s.expectFailure(calls[0], Invalid, ErrPermission)
		s.expectFailure(calls[1], 0, nil)
	}
}
