package blackbox

import (
	"strings"
	"testing"
	"time"
)

func TestEventHistories(t *testing.T) {
	for _, test := range []struct {
		name        string
		outcome     Outcome
		confirmedAt time.Duration
		received    string
		stayedOpen  bool
		want        string
	}{
		{"all", Succeeded, 0, "set expire del", true, ""},
		{"twice", Succeeded, 0, "set set expire del", true, EventsExact},
		{"reordered", Succeeded, 0, "set del expire", true, EventsExact},
		{"skipped before a disconnection", Succeeded, 0, "expire", false, EventsExact},
		{"disconnected", Succeeded, 0, "set", false, ""},
		{"last one missing", Succeeded, 0, "set expire", true, EventsComplete},
		{"none", Succeeded, 0, "", true, EventsComplete},
		{"subscribed in between", Succeeded, 15, "expire del", true, ""},
		{"subscribed in between, and skipped", Succeeded, 15, "set del", true, EventsExact},
		{"refused", Refused, 0, "set", true, EventsExact},
		{"unknown", Unknown, 0, "", true, ""},
		{"half of a transaction", Unknown, 0, "set", true, EventsComplete},
	} {
		t.Run(test.name, func(t *testing.T) {
			source := eventSource{"keyspace", "k"}
			h := eventHistory{
				expected: []expectedEvents{{during(10, 20, test.outcome), source, []string{"set", "expire", "del"}}},
				watches: []*eventWatch{{
					confirmedAt: test.confirmedAt * time.Millisecond, stayedOpen: test.stayedOpen,
					received: map[eventSource][]string{source: strings.Fields(test.received)},
				}},
			}
			expectOnly(t, test.want, h.check())
		})
	}
}
