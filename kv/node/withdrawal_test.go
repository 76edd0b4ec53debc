package node

import (
	"testing"
	"time"
)

func TestSlowerClockMissesNoHeartbeats(t *testing.T) {
	const interval = 100 * time.Millisecond
	for _, c := range []struct {
		gap    time.Duration
		misses int
	}{
		{interval, 0},
		{interval * 13 / 7, 0}, // one clock is 30% fast, and the other is 30% slow
		{2*interval - interval/10, 1},
		{3 * interval, 2},
		{30 * interval, gapMisses},
	} {
		var counter missCounter
		counter.add(time.Minute, c.gap, interval)
		if len(counter) != c.misses {
			t.Errorf("a gap of %v counts as %d missing heartbeats, want %d", c.gap, len(counter), c.misses)
		}
	}
}
