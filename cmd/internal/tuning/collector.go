// Package tuning adapts the Go runtime and the operating system to a process that holds a node's data: the memory
// budget, the garbage collector, huge pages, timer slack and priority. These settings affect the whole process, so only the
// binary applies them, and an embedded server does not.
package tuning

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const mib = 1 << 20

// By default, Go lets a heap double between two collections. A node's heap is mostly long-lived data, so a large heap
// gets less headroom: headroomBytes, or leastGCPercent of its size if that is more.
const (
	headroomBytes    = 112 * mib
	leastGCPercent   = 20
	defaultGCPercent = 100
)

// A heap that is cheap to collect needs even less headroom. The cost of a collection is proportional to the bytes that
// contain pointers, and streams, lists and logs have few. The useful work between two collections is proportional to
// the number of allocations. So the headroom only has to hold one allocation for every scanBytesPerAllocation bytes
// with pointers.
const scanBytesPerAllocation = 96

// A collection also has a cost that does not depend on the heap: it stops all goroutines twice, scans their stacks and
// empties the allocator's caches. A busy node with little data would pay that cost many times per second. So the
// headroom holds at least what the node allocates in busyInterval, up to busyHeadroomBytes.
const (
	busyInterval      = 500 * time.Millisecond
	busyHeadroomBytes = 32 * mib
)

// minimumHeapBytes is the heap size below which the runtime does not collect at the default GOGC. The runtime scales it
// by GOGC too.
const minimumHeapBytes = 4 * mib

// A starting node has more headroom. Most of what it allocates is long-lived, so frequent collections would free
// little. It loses that headroom at half of its memory limit, so that garbage does not take it to the edge of its budget.
const (
	startHeadroomBytes = 512 * mib
	// maxStartTime limits how long a node keeps that headroom. A node may serve clients without becoming ready, as when
	// a partition has no leader.
	maxStartTime = time.Minute
)

var (
	pacing    sync.Once
	paced     atomic.Bool  // GOGC is not set, so this package controls the collector
	relaxed   atomic.Bool  // a long command has run since the last collection
	starting  atomic.Bool  // the node is loading its data
	longTurns atomic.Int64 // counts the turns of all long commands

	collected = make(chan struct{}, 1) // signals the end of a collection of a heap that gains from huge pages
)

// TuneCollector chooses how much garbage the heap may hold, unless GOGC is set. The runtime's memory limit takes precedence
// over all headroom that this file grants.
func TuneCollector() {
	if os.Getenv("GOGC") == "" {
		pacing.Do(func() {
			paced.Store(true)
			go mergePages(collected)
			paceCollector(&heapPolicy{percent: defaultGCPercent})
		})
	}
}

// A heapSample describes the heap after a collection.
type heapSample struct {
	at                   time.Time
	liveBytes, scanBytes uint64
	allocated            allocations // since the process started
}

type allocations struct{ bytes, count uint64 }

func sampleHeap() heapSample {
	s := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"},
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs:objects"},
	}
	metrics.Read(s)
	allocated := allocations{s[2].Value.Uint64(), s[3].Value.Uint64()}
	return heapSample{time.Now(), s[0].Value.Uint64(), s[1].Value.Uint64(), allocated}
}

// gainsFromHugePages reports whether the heap holds many objects with pointers, which lookups visit at random. A heap of
// a few large values is read in sequence, and merging its pages would only copy them.
func (h heapSample) gainsFromHugePages() bool {
	const manyPointersBytes, leastShare = 16 * mib, 32
	return h.scanBytes >= min(manyPointersBytes, h.liveBytes/leastShare)
}

// A heapPolicy chooses GOGC.
type heapPolicy struct {
	percent int         // the current GOGC
	lastAt  time.Time   // when the last collection ended
	total   allocations // at the last collection
	recent  allocations // a moving sum, in which older collections count less

	peakGoal uint64 // the highest recent heap goal that nextPercent has chosen, in bytes
	peakAt   time.Time
}

// nextPercent returns GOGC for the time until the next collection.
func (p *heapPolicy) nextPercent(heap heapSample, starting bool) int {
	const collections = 16 // so that the large pieces of one snapshot do not dominate the average
	p.recent.bytes += heap.allocated.bytes - p.total.bytes - p.recent.bytes/collections
	p.recent.count += heap.allocated.count - p.total.count - p.recent.count/collections
	busyPercent := p.busyPercent(heap)
	p.total, p.lastAt = heap.allocated, heap.at
	averageBytes := p.recent.bytes / max(p.recent.count, 1)
	headroom := min(headroomBytes, averageBytes*heap.scanBytes/scanBytesPerAllocation)
	switch {
	case starting:
		headroom = startHeadroomBytes
	case heap.liveBytes == 0: // nothing was collected yet
		headroom = headroomBytes
	}
	percent := min(max(100*headroom/max(heap.liveBytes, 1), leastGCPercent), defaultGCPercent)
	return max(int(percent), busyPercent)
}

// busyPercent returns the GOGC at which collections would be busyInterval apart, at the rate of allocation since the last one.
func (p *heapPolicy) busyPercent(heap heapSample) int {
	intervals := max(heap.at.Sub(p.lastAt), time.Millisecond).Seconds() / busyInterval.Seconds()
	headroom := min(float64(heap.allocated.bytes-p.total.bytes)/intervals, busyHeadroomBytes)
	return int(100 * headroom / float64(max(heap.liveBytes, minimumHeapBytes)))
}

// peakTime is how long the highest heap goal is kept.
const peakTime = 10 * time.Second

// keepPeak raises GOGC so that the heap may reach its recent peak again, within headroomBytes. Each snapshot frees the
// log of a busy node. A lower goal would make the runtime collect more often, and return pages to the system that the
// next log needs a moment later.
func (p *heapPolicy) keepPeak(now time.Time, liveBytes uint64, percent int) int {
	goal := liveBytes + liveBytes*uint64(percent)/100
	if goal >= p.peakGoal || now.Sub(p.peakAt) > peakTime {
		p.peakGoal, p.peakAt = goal, now
	}
	headroom := min(p.peakGoal-liveBytes, headroomBytes)
	return max(percent, int(100*headroom/max(liveBytes, minimumHeapBytes)))
}

// paceCollector sets GOGC, now and after each collection.
func paceCollector(p *heapPolicy) {
	heap := sampleHeap()
	percent := p.keepPeak(heap.at, heap.liveBytes, p.nextPercent(heap, starting.Load() && !nearLimit.Load()))
	if relaxed.Swap(false) {
		p.percent = defaultGCPercent
	} else if percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
	if heap.gainsFromHugePages() {
		select {
		case collected <- struct{}{}:
		default:
		}
	}
	runtime.AddCleanup(new(*byte), paceCollector, p) // the object is unreachable, so this runs after the next collection
}

// RelaxCollector lets the heap double while a long command runs. Its allocations would otherwise start one
// collection after another, and the requests of all partitions would have to assist in them.
func RelaxCollector() {
	longTurns.Add(1)
	if paced.Load() && !relaxed.Swap(true) {
		debug.SetGCPercent(defaultGCPercent)
	}
}

// RelaxCollectorUntil calls ready, and gives the heap the headroom of a starting node until the first collection after
// ready returns.
func RelaxCollectorUntil(ctx context.Context, ready func(context.Context) error) {
	starting.Store(true)
	defer starting.Store(false)
	ctx, cancel := context.WithTimeout(ctx, maxStartTime)
	defer cancel()
	_ = ready(ctx) // a failure ends the start, too
}
