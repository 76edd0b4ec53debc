package router

import (
	"testing"
	"time"
)

// The search for a distant leader takes one round trip while the leader has a lease, and up to three otherwise.
func TestAQuickSearchDoesNotMakeADistantLeaderUnreachable(t *testing.T) {
	const roundTrip = 300 * time.Millisecond
	s := newHarness(t, ActorConfig{})
	for i, searchTime := range []time.Duration{3 * roundTrip, roundTrip, 3 * roundTrip} {
		s.submit(get("a"))
		read := s.request()
		s.passUntilSearch()
		s.pass(searchTime)
		if got, want := s.actor.Unreachable(0), i == 0; got != want {
			t.Errorf("after search %d of %v, Unreachable is %v, want %v", i, searchTime, got, want)
		}
		s.lead(s.requests(), 1)
		s.apply(read)
		s.requests()
	}
}

// A search that outlasts an outage must not make a near leader look distant, or the next outage is noticed late.
func TestAnOutageDoesNotPostponeUnreachable(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("a"))
	s.request()
	s.passUntilSearch()
	s.pass(2 * time.Second)
	s.requests()
	var lastRound []sentRequest
	for end := s.Time + time.Second; len(lastRound) == 0 && s.Time < end; lastRound = s.requests() {
		s.pass(tick)
	}
	s.lead(lastRound, 2)
	s.apply(s.request())

	s.submit(put("a"))
	s.request()
	s.pass(500 * time.Millisecond)
	s.lead(lastRound, 2) // a duplicate must not end the next search
	if !s.actor.Unreachable(0) {
		t.Error("the partition is not unreachable after 500 ms without an answer")
	}
}

// passUntilSearch lets time pass until the actor gives up the leader, and returns how long that took.
func (s *harness) passUntilSearch() time.Duration {
	began := s.Time
	for s.actor.partitions[0].leader != 0 {
		s.pass(tick)
	}
	return s.Time - began
}

func TestSlowWritesPostponeAndSlowDownTheSearch(t *testing.T) {
	for _, c := range []struct {
		writeTime, silence time.Duration
		maxRounds          int // in the first second of the search
	}{
		{0, 200 * time.Millisecond, 30},
		{190 * time.Millisecond, 380 * time.Millisecond, 11},
	} {
		s := newHarness(t, ActorConfig{})
		s.submit(put("a"))
		first := s.request()
		s.pass(c.writeTime)
		s.apply(first)
		s.submit(put("a"))
		s.request()
		if got := s.passUntilSearch(); (got - c.silence).Abs() > 2*tick {
			t.Errorf("after a write of %v, the search began after %v, want %v", c.writeTime, got, c.silence)
		}
		s.pass(time.Second)
		if rounds := len(s.requests()) / 3; rounds > c.maxRounds || rounds < c.maxRounds/2 {
			t.Errorf("after a write of %v, the search had %d rounds, want about %d", c.writeTime, rounds, c.maxRounds)
		}
	}
}
