package tuning

import (
	"context"
	"testing"
	"time"
)

// A steadyHeap simulates collections of a heap whose size does not change, and reports them to a heapPolicy.
type steadyHeap struct {
	heapPolicy
	heapSample
	interval time.Duration // between collections
}

func newSteadyHeap(liveMiB, scanMiB uint64) *steadyHeap {
	return &steadyHeap{heapSample: heapSample{liveBytes: liveMiB * mib, scanBytes: scanMiB * mib}, interval: time.Minute}
}

// collect runs collections after allocations of an average size, and returns the last GOGC.
func (h *steadyHeap) collect(collections int, averageBytes uint64) (percent int) {
	const garbageBytes = 32 * mib
	for range collections {
		h.at = h.at.Add(h.interval)
		h.allocated.bytes += garbageBytes
		h.allocated.count += garbageBytes / averageBytes
		percent = h.nextPercent(h.heapSample, starting.Load())
	}
	return percent
}

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		name                           string
		liveMiB, scanMiB, averageBytes uint64
		want                           int
	}{
		{"before the first collection", 0, 0, 256, 100},
		{"few keys", 16, 8, 448, 100},
		{"small values", 112, 56, 448, 100},
		{"more small values", 224, 112, 448, 50},
		{"256-byte values", 70, 15, 768, 100},
		{"large values", 448, 6, 4096, 25},
		{"a terabyte", 1 << 20, 1 << 19, 448, 20},
		{"a stream of small entries", 20, 6, 192, 60},
		{"a stream of 100-byte entries", 140, 7, 352, 20},
		{"a list of 100-byte elements", 128, 16, 288, 37},
	} {
		if got := newSteadyHeap(c.liveMiB, c.scanMiB).collect(20, c.averageBytes); got != c.want {
			t.Errorf("%s: the heap may grow by %d %%, want %d", c.name, got, c.want)
		}
	}
}

func TestBusyNodeWithLittleDataCollectsRarely(t *testing.T) {
	for _, c := range []struct {
		name     string
		liveMiB  uint64
		interval time.Duration
		want     int
	}{
		{"light load", 8, time.Minute, leastGCPercent},
		{"moderate load", 8, 2 * time.Second, 100},
		{"full load", 8, 25 * time.Millisecond, 400},
		{"less than the runtime's minimum heap", 1, 25 * time.Millisecond, 800},
		{"much data", 1000, 25 * time.Millisecond, leastGCPercent},
	} {
		h := newSteadyHeap(c.liveMiB, 0)
		h.interval = c.interval
		if got := h.collect(20, 64); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", c.name, got, c.want)
		}
	}
}

func TestGCPercentFollowsWorkloadButNotOneSnapshot(t *testing.T) {
	h := newSteadyHeap(112, 6)
	h.collect(100, 256)
	if got := h.collect(4, 256<<10); got != leastGCPercent {
		t.Errorf("during a snapshot, GOGC is %d, want %d", got, leastGCPercent)
	}
	if got := h.collect(50, 4096); got != defaultGCPercent {
		t.Errorf("after a change to large values, GOGC is %d, want %d", got, defaultGCPercent)
	}
}

func TestCollectorIsRelaxedDuringStart(t *testing.T) {
	percent := func() int { return newSteadyHeap(1024, 8).collect(1, 256) }
	RelaxCollectorUntil(t.Context(), func(ctx context.Context) error {
		if _, limited := ctx.Deadline(); !limited || percent() != 50 {
			t.Errorf("during the start, GOGC is %d, want 50; it has a time limit: %v", percent(), limited)
		}
		return context.DeadlineExceeded
	})
	if percent() != leastGCPercent {
		t.Errorf("after the start, GOGC is %d, want %d", percent(), leastGCPercent)
	}
}

func TestHeapMayReturnToItsRecentPeak(t *testing.T) {
	var p heapPolicy
	now := time.Now()
	for _, step := range []struct {
		name    string
		after   time.Duration
		liveMiB uint64
		want    int
	}{
		{"a long log", 0, 40, 50},
		{"after a snapshot", time.Second, 15, 300},
		{"the peak is old", peakTime, 15, 50},
		{"much data", time.Second, 2000, 50},
		{"half of it is deleted", time.Second, 1000, 50},
	} {
		now = now.Add(step.after)
		if got := p.keepPeak(now, step.liveMiB*mib, 50); got != step.want {
			t.Errorf("%s: GOGC is %d, want %d", step.name, got, step.want)
		}
	}
}
