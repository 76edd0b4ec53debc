package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

func TestOrderChecksOfMessages(t *testing.T) {
	const subscribed = time.Second
	receive := func(sent time.Duration, payloads ...string) func(*check.Messages) {
		return func(m *check.Messages) {
			inbox := m.NewInbox("subscriber")
			m.Placed("first", sent, check.Place{Sequence: "key", Number: 1})
			m.Placed("second", subscribed, check.Place{Sequence: "key", Number: 2})
			m.Placed("unrelated", subscribed, check.Place{Sequence: "other key", Number: 3})
			for _, payload := range payloads {
				inbox.Add(payload)
			}
			m.CheckOrder()
		}
	}
	readTimes := func(first, second int64) func(*check.Messages) {
		return func(m *check.Messages) {
			m.TimeRead(check.Place{Sequence: "key", Number: 2}, second)
			m.TimeRead(check.Place{Sequence: "key", Number: 1}, first)
		}
	}
	for name, test := range map[string]struct {
		play func(*check.Messages)
		want []string
	}{
		"in order":                     {receive(subscribed, "unrelated", "first", "second"), nil},
		"swapped":                      {receive(subscribed, "second", "unrelated", "first"), []string{check.MessagesOrdered}},
		"sent before the subscription": {receive(0, "second", "first"), nil},
		"time rises":                   {readTimes(5, 6), nil},
		"time repeats":                 {readTimes(5, 5), []string{check.ScriptTimeRises}},
		"time goes back":               {readTimes(6, 5), []string{check.ScriptTimeRises}},
	} {
		var found []string
		test.play(check.NewMessages(func() time.Duration { return subscribed }, func(v check.Violation) { found = append(found, v.Check) }))
		if !slices.Equal(found, test.want) {
			t.Errorf("%s: found %v, want %v", name, found, test.want)
		}
	}
}
