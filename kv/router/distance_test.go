package router

import (
	"testing"
	"time"
)

func TestDistanceFollowsItsSamples(t *testing.T) {
	const ms, expired = time.Millisecond, sampleLifetime
	type event func(*distance)
	write := func(at, latency time.Duration) event { return func(d *distance) { d.noteWrite(at, 1, latency, false) } }
	burstWrite := func(at, latency time.Duration) event { return func(d *distance) { d.noteWrite(at, 1, latency, true) } }
	newLeader := func(at, latency time.Duration) event { return func(d *distance) { d.noteWrite(at, 2, latency, false) } }
	search := func(latency time.Duration) event { return func(d *distance) { d.noteSearch(latency) } }
	quickAnswer := func(at time.Duration) event { return func(d *distance) { d.noteQuickAnswer(at) } }
	type estimate struct {
		unloaded, answerTime time.Duration
		far, loaded          bool
	}
	for _, c := range []struct {
		name   string
		events []event
		want   estimate
	}{
		{"no answer yet", nil, estimate{}},
		{"a near leader", []event{write(0, 2*ms), write(ms, 3*ms)}, estimate{2 * ms, 6 * ms, false, false}},
		{"a far leader", []event{write(0, 90*ms), write(ms, 80*ms)}, estimate{80 * ms, 160 * ms, true, false}},
		{"a loaded leader", []event{write(0, ms), write(expired-1, 80*ms)}, estimate{ms, 160 * ms, false, true}},
		{"a leader that has moved away", []event{write(0, ms), write(expired, 80*ms)}, estimate{80 * ms, 160 * ms, true, false}},
		{"a leader that has come near", []event{write(0, 80*ms), burstWrite(ms, ms)}, estimate{ms, 2 * ms, false, false}},
		{"a new leader", []event{write(0, ms), newLeader(ms, 5*ms)}, estimate{5 * ms, 10 * ms, false, false}},
		{
			"a lasting load at a near leader",
			[]event{write(0, ms), write(expired-1, 5*ms), write(expired, 5*ms)},
			estimate{ms, 10 * ms, false, true},
		},
		{"a load that starts after a pause", []event{write(0, ms), write(5*expired, 5*ms)}, estimate{ms, 10 * ms, false, true}},
		{
			"a burst shows only that a leader has become far",
			[]event{write(0, ms), burstWrite(expired, 500*ms)},
			estimate{farLatency, 1000 * ms, true, true},
		},
		{
			"a burst does not move a far leader",
			[]event{write(0, 80*ms), burstWrite(expired, 500*ms)},
			estimate{80 * ms, 1000 * ms, true, true},
		},
		{"the slowest search counts", []event{search(300 * ms), search(100 * ms)}, estimate{0, 600 * ms, false, false}},
		{"a quick answer outdates a search", []event{search(300 * ms), quickAnswer(0)}, estimate{}},
		{
			"a quick read says nothing about a recent write",
			[]event{write(0, 300*ms), quickAnswer(expired - 1)},
			estimate{300 * ms, 600 * ms, true, false},
		},
		{"a quick read outdates an expired write", []event{write(0, 300*ms), quickAnswer(expired)}, estimate{300 * ms, 0, true, false}},
	} {
		var d distance
		for _, apply := range c.events {
			apply(&d)
		}
		if got := (estimate{d.unloaded(), d.answerTime(), d.isFar(), d.isLoaded()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
