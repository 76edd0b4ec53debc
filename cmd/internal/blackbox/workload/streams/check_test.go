package streams

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestStreamHistories(t *testing.T) {
	// Every history begins with the entries 1 to 3, which are added at 10, 20 and 30 ms. Each further command takes 1 ms.
	id := func(n int) streamID { return streamID{time: uint64(n)} }
	entries := func(numbers []int) (list []streamEntry) {
		for _, n := range numbers {
			list = append(list, streamEntry{id(n), fmt.Sprint("e", n)})
		}
		return list
	}
	type event = func(*streamHistory, driver.Timing)
	add := func(n int, value string) event {
		return func(h *streamHistory, at driver.Timing) {
			h.adds = append(h.adds, &streamAdd{at, streamEntry{id(n), value}})
		}
	}
	reads := func(r streamRead, numbers ...int) event {
		return func(h *streamHistory, at driver.Timing) {
			if r.Outcome == 0 {
				r.Timing = at
			}
			r.entries = entries(numbers)
			h.reads = append(h.reads, &r)
		}
	}
	all := streamRead{count: 10}
	fromNow := streamRead{Timing: drivertest.During(12, 35, driver.Succeeded), count: 10, onlyNew: true}
	parked := fromNow
	parked.parkedAt = 15 * time.Millisecond
	delivers := func(consumer string, numbers ...int) event {
		return reads(streamRead{count: max(len(numbers), 1), consumer: consumer}, numbers...)
	}
	removes := func(r streamRemoval) event {
		return func(h *streamHistory, at driver.Timing) {
			r.Timing = at
			h.removals = append(h.removals, r)
		}
	}
	acks := func(n int, found bool) event {
		return func(h *streamHistory, at driver.Timing) { h.acks = append(h.acks, streamAck{at, id(n), found}) }
	}
	claims := func(consumer string, n int, ids ...streamID) event {
		return func(h *streamHistory, at driver.Timing) {
			h.claims = append(h.claims, streamClaim{at, consumer, id(n), ids})
		}
	}
	lists := func(consumer string, owners ...string) event { // of the entries from 1 on
		return func(h *streamHistory, at driver.Timing) {
			list := streamPending{at, consumer, map[streamID]string{}}
			for i, owner := range owners {
				if owner != "" {
					list.owners[id(i+1)] = owner
				}
			}
			h.pending = append(h.pending, list)
		}
	}
	with := func(outcome driver.Outcome, e event) event {
		return func(h *streamHistory, at driver.Timing) {
			at.Outcome = outcome
			e(h, at)
		}
	}
	for _, test := range []struct {
		name   string
		events []event
		want   string
	}{
		{"complete read", []event{reads(all, 1, 2, 3), reads(streamRead{count: 1, after: id(1)}, 2)}, ""},
		{"never added", []event{reads(all, 1, 2, 3, 4)}, StreamsKeepEntries},
		{"refused entry", []event{with(driver.Refused, add(0, "e4")), reads(all, 1, 2, 3, 4)}, StreamsKeepEntries},
		{"unknown entry", []event{with(driver.Unknown, add(0, "e4")), reads(all, 1, 2, 3), reads(all, 1, 2, 3, 4)}, ""},
		{"added twice", []event{add(5, "e4"), reads(all, 1, 2, 3, 4)}, StreamsKeepEntries},
		{"repeated ID", []event{add(3, "e4")}, StreamsKeepEntries},
		{"falling ID", []event{add(5, "e5"), add(4, "e4")}, StreamsKeepEntries},
		{"out of order", []event{reads(all, 1, 3, 2)}, StreamsKeepEntries},
		{"gap", []event{reads(all, 1, 3)}, StreamsKeepEntries},
		{"lost at the end", []event{reads(all, 1, 2)}, StreamsKeepEntries},
		{"deleted", []event{removes(streamRemoval{only: id(2)}), reads(all, 1, 3)}, ""},
		{"trimmed entry returns", []event{removes(streamRemoval{below: id(2)}), reads(all, 1, 2, 3)}, StreamsKeepEntries},
		{"approximate trim", []event{removes(streamRemoval{below: id(2), approximate: true}), reads(all, 1, 2, 3)}, ""},
		{"old entry after $", []event{reads(fromNow, 1, 2)}, StreamsKeepEntries},
		{"$ is resolved late", []event{reads(fromNow, 3)}, ""},
		{"$ is resolved again", []event{reads(parked, 3)}, StreamsKeepEntries},
		{"consumed", []event{delivers("a", 1, 2), claims("b", 2, id(2)), acks(1, true), acks(1, false), lists("", "", "b"), lists("a")}, ""},
		{"delivered twice", []event{delivers("a", 1), delivers("b", 1)}, GroupsDeliverOnce},
		{"skipped", []event{delivers("a", 2)}, GroupsDeliverOnce},
		{"nothing delivered", []event{delivers("a")}, GroupsDeliverOnce},
		{"reply lost", []event{with(driver.Unknown, delivers("a")), delivers("b", 2), lists("", "a", "b")}, ""},
		{"lost with its reply", []event{with(driver.Unknown, delivers("a")), delivers("b", 2), lists("", "", "b")}, GroupsDeliverOnce},
		{"pending without a delivery", []event{lists("", "a")}, GroupsDeliverOnce},
		{"not pending for its consumer", []event{delivers("a", 1), lists("a")}, GroupsDeliverOnce},
		{"acknowledged twice", []event{delivers("a", 1), acks(1, true), acks(1, true)}, GroupsDeliverOnce},
		{"acknowledgement finds nothing", []event{delivers("a", 1), acks(1, false)}, GroupsDeliverOnce},
		{"acknowledgement is lost", []event{delivers("a", 1), acks(1, true), lists("", "a")}, GroupsDeliverOnce},
		{"claim is lost", []event{delivers("a", 1), claims("b", 1, id(1)), lists("", "a")}, GroupsDeliverOnce},
		{"claim finds nothing", []event{delivers("a", 1), claims("b", 1)}, GroupsDeliverOnce},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := &streamHistory{}
			for i, e := range append([]event{add(1, "e1"), add(2, "e2"), add(3, "e3")}, test.events...) {
				began := time.Duration(10 * (i + 1))
				e(h, drivertest.During(began, began+1, driver.Succeeded))
			}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}
