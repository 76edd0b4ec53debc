package peer_test

import (
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A heavyTape has the memory size that its test sets.
type heavyTape struct {
	tape
	bytes int
}

func (m *heavyTape) MemoryBytes() int                  { return m.bytes }
func (*heavyTape) Premature([]byte) bool               { return false }
func (*heavyTape) Effort() time.Duration               { return 0 }
func (*heavyTape) Quick([]byte) bool                   { return true }
func (*heavyTape) WithoutGrowth(command []byte) []byte { return command }
func (*heavyTape) Bug() error                          { return nil }

// heavyFollower starts a follower that has a snapshot at entry 2 and has applied entry 3. The function reports whether its
// state machine is still in memory.
func heavyFollower(t *testing.T, bytes int) (s *stage, inMemory func() bool) {
	m := &heavyTape{bytes: bytes}
	s = startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	s.follow(2)
	s.turn(journal.Compact{Group: group})
	s.keep()
	s.follow(3)
	s.take()
	pointer := weak.Make(m)
	return s, func() bool {
		runtime.GC()
		return pointer.Value() != nil
	}
}

const heavy = 1 << 30

// entriesAfterThree returns a message with the committed entries 4 to 6.
func entriesAfterThree() post {
	entries := []raft.Entry{word(4, 1, "w4"), word(5, 1, "w5"), word(6, 1, "w6")}
	return from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 3, LogTerm: 1, Entries: entries, Commit: 6})
}

func TestFollowerDropsItsStateBeforeItLoadsASnapshot(t *testing.T) {
	s, inMemory := heavyFollower(t, heavy)
	s.turn(offer(5), fetched(5))
	if inMemory() {
		t.Error("the old state is in memory")
	}
	s.take()
	s.turn(query(1, "q"), from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 5}))
	sent := s.take()
	if got := messages(sent); len(got) != 1 || got[0].Kind != raft.AcceptHeartbeat || len(responses(sent)) != 1 {
		t.Errorf("without a state it sends %v, and responds %v", got, responses(sent))
	}
	s.turn(entriesAfterThree())
	if last := s.raft().Last; last != 3 {
		t.Errorf("its log has grown to entry %d", last)
	}
	if s.nextTurn != nil {
		t.Error("it asks for another turn, although it can apply nothing")
	}
	for n := range 5 {
		s.turn(piece(5, n))
	}
	s.saved()
	s.follow(6)
	if got := s.words(); !strings.HasPrefix(got, "q=w1,w2,w3,w4,w5,w6 ") {
		t.Errorf("a reader sees %s", got)
	}
}

func TestFollowerKeepsItsStateUntilTheSnapshotIsInstalled(t *testing.T) {
	for _, c := range []struct {
		name   string
		bytes  int
		before actors.Message
	}{
		{"a small state", 100, nil},
		{"a damaged snapshot", heavy, snapshot.Damaged{Group: group, Index: 2, Term: 1}},
	} {
		s, inMemory := heavyFollower(t, c.bytes)
		s.turn(c.before, offer(5), fetched(5))
		if !inMemory() {
			t.Errorf("with %s, the state was dropped", c.name)
		}
		for n := range 5 {
			s.turn(piece(5, n))
		}
		if inMemory() {
			t.Errorf("with %s, the replaced state stays in memory", c.name)
		}
	}
}

func TestDroppedStateIsRebuilt(t *testing.T) {
	for _, c := range []struct {
		name  string
		spoil func(*stage)
		want  string
	}{
		{"an unreadable snapshot", func(s *stage) {
			s.turn(offer(5), fetched(5))
			s.turn(snapshot.Loaded{Group: group, Snapshot: state(5), Err: actors.ErrCorrupt}, fetched(5))
		}, "q=w1,w2,w3 "},
		{"an overtaken snapshot", func(s *stage) {
			s.turn(entriesAfterThree(), fetched(5))
			s.saved()
			for n := range 5 {
				s.turn(piece(5, n))
			}
		}, "q=w1,w2,w3,w4,w5,w6 "},
	} {
		s, _ := heavyFollower(t, heavy)
		c.spoil(s)
		all := asked(s.take())
		expect(t, c.name, all[len(all)-1:], "load 2@1 #0")
		s.turn(piece(2, 0))
		s.turn(piece(2, 1))
		if got := s.words(); !strings.HasPrefix(got, c.want) {
			t.Errorf("after %s, a reader sees %s", c.name, got)
		}
	}
}

func TestReplicaStopsIfItCannotRebuildItsState(t *testing.T) {
	s, _ := heavyFollower(t, heavy)
	s.turn(offer(5), fetched(5))
	s.turn(snapshot.Loaded{Group: group, Snapshot: state(5), Err: actors.ErrCorrupt})
	s.turn(snapshot.Loaded{Group: group, Snapshot: state(2), Err: actors.ErrCorrupt})
	if why := s.status().Stopped; !strings.Contains(why, "restart the node") {
		t.Errorf("it has stopped with %q", why)
	}
}
