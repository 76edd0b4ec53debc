package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// The tests of package client cover waiters and leaders together.

// A shelf is a tape whose commands add an element to the key that they name.
type shelf struct {
	tape
	observer func(string)
}

func (m *shelf) Apply(e raft.Entry) []byte {
	if m.observer != nil {
		m.observer(string(e.Data))
	}
	return m.tape.Apply(e)
}
func (m *shelf) Peek(key string) (uint8, int) {
	return 1, strings.Count(strings.Join(m.words, " "), key)
}
func (m *shelf) Observe(f func(string)) { m.observer = f }
func (m *shelf) Served([]byte) bool     { return true }

func leadShelf(t *testing.T) *stage { return leadWithWaiters(t, &shelf{}) }

// leadWithWaiters returns a leader that has led long enough to give turns to waiters.
func leadWithWaiters(t *testing.T, m peer.StateMachine) *stage {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	s.elect()
	s.pass(election / 2)
	s.obey()
	return s
}

func waiter(step message.WaitStep, id uint64, keys ...string) message.Request {
	return message.Request{ID: id, Wait: &message.Wait{Step: step, Waiter: id, Keys: keys, Type: 1, Rank: id}}
}

// exchange hands over messages, lets the group commit and confirm, and compares the responses.
func (s *stage) exchange(want string, run ...actors.Message) {
	s.t.Helper()
	s.turn(run...)
	s.pass(time.Millisecond)
	s.saved()
	s.obey()
	if got := strings.Join(strings.Fields(strings.Join(responses(s.take()), " ")), " "); got != want {
		s.t.Fatalf("responses %q, want %q", got, want)
	}
}

func TestNewWaiterNeedsAMajority(t *testing.T) {
	s := leadShelf(t)
	s.turn(waiter(message.Join, 1, "k"))
	s.pass(time.Millisecond)
	if len(responses(s.Sent)) > 0 {
		t.Errorf("answered %v", responses(s.Sent))
	}
	s.exchange("1 Parked")
}

func TestRankCountsUntilAWaiterIsParked(t *testing.T) {
	s := leadShelf(t)
	s.turn(waiter(message.Join, 3, "k"))
	s.obey()
	if len(responses(s.Sent)) > 0 {
		t.Errorf("answered %v", responses(s.Sent))
	}
	s.exchange("3 Parked 2 Parked", waiter(message.Join, 2, "k"))
	s.exchange("1 Parked", waiter(message.Join, 1, "k"))
	s.exchange("2 Ready 3 Ready 1 Ready", command(4, "k"), command(5, "k"), command(6, "k"))
}

func TestDeposedLeaderAnswersWhatItHolds(t *testing.T) {
	s := leadShelf(t)
	s.exchange("1 Parked 2 Parked", waiter(message.Join, 1, "k"), waiter(message.Join, 2, "k"))
	s.exchange("1 Ready 2 Ready", command(3, "k"), command(4, "k"))
	s.exchange("", waiter(message.Take, 2))
	s.exchange("3 Done k@2 4 Done k@3 2 NotLeader", from(2, raft.Message{Kind: raft.Heartbeat, Term: s.term() + 1, Round: 1}))
	s.exchange("5 NotLeader", waiter(message.Renew, 5))
}

// A client whose command takes too long gives it up and joins again. The late response must not end its wait.
func TestWaiterThatRejoinsDuringItsCommandIsCalledAgain(t *testing.T) {
	s := leadShelf(t)
	s.exchange("1 Parked", waiter(message.Join, 1, "k"))
	s.exchange("1 Ready", command(2, "k"))
	take, join := waiter(message.Take, 1), waiter(message.Join, 1, "k")
	take.ID, take.Body, join.Wait.Place = 3, []byte("x"), 1
	s.turn(take)
	s.turn(join)
	s.saved()
	s.obey()
	if got := responses(s.take()); !slices.Contains(got, "3 Done x@3") || !slices.Contains(got, "1 Ready ") {
		t.Errorf("responses %q, want the command's result and another call", got)
	}
}

func TestWaitersEndWithTheirNode(t *testing.T) {
	s := leadShelf(t)
	s.exchange("1 Parked 2 Parked", post{operator, waiter(message.Join, 1, "k")}, waiter(message.Join, 2, "k"))
	s.exchange("1 Ready", command(3, "k"))
	s.exchange("2 Ready", peer.NodeEnded{Node: operator.Node})
}

// A leader may learn of a restart only after the clients of the new process have blocked.
func TestWaitersOfARestartedNodeKeepTheirPlaces(t *testing.T) {
	s := leadShelf(t)
	s.exchange("1 Parked 2 Parked", post{operator, waiter(message.Join, 1, "k")}, waiter(message.Join, 2, "k"))
	s.exchange("", peer.NodeEnded{Node: operator.Node, Restarted: true})
	s.exchange("1 Ready", command(3, "k"))
}

func TestWaitersAreLimited(t *testing.T) {
	s := leadShelf(t)
	keys := slices.Repeat([]string{strings.Repeat("k", 1<<14)}, message.MaxWaitKeys)
	for id := range uint64(2 << 30 / int64(message.WaiterBytes(keys))) {
		s.turn(waiter(message.Join, 10+id, keys...))
	}
	s.pass(time.Millisecond)
	s.obey()
	s.take()
	s.exchange("1 Overloaded 2 Done x@2", waiter(message.Join, 1, keys...), command(2, "x"))
	s.exchange("3 Parked", waiter(message.Renew, 3)) // the client reports that it has no waiters
	s.exchange("1 Parked", waiter(message.Join, 1, keys...))
}

func TestWaitsThatAreRefused(t *testing.T) {
	leadShelf(t).exchange("1 Refused WaitStep(9) is not supported", waiter(9, 1))
	lead(t, 1).exchange("1 Refused this group does not support blocking commands", waiter(message.Join, 1, "k"))
}

// A slowShelf applies the command "long" as a job.
type slowShelf struct{ slicedTape }

func (*slowShelf) Peek(string) (uint8, int) { return 1, 0 }
func (*slowShelf) Observe(func(string))     {}
func (*slowShelf) Served([]byte) bool       { return true }

// Another leader may have added elements between the two terms.
func TestReadOfAnEarlierTermConfirmsNoWaiter(t *testing.T) {
	m := &slowShelf{}
	s := leadWithWaiters(t, m)
	s.turn(command(1, "long"), waiter(message.Join, 2, "k"))
	s.work(election / 10)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: s.term() + 1, Round: 1}))
	s.work(3 * election)
	if s.raft().Role != raft.Leader {
		t.Fatalf("not elected again: %+v", s.raft())
	}
	s.turn(waiter(message.Join, 3, "k"))
	s.Time += 2 * time.Millisecond
	s.turn()
	m.mayEnd = true
	for range 5 {
		s.turn()
	}
	if got := responses(s.Sent); slices.Contains(got, "3 Parked ") {
		t.Fatalf("answered %q without a majority", got)
	}
	if got := s.work(election / 2); !slices.Contains(got, "3 Parked ") {
		t.Errorf("answered only %q with a majority", got)
	}
}
