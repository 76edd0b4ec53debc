package router

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// newSessionHarness returns a harness whose actor prefers node 3, a follower.
func newSessionHarness(t *testing.T) *harness {
	s, m := newHarnessWithoutMap(t, ActorConfig{Zone: "near"}), testMap()
	m.Level, m.Members[2].Zone = store.SessionLevel, "near"
	s.deliver(1, m)
	s.Sent = nil
	return s
}

func (s *harness) submitIn(session *Session, c *Call) *Call {
	c.Session = session
	return s.submit(c)[0]
}

func (s *harness) sessionRead(to actors.NodeID, reached raft.Stamp) sentRequest {
	s.Helper()
	q := s.request()
	if q.to != to || q.Reached != reached {
		s.Fatalf("node %v got %v; want node %v and reached=%d", q.to, q.Request, to, reached)
	}
	return q
}

func (s *harness) observe(q sentRequest, stamp raft.Stamp) {
	body := store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK}}}.AppendTo(nil)
	s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Done, Leader: 1, Body: body, Stamp: stamp + 10, Observed: stamp})
}

func TestSessionReadTriesZoneLeaderAndOthers(t *testing.T) {
	s, session := newSessionHarness(t), NewSession(SessionConfig{})
	s.submitIn(session, get("a"))
	s.observe(s.sessionRead(3, 1), 50)
	c := s.submitIn(session, get("a"))
	s.turnDown(s.sessionRead(3, 50), message.NotLeader, 1)
	s.sessionRead(1, 50)
	s.pass(250 * time.Millisecond)
	s.observe(s.sessionRead(2, 50), 40)
	if codeOf(t, c) != 0 || session.Position() != 50 {
		t.Errorf("the read ended with %v at position %d", c.Err, session.Position())
	}
	s.pass(2 * time.Second) // nobody answers the probes
	s.holdsNothing()
}

func TestPooledSessionReadsWritesOfOthers(t *testing.T) {
	s := newSessionHarness(t)
	s.submit(put("a"))
	write := s.request()
	s.apply(write)
	s.submitIn(NewSession(SessionConfig{Pooled: true}), get("a"))
	s.sessionRead(3, write.Seen+1)
	s.submitIn(NewSession(SessionConfig{}), get("a"))
	s.sessionRead(3, 1)
}

func caughtUpSession(announcements uint64) *Session {
	session := NewSession(SessionConfig{Pooled: true})
	session.CatchUp(announcements)
	return session
}

func TestSessionsShareOneRequestPerAnnouncement(t *testing.T) {
	s, early := newSessionHarness(t), caughtUpSession(1)
	s.submitIn(early, get("a"))
	first := s.sessionRead(1, 0)
	early.CatchUp(2) // it must not hold up the read that waits already
	s.submitIn(caughtUpSession(2), get("a"))
	s.quiet()

	s.verdict(first, 50, store.Reply{Verdict: store.Applied})
	sent := s.requests()
	if len(sent) != 2 || sent[0].Reached+sent[1].Reached != 50 {
		t.Fatalf("sent %v; want the early read at 50, and a second request to the leader", sent)
	}
	second := sent[slices.IndexFunc(sent, func(q sentRequest) bool { return q.Reached == 0 })]
	s.verdict(second, 70, store.Reply{Verdict: store.Applied})
	s.sessionRead(3, 70)
	s.submitIn(caughtUpSession(2), get("a"))
	s.sessionRead(3, 70)
}

func TestCatchingUpWithoutLeaderNamesTheCause(t *testing.T) {
	s := newSessionHarness(t)
	c := s.submitIn(caughtUpSession(1), get("a"))
	s.pass(time.Minute)
	if codeOf(t, c) != Unavailable || !errors.Is(c.Err, errNotCaughtUp) {
		t.Errorf("the read ended with %v", c.Err)
	}
}

func TestTokenAheadOfTheClockIsVerified(t *testing.T) {
	const position = 200 * day
	for _, applied := range []raft.Stamp{position - 1, position} {
		s := newSessionHarness(t)
		c := s.submitIn(NewSession(SessionConfig{After: token{7, position}.String()}), get("a"))
		check := s.sessionRead(1, 0)
		if check.Seen >= position {
			t.Fatalf("the unverified position reached a replica: %v", check.Request)
		}
		s.verdict(check, applied, store.Reply{Verdict: store.Applied})
		if applied == position {
			s.sessionRead(3, position)
		} else {
			s.quiet()
			if !errors.Is(c.Err, ErrToken) {
				t.Errorf("a forged token gave %v", c.Err)
			}
		}
	}
}

func TestTokenMayComeFromAnAddedGroup(t *testing.T) {
	const position = 200 * day
	s, m := newHarnessWithoutMap(t, ActorConfig{}), testMap()
	m.Level = store.LayoutLevel
	s.deliver(1, m)
	c := s.submitIn(NewSession(SessionConfig{After: token{7, position}.String()}), get("a"))
	s.verdict(s.request(), position-1, store.Reply{Verdict: store.Applied})
	s.pass(time.Millisecond)
	m.Epoch, m.Added = 2, 1
	m.Owners, m.Leaders = append(m.Owners, m.Owners[0]), []ring.NodeID{1, 2}
	s.deliver(1, m)
	if c.Err != nil {
		t.Fatalf("the token was rejected before all groups were asked: %v", c.Err)
	}
	s.verdict(s.request(), position, store.Reply{Verdict: store.Applied})
	if read := s.request(); read.Reached != position {
		t.Errorf("sent %v, want a read at the token's position", read.Request)
	}
}

func TestInvalidTokensReachNoReplica(t *testing.T) {
	s, valid := newSessionHarness(t), token{7, day}.String()
	for _, text := range []string{"x", valid + "A", "B" + valid[1:], token{8, day}.String(), token{7, 0}.String()} {
		c := s.submitIn(NewSession(SessionConfig{After: text}), put("a"))
		s.quiet()
		if !errors.Is(c.Err, ErrToken) {
			t.Errorf("the token %q gave %v", text, c.Err)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(token{7, day}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := parseToken(text); err == nil && got.String() != text {
			t.Errorf("%q became %q", text, got)
		}
	})
}
