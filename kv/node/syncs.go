package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft/journal"
)

const (
	// A sync is a stall if it takes at least minStall, and also at least stallFactor times the usual latency.
	minStall    = 250 * time.Millisecond
	stallFactor = 10
	// stallWindows is for how many windows a stall is counted.
	stallWindows = 24
)

// A syncMeter summarizes the journal's sync times for the node's status, by which the controller compares disks.
type syncMeter struct {
	// window is the time that the latency covers. Stalls within one window count once.
	window  time.Duration
	samples []syncSample // the samples within one window before the newest sample
	stalls  []stall      // the recent stalls
}

type syncSample struct{ at, mean time.Duration }

type stall struct{ endedAt, took time.Duration }

func (m *syncMeter) add(now time.Duration, t journal.SyncTimes) {
	isNew := len(m.stalls) == 0 || now-m.stalls[len(m.stalls)-1].endedAt >= m.window
	if isNew && t.Longest >= max(minStall, stallFactor*m.latency()) {
		m.stalls = append(m.recentStalls(now), stall{now, t.Longest})
	}
	m.samples = slices.DeleteFunc(m.samples, func(s syncSample) bool { return now-s.at > m.window })
	m.samples = append(m.samples, syncSample{now, max(t.Mean, 1)})
	// A long sync was no stall if the following window shows that it began a time of high latency.
	m.stalls = slices.DeleteFunc(m.stalls, func(s stall) bool {
		age := now - s.endedAt
		return age > m.window && age <= 2*m.window && s.took < stallFactor*m.latency()
	})
}

// latency returns the median of the samples, or zero if there are none. An idle node keeps its last latency.
func (m *syncMeter) latency() time.Duration {
	var means []time.Duration
	for _, s := range m.samples {
		means = append(means, s.mean)
	}
	if len(means) == 0 {
		return 0
	}
	slices.Sort(means)
	return means[(len(means)-1)/2]
}

func (m *syncMeter) recentStalls(now time.Duration) []stall {
	first, _ := slices.BinarySearchFunc(m.stalls, now-stallWindows*m.window, func(s stall, from time.Duration) int {
		return cmp.Compare(s.endedAt, from)
	})
	return m.stalls[first:]
}
