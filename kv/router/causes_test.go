package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// An older leader would answer that it does not know the kind of the command.
func TestAdminCommandAboveTheLevelIsNotSent(t *testing.T) {
	levels := map[directory.Kind]uint64{
		directory.ChangeUsers:   directory.UsersLevel,
		directory.RecordBackup:  directory.BackupLevel,
		directory.RecordArchive: directory.ArchiveLevel,
	}
	for kind, level := range levels {
		s, c := startAdmin(t, 2, directory.Command{Kind: kind})
		m := elasticMap(2, 1, 2, 3).Map
		m.Level = level - 1
		s.answerAdmin(1, message.Done, directory.Reply{Map: m})
		refusal, refused := errors.AsType[*directory.Refusal](c.Err)
		if !refused || refusal.Code != directory.Rejected || !strings.Contains(refusal.Reason, fmt.Sprint("feature level ", level)) {
			t.Errorf("%v: %v", kind, c.Err)
		}
	}
}

func TestSessionWaitsForTheTimeOfDay(t *testing.T) {
	for name, start := range map[string]func() *harness{
		"node has just started": func() *harness {
			s, m := newHarnessWithoutMap(t, ActorConfig{}), testMap()
			m.Stamp = 0
			s.deliver(1, m)
			return s
		},
		"client was idle": func() *harness {
			s := newHarness(t, ActorConfig{})
			s.pass(2 * time.Duration(store.SessionTTL))
			return s
		},
	} {
		s := start()
		s.Sent = nil
		s.submit(put("k"))
		for range 2 { // the first answers are lost
			asksLeader := func(m actorstest.Sent) bool { return m.To.Node == 1 && m.Message == wire.MapRequest{} }
			if !slices.ContainsFunc(s.Sent, asksLeader) {
				t.Errorf("%s: the leader was not asked for the time", name)
			}
			s.quiet()
			s.pass(s.actor.config.Silence + tick)
		}
		m := testMap()
		m.Stamp += raft.Stamp(time.Hour)
		s.deliver(2, m)
		if born := s.request().Session.Born; born != uint64(m.Stamp) {
			t.Errorf("%s: the session was born at %d instead of %d", name, born, m.Stamp)
		}
	}
}

// A refusal that is not for lack of capacity narrows the window too, and a leader may be found just before a deadline.
func TestUnsentCallIsOverloadedOnlyUnderLoad(t *testing.T) {
	for reason, want := range map[string]Code{"": Overloaded, message.HandingOver: Unavailable} {
		s := newHarness(t, ActorConfig{Once: true, Silence: time.Minute})
		s.submit(put("first"))
		unsent := put("second")
		for ; unsent.Err == nil; s.pass(tick) {
			for _, q := range s.requests() {
				s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(reason)})
			}
			if unsent.actor == nil {
				unsent.Timeout = time.Second
				s.submit(unsent)
			}
		}
		if codeOf(t, unsent) != want {
			t.Errorf("behind a call that is refused with %q: %v", reason, unsent.Err)
		}
	}
}

func TestBacklogAfterAnElectionIsNotOverload(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true, FlightBytes: 100})
	first, unsent := large("a", 100), large("b", 100)
	first.Timeout, unsent.Timeout = time.Minute, 3*time.Second
	s.submit(first)
	s.turnDown(s.request(), message.NotLeader, 0)
	s.submit(unsent)
	s.pass(unsent.Timeout - 50*time.Millisecond)
	search := s.requests()
	s.lead(search[len(search)-3:], 2)
	s.pass(100 * time.Millisecond)
	s.expectCode(Unavailable, unsent)
}

func TestSessionReadOfALockedKeyIsNotOverloaded(t *testing.T) {
	s := newSessionHarness(t)
	c := s.submitIn(NewSession(SessionConfig{}), get("k"))
	for ; !done(c); s.pass(tick) {
		for _, q := range s.requests() {
			s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(message.Blocked)})
		}
	}
	if codeOf(t, c) != Unavailable || !errors.Is(c.Err, errBlocked) {
		t.Error(c.Err)
	}
}

func TestUploadWaitsForTheTimeOfDay(t *testing.T) {
	s, m := newHarnessWithoutMap(t, ActorConfig{PieceBytes: 100}), testMap()
	m.Level, m.Stamp = store.Level, 0
	s.deliver(1, m)
	s.submit(large("k", 1000))
	s.quiet()
	m.Stamp = 100 * day
	s.deliver(2, m)
	if q := s.requests(); len(q) == 0 || q[0].Ops[0].Kind != store.Piece || q[0].Session.Born != uint64(m.Stamp) {
		t.Errorf("the upload begins with %v", q)
	}
}

// Near its deadline, such a write is no longer sent, so that it is known to have had no effect.
func TestShutEndsAWriteThatKeepsMeetingALock(t *testing.T) {
	s := newHarness(t, ActorConfig{Once: true})
	c := s.submit(put("k"))[0]
	for end := s.Time + s.actor.config.Timeout - 10*tick; s.Time < end; s.pass(tick) {
		for _, q := range s.requests() {
			s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Overloaded, Body: []byte(message.Blocked)})
		}
	}
	s.deliver(self.Node, Shut{})
	if codeOf(t, c) != Unavailable || !errors.Is(c.Err, ErrClosed) {
		t.Error(c.Err)
	}
}
