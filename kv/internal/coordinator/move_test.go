package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// Each writer sends its next value as soon as the last one is answered. At this scale, a value above 4 KiB is long, so a
// round moves only one.
func TestChangeEndsAlthoughWritersAddLongValuesInFrontOfIt(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates a whole change of the partition count under load")
	}
	const writers = 4
	for _, test := range []struct {
		name, format string
		bytes        int
	}{
		{"in one partition", "SET rising:%06d %s", 6000},
		{"with a hash tag", "SET rising:{a}:%06d %s", 6000},
		{"in pieces", "SET rising:%06d %s", 10_000},
		{"across partitions", "MSET rising:%06[1]d %[2]s rising:%06[1]d:size 1", 6000},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newScaledWorld(t, 60)
			w.net.Add("distance", network.Delay{Floor: 10 * time.Millisecond})
			var layout ring.Layout
			w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
				if status, is := e.Message.(wire.CoordinatorStatus); is && status.Layout.Number > layout.Number {
					layout = status.Layout
				}
			})
			value, written := strings.Repeat("x", test.bytes), 0
			var last [writers]*command
			write := func(d time.Duration) {
				for end := w.Now() + d; w.Now() < end; w.Run(20 * time.Millisecond) {
					for i, c := range last {
						if c != nil && c.reply == "" {
							continue
						}
						if c != nil && c.reply != "[OK]" {
							t.Fatalf("a write has failed: %s", c.reply)
						}
						written++
						last[i] = w.start(fmt.Sprintf(test.format, written, value))[0]
					}
				}
			}
			write(200 * time.Millisecond)

			m := w.clusterMap
			m.Epoch, m.Resize = 2, ring.Resize{Partitions: 2, Epoch: 2, From: 4}
			for n := range actors.NodeID(3) {
				w.Send(actors.Ref{Node: n + 1, Name: wire.CoordinatorName}, wire.ClusterMap{Map: m})
			}
			began := w.Now()
			for layout.Count != 2 {
				if w.Now()-began > 5*time.Minute {
					t.Fatalf("the change has reached %v, and the writers key %d", layout, written)
				}
				write(time.Second)
				for n := range actors.NodeID(3) {
					w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
				}
			}
			t.Logf("the change has ended after %v and %d writes", w.Now()-began, written)
			w.expect(last[:], strings.Repeat("[OK]", writers))
			exists := "EXISTS"
			for i := range written {
				exists += " " + strings.Fields(fmt.Sprintf(test.format, i+1, "x"))[1]
			}
			w.do(exists, fmt.Sprintf("[%d]", written))
		})
	}
}
