package node

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/journal"
)

func TestSyncMeter(t *testing.T) {
	const ms = time.Millisecond
	slowWhen := func(slow func(second int) bool) func(int) time.Duration {
		return func(second int) time.Duration {
			if slow(second) {
				return 300 * ms
			}
			return ms
		}
	}
	for _, c := range []struct {
		name    string
		took    func(second int) time.Duration
		latency time.Duration
		stalls  int
	}{
		{"fast", slowWhen(func(int) bool { return false }), ms, 0},
		{"slow for a while", slowWhen(func(s int) bool { return s > 150 }), 300 * ms, 0},
		{"one slow sync at the end", slowWhen(func(s int) bool { return s == 200 }), ms, 1},
		{"two stalls close together", slowWhen(func(s int) bool { return s == 150 || s == 152 }), ms, 1},
		{"stalls again and again", slowWhen(func(s int) bool { return s%30 == 0 }), ms, 4},
		{"stalled long ago", slowWhen(func(s int) bool { return s < 70 && s%10 == 0 }), ms, 0},
	} {
		m, now := syncMeter{window: 5 * time.Second}, time.Duration(0)
		for second := 1; second <= 200; second++ {
			now += time.Second
			m.add(now, journal.SyncTimes{Mean: c.took(second), Longest: c.took(second)})
		}
		if latency, stalls := m.latency(), len(m.recentStalls(now)); latency != c.latency || stalls != c.stalls {
			t.Errorf("%s: latency %v and %d stalls, want %v and %d", c.name, latency, stalls, c.latency, c.stalls)
		}
	}
}
