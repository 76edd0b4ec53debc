package node

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/message"
)

func TestWhatCountsAsALossOfTheCache(t *testing.T) {
	type counts struct{ keys, evicted uint64 }
	for _, c := range []struct {
		name  string
		polls []counts
		want  uint64
	}{
		{"steady eviction", []counts{{1000, 0}, {990, 5000}, {1005, 10000}, {995, 15000}}, 0},
		{"a huge value", []counts{{1000, 0}, {1, 1000}}, 999},
		{"a growing queue", []counts{{1000, 0}, {800, 300}, {600, 600}, {400, 900}}, 600},
		{"dips that refill", []counts{{1000, 0}, {600, 400}, {1000, 400}, {600, 800}}, 0},
		{"a flush", []counts{{1000, 0}, {990, 20}, {0, 20}}, 0},
		{"a replica that misses a poll", []counts{{1000, 900}, {100, 90}, {1000, 910}}, 0},
		{"a few keys", []counts{{5, 0}, {1, 5}}, 0},
	} {
		var w cacheWatch
		var lost uint64
		for _, s := range c.polls {
			lost += w.record(time.Hour, []message.Status{{Summary: message.Summary{Evictable: s.keys, Evicted: s.evicted}}})
		}
		if isReported := w.lossAge(time.Hour+time.Minute) == time.Minute; lost != c.want || isReported != (c.want > 0) || w.lossAge(2*time.Hour) != 0 {
			t.Errorf("%s: %d keys are lost, want %d; reported: %v", c.name, lost, c.want, isReported)
		}
	}
}
