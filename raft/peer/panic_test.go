package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A fragileTape panics at the word "poison", and in every later call of these methods.
type fragileTape struct {
	slicedTape
	broken bool
}

func (m *fragileTape) check(word []byte) {
	if m.broken || string(word) == "poison" {
		m.broken = true
		panic("planted\x1b\nsecond line")
	}
}

func (m *fragileTape) Apply(e raft.Entry) []byte {
	m.check(e.Data)
	return m.tape.Apply(e)
}

func (m *fragileTape) StartRead(query []byte, now raft.Stamp) peer.Job {
	m.check(query)
	return m.slicedTape.StartRead(query, now)
}

func (m *fragileTape) WithTime(command []byte, _, _ raft.Stamp) []byte {
	m.check(nil)
	return command
}

func (m *fragileTape) ReadDirect(any, raft.Stamp) bool {
	m.check([]byte("poison"))
	return true
}

func (m *fragileTape) Summary() message.Summary {
	m.check(nil)
	return m.tape.Summary()
}

func TestAPanicStopsTheReplica(t *testing.T) {
	for _, c := range []struct {
		name    string
		provoke func(*stage, *fragileTape)
		answers []string
		reason  string
	}{
		{"in an entry", func(s *stage, _ *fragileTape) {
			s.turn(command(1, "a"), command(2, "poison"), command(3, "b"))
		}, []string{"1 Done a@2", "2 Unknown ", "3 Unknown "}, "while applying entry 3"},
		{"in a read", func(s *stage, _ *fragileTape) {
			s.turn(query(1, "poison"), query(2, "a"))
		}, []string{"1 NotLeader ", "2 NotLeader "}, "after entry 1"},
		{"in a direct read", func(s *stage, _ *fragileTape) {
			if s.peer.Answer(s, &message.DirectRead{}) || len(s.Sent) > 0 {
				s.t.Errorf("the read was answered, or has sent %v", s.Sent)
			}
			s.turn(query(1, "a"))
		}, []string{"1 NotLeader "}, "after entry 1"},
		{"in a call from Raft", func(s *stage, m *fragileTape) {
			m.broken, s.ahead = true, -time.Second
			s.turn(message.Request{ID: 1, Body: []byte("a"), Seen: raft.Stamp(time.Hour)})
		}, []string{"1 Unknown "}, "after entry 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := &fragileTape{}
			s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Raft.Leases = m, true }, 1)
			s.elect()
			s.take()
			c.provoke(s, m)
			s.saved()
			if got := responses(s.take()); !slices.Equal(got, c.answers) {
				t.Errorf("the answers are %q, want %q", got, c.answers)
			}
			if got := s.status().Stopped; !strings.Contains(got, c.reason) || strings.Contains(got, "planted") {
				t.Errorf("the replica's reason is %q, want %q without the panic's message", got, c.reason)
			}
			s.turn(command(9, "c"), journal.Compact{})
			expect(t, "afterwards", responses(s.take()), "9 NotLeader ")
			if m.captures != 0 {
				t.Error("the broken state was captured")
			}
		})
	}
}

func TestABrokenInvariantOfRaftStillEndsTheNode(t *testing.T) {
	s := lead(t, 1)
	defer func() {
		if recover() == nil {
			t.Error("the peer has contained the panic")
		}
	}()
	s.sync(s.newest + 1)
}

func TestAStoppedReplicaHoldsUpNeitherJournalNorEviction(t *testing.T) {
	m := &fragileTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.SnapshotBytes, c.Raft.LongEntryBytes = m, 4*64, 1 }, 1, 2, 3)
	s.turn(peer.LogLimits{Archive: peer.ArchiveLimits{Bytes: 4 * raft.EntryMemoryBytes}})
	s.follow(4)
	s.keep()
	s.take()
	m.broken = true
	s.turn(message.StatusRequest{})
	for _, want := range []any{journal.Release{Group: group}, peer.EvictableMemory{Group: group, Stopped: true}} {
		if !slices.ContainsFunc(s.Sent, func(e actorstest.Sent) bool { return e.Message == want }) {
			t.Errorf("it has sent %v, but not %+v", s.Sent, want)
		}
	}
}
