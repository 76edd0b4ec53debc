package network_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// onBulkLane is a message that asks for the bulk lane.
type onBulkLane struct{}

func (onBulkLane) Sequence() (belongs, bulk bool) { return true, true }

func TestLanes(t *testing.T) {
	type packet struct {
		name    string
		size    int
		travel  time.Duration
		message actors.Message
	}
	for _, c := range []struct {
		name    string
		packets []packet
		want    []string
	}{
		{"a short packet overtakes a long one, and takes half of the bandwidth",
			[]packet{{name: "long", size: 100_000}, {name: "short", size: 1000}},
			[]string{"short 2ms", "long 101ms"}},
		{"a lane keeps its order",
			[]packet{{name: "first", size: 1000, travel: time.Second}, {name: "second", size: 1000}},
			[]string{"first 1.001s", "second 1.001s"}},
		{"a sequence stays on its lane",
			[]packet{{name: "long", size: 100_000}, {name: "short", size: 1000, message: onBulkLane{}}},
			[]string{"long 100ms", "short 101ms"}},
		{"medium packets leave a busy small lane",
			[]packet{{name: "a", size: 40_000}, {name: "b", size: 40_000}, {name: "c", size: 60_000}, {name: "short", size: 1000}},
			[]string{"a 80ms", "c 120ms", "b 140ms", "short 141ms"}},
		{"a full queue drops the oldest packet that has not begun to leave",
			[]packet{{name: "a", size: 200_000}, {name: "b", size: 200_000}, {name: "c", size: 200_000}},
			[]string{"b full queue", "a 200ms", "c 400ms"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			world := sim.New(sim.Config{})
			lanes := network.NewLanes(world, 300_000, 300_000)
			lanes.Limit(func(_, _ actors.NodeID) int { return 1_000_000 })
			var got []string
			for _, p := range c.packets {
				lanes.Carry(1, 2, p.message, p.size, p.travel, func(arrival time.Duration, lost string) {
					if lost == "" {
						lost = arrival.String()
					}
					got = append(got, fmt.Sprint(p.name, " ", lost))
				})
			}
			world.Run(time.Minute)
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestLanesReportProgress(t *testing.T) {
	world := sim.New(sim.Config{})
	lanes := network.NewLanes(world, 1<<20, 1<<20)
	lanes.Limit(func(_, _ actors.NodeID) int { return 1_000_000 })
	var outcomes []string
	for range 2 {
		lanes.Carry(1, 2, nil, 100_000, 10*time.Millisecond, func(_ time.Duration, lost string) { outcomes = append(outcomes, lost) })
	}
	expect := func(pending, carried uint64) {
		t.Helper()
		if got, want := lanes.BulkLane(1, 2), (actors.Lane{Queued: 200_000, Pending: pending, Carried: carried}); got != want {
			t.Errorf("at %v the lane is %+v, want %+v", world.Now(), got, want)
		}
	}
	world.Run(110 * time.Millisecond)
	expect(200_000, 110_000)
	world.Run(10 * time.Millisecond)
	expect(100_000, 120_000)
	lanes.Disconnect(2)
	if pending := lanes.BulkLane(1, 2).Pending; pending != 0 || !slices.Equal(outcomes, []string{"", "broken connection"}) {
		t.Errorf("after the receiver has ended, %d bytes are pending and the outcomes are %q", pending, outcomes)
	}
}
