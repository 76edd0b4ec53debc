package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

type calledTape struct {
	tape
	calls uint64
}

func (m *calledTape) Calls() uint64 { return m.calls }

func TestStatusCountsTheCallsOfALeader(t *testing.T) {
	m := &calledTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	serve := func(rate uint64) {
		for range 10 {
			m.calls += rate
			s.Pass(time.Second, func(actors.Message) {})
			s.status()
		}
	}
	check := func(when string, calls, rate uint64) {
		t.Helper()
		if got := s.status(); got.Calls != calls || got.CallRate != rate {
			t.Errorf("%s: %d calls at %d per second, want %d at %d", when, got.Calls, got.CallRate, calls, rate)
		}
	}
	m.calls = 7
	s.elect()
	check("after the election", 0, 0)
	serve(100)
	check("under load", 1000, 100)
	serve(0)
	check("when idle", 1000, 0)
	m.calls += 50
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: s.term() + 1, Round: 1}))
	m.calls += 70
	check("as a follower", 1050, 0)
}
