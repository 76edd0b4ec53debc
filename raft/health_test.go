package raft

import (
	"testing"
	"time"
)

func TestHealthLeaseDoesNotLapseOnALongLink(t *testing.T) {
	const heartbeat, electionTimeout = 100 * time.Millisecond, time.Second
	for delay := range uint64(7) { // the round trip, in heartbeats
		var h healthLease
		for round := uint64(1); round < 100; round++ {
			now := time.Duration(round) * heartbeat
			if round > delay+1 && now >= h.until {
				t.Fatalf("with a round trip of %d heartbeats, the lease has lapsed before round %d", delay, round)
			}
			h.request(round, now, electionTimeout)
			if round <= delay {
				continue
			}
			h.renew(Message{Round: round - delay}, electionTimeout)
			if latest := time.Duration(round-delay)*heartbeat + electionTimeout; h.until > latest {
				t.Fatalf("the response to round %d is valid until %v, want at most %v", round-delay, h.until, latest)
			}
		}
	}
}
