package events

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of keyspace notifications. The rules are in docs/use/pubsub.md.
const (
	// EventsExact requires that keyspace notifications report only committed changes of the configured event classes, each once and in
	// order.
	EventsExact = "events-exact"
	// EventsComplete requires that a subscriber misses no event unless it is disconnected.
	EventsComplete = "events-complete"
)

// An eventHistory has the events that writers have caused, and those that subscribers have received.
type eventHistory struct {
	expected []expectedEvents
	watches  []*eventWatch
	// mayExpireLate is set if wrong clocks can have moved a deadline beyond the end of the run.
	mayExpireLate bool
	*exempt.Tally
}

// An eventSource is a key and a kind of channel, which is "keyspace" or "keyevent".
type eventSource struct{ kind, key string }

// expectedEvents are the events that a key must get if its commands took effect. The outcome can be unknown only if the
// commands are atomic.
type expectedEvents struct {
	driver.Timing
	eventSource
	names []string
}

// An eventWatch is one connection of a subscriber.
type eventWatch struct {
	name        string
	confirmedAt time.Duration
	received    map[eventSource][]string
	// stayedOpen is set if the connection was still open when the healed cluster had had time to deliver everything.
	stayedOpen bool
}

func (h *eventHistory) check() (violations []check.Violation) {
	for _, s := range h.watches {
		for _, e := range h.expected {
			got, want := s.received[e.eventSource], e.names
			if !e.MayHaveRun() {
				want = nil
			}
			// A subscription that is confirmed in the middle of a key's life may begin with any of its events.
			matches := hasPrefix(want, got)
			for first := 1; first < len(want) && e.Began < s.confirmedAt; first++ {
				matches = matches || hasPrefix(want[first:], got)
			}
			if !matches {
				violations = append(violations, driver.NewViolation(EventsExact, e.Ended,
					"%s received the %s events %v of %s, whose commands have the events %v", s.name, e.kind, got, e.key, want))
			}
		}
		if s.stayedOpen && len(violations) == 0 {
			violations = h.checkComplete(s)
		}
	}
	return violations
}

func hasPrefix(all, prefix []string) bool {
	return len(prefix) <= len(all) && slices.Equal(all[:len(prefix)], prefix)
}

// checkComplete requires all events of the keys whose commands began after a subscription, and are known to have run.
func (h *eventHistory) checkComplete(s *eventWatch) (violations []check.Violation) {
	for _, e := range h.expected {
		got := s.received[e.eventSource]
		isIncomplete := e.Began > s.confirmedAt && (e.OK() || len(got) > 0) && len(got) < len(e.names)
		if isIncomplete && !h.Excuses(exempt.WrongClocks, h.mayExpireLate && e.names[len(got)] == "expired") {
			violations = append(violations, driver.NewViolation(EventsComplete, e.Ended,
				"%s stayed connected, but received only the %s events %v of %s, instead of %v", s.name, e.kind, got, e.key, e.names))
		}
	}
	return violations
}
