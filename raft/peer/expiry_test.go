package peer_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A slowTape has one expiring item, which an empty command deletes. Each of its requests takes a second.
type slowTape struct {
	tape
	due, told raft.Stamp
	effort    time.Duration
}

func (m *slowTape) Apply(e raft.Entry) []byte {
	m.effort += time.Second
	if e.Kind == raft.Command && len(e.Data) == 0 {
		m.due = 0
	}
	return m.tape.Apply(e)
}

func (m *slowTape) ReadAt(query []byte, now raft.Stamp) ([]byte, bool) {
	m.effort += time.Second
	return query, m.due == 0 || now < m.due
}

func (m *slowTape) WithTime(command []byte, _, now raft.Stamp) []byte {
	m.told = now
	return command
}

func (m *slowTape) Due() raft.Stamp                     { return m.due }
func (m *slowTape) Premature(request []byte) bool       { return string(request) == "new" }
func (m *slowTape) Quick(query []byte) bool             { return string(query) == "quick" }
func (m *slowTape) Effort() time.Duration               { return m.effort }
func (m *slowTape) MemoryBytes() int                    { return 0 }
func (m *slowTape) WithoutGrowth(command []byte) []byte { return command }
func (m *slowTape) Bug() error                          { return nil }

func leadSlowly(t *testing.T, voters ...raft.ID) (*stage, *slowTape) {
	m := &slowTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, voters...)
	s.elect()
	s.take()
	return s, m
}

func (s *stage) expectResponses(want ...string) {
	s.t.Helper()
	if got := responses(s.take()); !slices.Equal(got, want) {
		s.t.Errorf("the responses are %q, want %q", got, want)
	}
}

func TestExpiry(t *testing.T) {
	t.Run("reads_share_a_tick", func(t *testing.T) {
		s, m := leadSlowly(t, 1)
		m.due = raft.StampOf(s.Wall())
		s.turn(query(1, "a"), query(2, "b"))
		s.pass(time.Millisecond)
		s.expectResponses()
		s.saved()
		s.pass(time.Millisecond)
		s.expectResponses("1 Done a", "2 Done b")
		if len(m.words) != 1 {
			t.Errorf("%d ticks", len(m.words))
		}
	})
	t.Run("deposed", func(t *testing.T) {
		s, m := leadSlowly(t, 1, 2, 3)
		m.due = raft.StampOf(s.Wall())
		s.turn(query(1, "a"))
		s.obey()
		s.expectResponses()
		s.pass(3 * election)
		s.expectResponses("1 NotLeader ")
	})
	t.Run("idle", func(t *testing.T) {
		s, m := leadSlowly(t, 1)
		m.due = raft.StampOf(s.Wall().Add(5 * time.Second))
		for _, ticks := range []int{0, 1, 1} {
			s.pass(4 * time.Second)
			s.saved()
			if len(m.words) != ticks {
				t.Errorf("%d ticks at %v, want %d", len(m.words), s.Time, ticks)
			}
		}
	})
}

func TestLongRequestsTakeTurns(t *testing.T) {
	s, _ := leadSlowly(t, 1)
	s.turn(command(1, "a"), command(2, "b"), command(3, "c"))
	s.saved()
	s.expectResponses("1 Done a@2")
	s.turn(query(4, "x"), query(5, "y"), command(6, "d"))
	s.expectResponses("2 Done b@3")
	s.saved()
	s.expectResponses("3 Done c@4", "4 Done x")
	s.pass(time.Millisecond)
	s.expectResponses("6 Done d@5", "5 Done y")
}

func TestBacklogWaitsForTheMessagesBeforeItsTurn(t *testing.T) {
	s, _ := leadSlowly(t, 1)
	s.turn(command(1, "a"), command(2, "b"))
	s.crowded = true
	s.saved()
	s.turn(command(3, "c"))
	s.expectResponses("1 Done a@2")
	s.crowded = false
	s.turn()
	s.expectResponses("2 Done b@3")
}

func TestQuickReadsOvertake(t *testing.T) {
	s, _ := leadSlowly(t, 1)
	s.turn(query(1, "a"), query(2, "b"), query(3, "c"))
	s.turn(query(4, "d"), query(5, "quick"))
	s.pass(time.Millisecond)
	s.expectResponses("1 Done a", "2 Done b", "5 Done quick", "3 Done c", "4 Done d")
}

func TestPrematureRequestIsNotLogged(t *testing.T) {
	s, _ := leadSlowly(t, 1)
	s.turn(command(1, "new"), command(2, "old"))
	s.saved()
	s.expectResponses("1 Overloaded the state machine is not upgraded yet", "2 Done old@2")
}

func TestTimeOfCommands(t *testing.T) {
	const later = 48 * time.Hour
	for name, row := range map[string]struct {
		restarted         bool          // the peer restarts with these clocks; otherwise the clocks jump while it runs
		own, others, want time.Duration // how far each clock is ahead of the stage's time
	}{
		"old_log":     {true, later, later, later},
		"wrong_start": {true, later, 0, 0},
		"wrong_alone": {true, 2 * later, later, later},
		"all_set":     {false, later, later, later},
		"one_set":     {false, later, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := &slowTape{}
			state := raft.State{Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{{Index: 1, Term: 1, Stamp: 1, Kind: raft.NoOp}}}
			s := prepare(t, state, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
			if row.restarted {
				s.ahead, s.othersAhead = row.own, row.others
			}
			s.turn(actors.Started{})
			s.elect()
			s.ahead, s.othersAhead = row.own, row.others
			s.turn(command(1, "a"))
			if !row.restarted {
				s.expectResponses("1 Overloaded " + message.HandingOver)
				s.pass(heartbeat)
				s.obey()
				s.turn(command(1, "a"))
			}
			if got := time.Duration(m.told) - s.Time; got != row.want {
				t.Errorf("the command is told a time that is ahead by %v, want %v", got, row.want)
			}
		})
	}
}
