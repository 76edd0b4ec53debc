package events

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestEventHistories(t *testing.T) {
	for _, test := range []struct {
		name        string
		outcome     driver.Outcome
		confirmedAt time.Duration
		received    string
		stayedOpen  bool
		want        string
	}{
		{"all", driver.Succeeded, 0, "set expire del", true, ""},
		{"twice", driver.Succeeded, 0, "set set expire del", true, EventsExact},
		{"reordered", driver.Succeeded, 0, "set del expire", true, EventsExact},
		{"skipped before a disconnection", driver.Succeeded, 0, "expire", false, EventsExact},
		{"disconnected", driver.Succeeded, 0, "set", false, ""},
		{"last one missing", driver.Succeeded, 0, "set expire", true, EventsComplete},
		{"none", driver.Succeeded, 0, "", true, EventsComplete},
		{"subscribed in between", driver.Succeeded, 15, "expire del", true, ""},
		{"subscribed in between, and skipped", driver.Succeeded, 15, "set del", true, EventsExact},
		{"refused", driver.Refused, 0, "set", true, EventsExact},
		{"unknown", driver.Unknown, 0, "", true, ""},
		{"half of a transaction", driver.Unknown, 0, "set", true, EventsComplete},
	} {
		t.Run(test.name, func(t *testing.T) {
			source := eventSource{"keyspace", "k"}
			h := eventHistory{
				expected: []expectedEvents{{drivertest.During(10, 20, test.outcome), source, []string{"set", "expire", "del"}}},
				watches: []*eventWatch{{
					confirmedAt: test.confirmedAt * time.Millisecond, stayedOpen: test.stayedOpen,
					received: map[eventSource][]string{source: strings.Fields(test.received)},
				}},
			}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}
