package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A directTape serves sessions and direct reads, and runs jobs.
type directTape struct{ slicedTape }

func (m *directTape) ServesSessions() bool            { return true }
func (m *directTape) Observed() raft.Stamp            { return 0 }
func (m *directTape) ReadDirect(any, raft.Stamp) bool { return true }

// The replica reports a closed stamp as soon as it has delivered the entries before it. The peer may apply them later.
func TestDirectReadWaitsForTheEntriesOfAClosedStamp(t *testing.T) {
	const closed = raft.Stamp(time.Hour)
	for _, c := range []struct {
		name, query, entry string
		readable           bool // the applied state may be read meanwhile
	}{
		{name: "backlog", entry: "a", readable: true},
		{name: "long entry", entry: "long"},
		{name: "long query", query: "long", entry: "a", readable: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := &directTape{}
			s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
			answers := func(reached raft.Stamp) bool { return s.peer.Answer(s, &message.DirectRead{Reached: reached}) }
			s.follow(1)
			if c.query != "" {
				s.turn(message.Request{ID: 1, Read: true, Body: []byte(c.query), Reached: 1})
			}
			entries := []raft.Entry{word(2, 1, c.entry), word(3, 1, "b"), word(4, 1, "c"), word(5, 1, "d")}
			s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: entries}))
			s.saved()
			s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Index: 5, LogTerm: 1, Commit: 5, Round: 1, Closed: closed}))
			if committed := s.raft().Commit; committed != 5 || len(m.applied) == 5 {
				t.Fatalf("%d entries are committed and %d applied, so there is no backlog", committed, len(m.applied))
			}
			if got := answers(1); got != c.readable {
				t.Errorf("a read of the applied state is answered: %v, want %v", got, c.readable)
			}
			for turns := 0; len(m.applied) < 5; turns++ {
				if answers(5) || answers(closed) || turns > 10 {
					t.Fatalf("a read is answered or the peer is stuck after %d turns, with %d of 5 entries applied", turns, len(m.applied))
				}
				m.mayEnd = turns > 1
				s.turn()
			}
			if at, beyond := answers(closed), answers(closed+1); !at || beyond {
				t.Errorf("with all entries applied, a read is answered at the closed stamp: %v, and beyond it: %v", at, beyond)
			}
		})
	}
}

// An oldTape is at a feature level without session reads.
type oldTape struct{ directTape }

func (m *oldTape) ServesSessions() bool { return false }

// The leader's next entry could be stamped below the position of the session, which would then have missed it.
func TestDirectReadRespectsASessionAtAnOldLevel(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Raft.Leases = &oldTape{}, true }, 1, 2, 3)
	s.elect()
	s.work(election / 2)
	for reached, want := range map[raft.Stamp]bool{0: true, 1: true, raft.MaxStamp: false} {
		if got := s.peer.Answer(s, &message.DirectRead{Reached: reached}); got != want {
			t.Errorf("a read at position %d is answered: %t", reached, got)
		}
	}
}
