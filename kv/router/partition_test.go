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
		s.pass(s.actor.config.Silence)
		s.pass(searchTime)
		if got, want := s.actor.Unreachable(0), i == 0; got != want {
			t.Errorf("after search %d of %v, Unreachable is %v, want %v", i, searchTime, got, want)
		}
		s.lead(s.requests(), 1)
		s.apply(read)
		s.requests()
	}
}
