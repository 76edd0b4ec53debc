package admin

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
)

func withReplicas(tallies ...waits.Tally) *wire.NodeStatus {
	var s wire.NodeStatus
	for i, t := range tallies {
		s.Replicas = append(s.Replicas, message.Status{Group: raft.GroupID(i + 1), Waits: waits.Tallies{waits.Lock: t}})
	}
	return &s
}

func TestWaitsNeverDecreaseWhileReplicasComeAndGo(t *testing.T) {
	tally := func(waiting, count int) waits.Tally {
		return waits.Tally{Waiting: waiting, Waits: uint64(count), Time: time.Duration(count) * time.Second}
	}
	var h waitHistory
	for i, step := range []struct {
		name   string
		status *wire.NodeStatus
		want   waits.Tally
	}{
		{"two replicas wait", withReplicas(tally(1, 5), tally(2, 10)), tally(3, 15)},
		{"one does not answer", withReplicas(tally(1, 6)), tally(1, 16)},
		{"it answers again", withReplicas(tally(0, 6), tally(0, 11)), tally(0, 17)},
		{"it is recreated", withReplicas(tally(0, 6), tally(1, 2)), tally(1, 19)},
		{"the other is recreated", withReplicas(tally(0, 0), tally(0, 2)), tally(0, 19)},
		{"it passes its old count", withReplicas(tally(0, 7), tally(0, 2)), tally(0, 26)},
		{"both are gone", withReplicas(), tally(0, 26)},
	} {
		if got := h.record(time.Duration(i)*time.Second, step.status, nil).Total[waits.Lock]; got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.name, got, step.want)
		}
	}
}

func TestWhichWaitsLast(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for _, c := range []struct {
		name          string
		length, every time.Duration // of the waits, which begin after 10 s
		until         time.Duration
		paused        bool // the process does not poll during the waits
		from, to      int  // the first and the last second in which the waits last
	}{
		{name: "full load", length: 50 * ms, every: 10 * ms, until: 30 * s},
		{name: "rare long waits", length: s, every: 4 * s, until: 30 * s},
		{name: "an election", length: 3 * s, every: time.Hour, until: 13 * s},
		{name: "a pause", length: 20 * s, every: time.Hour, until: 30 * s, paused: true},
		{name: "slow commands", length: 500 * ms, every: 100 * ms, until: 30 * s, from: 15, to: 35},
		{name: "one stuck command", length: 20 * s, every: time.Hour, until: 30 * s, from: 15, to: 35},
	} {
		var h waitHistory
		var meter waits.Meter
		var now time.Duration
		meters := &Meters{FrontEnd: func() waits.Tallies { return waits.Tallies{} }, Router: func() waits.Tallies { return meter.Read(now) }}
		begins := func(at time.Duration) bool { return at >= 10*s && at < c.until && (at-10*s)%c.every == 0 }
		from, to := 0, 0
		for ; now < 50*s; now += 10 * ms {
			if begins(now) {
				meter.Begin(waits.Leader, now)
			}
			if begins(now - c.length) {
				meter.End(waits.Leader, now)
			}
			isPaused := c.paused && now > 10*s && now < c.until
			if now%s != 0 || isPaused || h.record(now, withReplicas(), meters).Lasting[waits.Leader].Waits == 0 {
				continue
			}
			to = int(now / s)
			if from == 0 {
				from = to
			}
		}
		if from != c.from || to != c.to {
			t.Errorf("%s: the waits last from second %d to %d, want %d to %d", c.name, from, to, c.from, c.to)
		}
	}
}
