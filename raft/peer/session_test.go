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

type sessionTape struct{ slowTape }

func (m *sessionTape) ServesSessions() bool { return true }
func (m *sessionTape) Observed() raft.Stamp { return 0 }

func sessionQuery(id uint64, reached raft.Stamp) message.Request {
	return message.Request{ID: id, Read: true, Body: []byte("quick"), Reached: reached}
}

func TestFollowerAnswersSessionReads(t *testing.T) {
	const closed = raft.Stamp(time.Hour)
	m := &sessionTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	s.follow(1)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Index: 1, LogTerm: 1, Commit: 1, Round: 1, Closed: closed}))
	s.turn(sessionQuery(1, closed))
	s.turn(sessionQuery(2, closed+1))
	s.expectResponses("1 Done quick", "2 NotLeader ")

	m.due, s.ahead = 1, time.Second // an item has expired by this clock, but not by the log
	s.turn(sessionQuery(3, 1))
	s.expectResponses("3 NotLeader ")
	if got, want := s.status().SessionReads, (message.SessionReads{AsFollower: 1, Redirected: 2}); got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

func TestFollowerHoldsSessionReads(t *testing.T) {
	const closed = raft.Stamp(time.Hour)
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &sessionTape{} }, 1, 2, 3)
	s.follow(1)
	for i, hold := range []time.Duration{30 * time.Millisecond, 30 * time.Millisecond, time.Hour} {
		q := sessionQuery(uint64(i+1), closed+raft.Stamp(i))
		q.Hold = hold
		s.turn(q)
	}
	s.expectResponses()
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Index: 1, LogTerm: 1, Commit: 1, Round: 1, Closed: closed}))
	s.expectResponses("1 Done quick")
	fire := func(m actors.Message) { s.turn(m) }
	s.Pass(30*time.Millisecond, fire)
	s.expectResponses("2 NotLeader ")
	s.Pass(170*time.Millisecond, fire)
	s.expectResponses("3 NotLeader ")

	s.turn(message.Request{ID: 4, Read: true, Reached: 1}) // a probe
	if got, want := s.status().SessionReads, (message.SessionReads{AsFollower: 1}); got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

func TestHeldReadQuickensTheLeadersHeartbeats(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &sessionTape{} }, 1, 2, 3)
	s.elect()
	heartbeatsIn := func(d time.Duration) (n int) {
		for ; d > 0; d -= 10 * time.Millisecond {
			sent := messages(s.take())
			for _, m := range sent {
				if m.Kind == raft.Heartbeat && m.To == 2 {
					n++
				}
			}
			s.saved()
			s.answerAs2(sent)
			s.pass(10 * time.Millisecond)
		}
		return n
	}
	q := sessionQuery(1, 1)
	s.turn(q)
	usual := heartbeatsIn(time.Second)
	q.Hold = 30 * time.Millisecond
	s.turn(q)
	last := s.raft().Last
	quickened := heartbeatsIn(time.Second)
	heartbeatsIn(5 * time.Second)
	if added := s.raft().Last - last; added < 5 || added > 7 {
		t.Errorf("the leader appended %d entries in order to keep closing stamps", added)
	}
	if later := heartbeatsIn(time.Second); usual > 11 || quickened < 50 || later > 11 {
		t.Errorf("the leader sent %d heartbeats a second, then %d, and later %d", usual, quickened, later)
	}
}

func TestSessionReadWaitsForFollowersBacklog(t *testing.T) {
	m := &directTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	s.follow(1)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Commit: 2, Entries: []raft.Entry{word(2, 1, "long")}}))
	s.saved()
	s.turn(sessionQuery(1, 2))
	s.expectResponses()
	m.mayEnd = true
	s.turn()
	s.expectResponses("1 Done quick")
}

func TestSlowFollowerRedirectsSessionReads(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &directTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Commit: 2, Entries: []raft.Entry{word(2, 1, "long")}}))
	s.saved()
	s.turn(inPieces(sessionQuery(1, 1)), inPieces(sessionQuery(2, raft.Stamp(time.Hour))))
	s.expectResponses()
	s.Time += 100 * time.Millisecond
	s.turn()
	got := responses(s.take())
	slices.Sort(got)
	expect(t, "behind a long entry", got, "1 NotLeader ", "2 NotLeader ")
}

// An earlySessionTape knows session reads, but its log has not enabled them.
type earlySessionTape struct{ sessionTape }

func (*earlySessionTape) ServesSessions() bool { return false }

func TestOnlyLeaderAnswersSessionReadsUntilTheyAreEnabled(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &earlySessionTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(sessionQuery(1, 1))
	s.turn()
	s.expectResponses("1 NotLeader ")
}

// A restorableTape is a directTape whose snapshots are restored as directTapes, in which jobs end at once.
type restorableTape struct{ directTape }

type directRestorer struct{ tapeRestorer }

func (*restorableTape) Restore() peer.Restorer { return &directRestorer{} }

func (r *directRestorer) Machine() (peer.StateMachine, error) {
	m := &directTape{}
	m.tape, m.mayEnd = r.tape, true
	return m, nil
}

func TestLongReadRunsAgainOnRestoredMachine(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &restorableTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(message.Request{ID: 1, Read: true, Body: []byte("long"), Reached: 1})
	s.expectResponses()
	s.install(3)
	s.expectResponses("1 Done w1,w2,w3")
}
