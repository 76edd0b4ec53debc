package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A lockingTape has the step "lock", the release "unlock", and the release "stale", which comes too late to unlock
// anything. While it is locked, all other requests have no effect.
type lockingTape struct {
	tape
	locked bool
}

const metLock = "met a lock"

func (m *lockingTape) Apply(e raft.Entry) []byte {
	switch word := string(e.Data); {
	case word == "lock", word == "unlock":
		m.locked = word == "lock"
	case m.locked && word != "stale":
		return []byte(metLock)
	}
	return m.tape.Apply(e)
}

func (m *lockingTape) Read(query []byte, _ raft.Stamp) []byte {
	if m.locked {
		return []byte(metLock)
	}
	return query
}

func (m *lockingTape) IsStep(command []byte) (step, release bool) {
	release = string(command) == "unlock" || string(command) == "stale"
	return release || string(command) == "lock", release
}

func (m *lockingTape) MetLock(result []byte) bool { return string(result) == metLock }
func (m *lockingTape) Locked() bool               { return m.locked }

// leadLocked returns a leader whose state machine was locked by command 1 in entry 2. Four requests may be pending.
func leadLocked(t *testing.T) (*stage, *lockingTape) {
	m := &lockingTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.MaxPending = m, 4 }, 1, 2, 3)
	s.elect()
	s.exchange("1 Done lock@2", command(1, "lock"))
	return s, m
}

func TestLockedCommandRunsOnceBehindRelease(t *testing.T) {
	s, m := leadLocked(t)
	s.exchange("", command(2, "a"))
	s.exchange("3 Done unlock@4 2 Done a@5 4 Done lock@6", command(3, "unlock"), command(4, "lock"))
	s.exchange("5 Done unlock@7", command(5, "unlock"))
	s.exchange("")
	expect(t, "applied", m.words, "lock", "unlock", "a", "lock", "unlock")
}

// The release is already in the log when the command meets the lock.
func TestLockedCommandIsProposedWhenNoStepIsPending(t *testing.T) {
	s, _ := leadLocked(t)
	s.turn(command(2, "a"), command(3, "unlock"), command(4, "stale"))
	s.saved()
	s.accept(4)
	s.pass(time.Millisecond)
	if last := s.raft().Last; last != 5 {
		t.Errorf("while a step is pending, the log has grown to entry %d", last)
	}
	s.accept(5)
	s.exchange("3 Done unlock@4 4 Done stale@5 2 Done a@6")
}

// The time limit counts from the first lock that a command meets, and a rejected command never runs.
func TestLockedCommandTimesOut(t *testing.T) {
	s, m := leadLocked(t)
	s.exchange("", command(2, "a"))
	s.pass(300 * time.Millisecond)
	s.exchange("3 Done stale@4", command(3, "stale"))
	s.pass(200 * time.Millisecond)
	s.exchange("2 Overloaded " + message.Blocked)
	s.exchange("4 Done unlock@6", command(4, "unlock"))
	expect(t, "applied", m.words, "lock", "stale", "unlock")
}

// A command that waits for a lock has no entry that can take effect, until it is proposed again.
func TestDeposedLeaderAnswersLockedRequests(t *testing.T) {
	deposed := from(2, raft.Message{Kind: raft.Heartbeat, Term: 9, Round: 1})
	t.Run("waiting", func(t *testing.T) {
		s, _ := leadLocked(t)
		s.exchange("", command(2, "a"), query(3, "q"))
		s.exchange("2 NotLeader 3 NotLeader", deposed)
	})
	t.Run("proposed_again", func(t *testing.T) {
		s, _ := leadLocked(t)
		s.exchange("", command(2, "a"))
		s.turn(command(3, "unlock"))
		s.turn(deposed)
		s.expectResponses("3 Unknown ", "2 Unknown ")
	})
}

func TestLockedReadRunsBetweenReleaseAndNextStep(t *testing.T) {
	s, _ := leadLocked(t)
	s.exchange("", query(2, "q"))
	s.expectWaits(waits.Lock, 1, 1)
	s.exchange("3 Done unlock@3 2 Done q 4 Done lock@4", command(3, "unlock"), command(4, "lock"))
}

func TestReleaseIsAcceptedBeyondMaxPending(t *testing.T) {
	s, _ := leadLocked(t)
	s.exchange("", query(2, "q"), query(3, "q"), query(4, "q"), query(5, "q"))
	s.exchange("6 Overloaded 7 Done unlock@3 2 Done q 3 Done q 4 Done q 5 Done q", command(6, "a"), command(7, "unlock"))
}

// A steppingShelf is a shelf whose commands are all steps, but lock nothing.
type steppingShelf struct{ shelf }

func (*steppingShelf) IsStep([]byte) (step, release bool) { return true, false }
func (*steppingShelf) MetLock([]byte) bool                { return false }
func (*steppingShelf) Locked() bool                       { return false }

func TestReplyToStepDoesNotWaitForWaiters(t *testing.T) {
	s := leadWithWaiters(t, &steppingShelf{})
	s.exchange("1 Parked", waiter(message.Join, 1, "k"))
	s.exchange("2 Done k@2 1 Ready", command(2, "k"))
}
