// Package tuning adapts the Go runtime and the operating system to a process that holds a node's data: the garbage
// collector, huge pages, timer slack and priority. These settings affect the whole process, so only the binary applies
// them, and an embedded server does not.
package tuning

import (
	"context"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const mib = 1 << 20

// Go lets a heap double between two collections. That of a node is mostly data that stays, so a
// large one gets less: headroomBytes, or leastGCPercent if that is more.
const (
	headroomBytes    = 112 * mib
	leastGCPercent   = 20
	defaultGCPercent = 100
)

// A heap that is cheap to collect needs less headroom than that. The cost of a collection follows the bytes with pointers,
// and streams, lists and logs have few. The work between two collections follows the number of allocations. So the
// headroom is enough once it holds one allocation for every scanBytesPerAllocation bytes with pointers.
const scanBytesPerAllocation = 96

// A starting node has more headroom. Most of what it allocates stays, so frequent collections would free little.
const (
	startHeadroomBytes = 512 * mib
	// maxStartTime ends that for a node that serves clients but does not become ready, as when a partition has no leader.
	maxStartTime = time.Minute
)

var (
	pacing    sync.Once
	paced     atomic.Bool  // the environment has left GOGC to us
	relaxed   atomic.Bool  // a long command has run since the last collection
	starting  atomic.Bool  // the node is loading its data
	longTurns atomic.Int64 // of all long commands

	collected = make(chan struct{}, 1) // signals the end of a collection
)

// TuneCollector sets the garbage collector up for a node, and has it keep below the limit of the
// container, which would end the process. GOGC and GOMEMLIMIT win.
func TuneCollector(log *slog.Logger) {
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		pacing.Do(func() {
			paced.Store(true)
			go mergePages(collected)
			paceCollector(&heapPolicy{percent: defaultGCPercent})
		})
	}
	switch limit, err := memlimit.Set(); {
	case err != nil:
		log.Debug("cannot determine the available memory", "error", err)
	case limit < math.MaxInt64:
		log.Info("the garbage collector's memory limit is GOMEMLIMIT, or 90% of the container's limit",
			"MiB", limit/mib)
	}
}

// A heapSample describes the heap after a collection.
type heapSample struct {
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
	return heapSample{s[0].Value.Uint64(), s[1].Value.Uint64(), allocations{s[2].Value.Uint64(), s[3].Value.Uint64()}}
}

// A heapPolicy chooses GOGC.
type heapPolicy struct {
	percent int         // that is in force
	total   allocations // at the last collection
	recent  allocations // in which older collections count less

	peakGoal uint64 // the highest recent heap goal that nextPercent has chosen, in bytes
	peakAt   time.Time
}

// nextPercent returns GOGC for the time until the next collection.
func (p *heapPolicy) nextPercent(heap heapSample, starting bool) int {
	const collections = 16 // so that the large pieces of one snapshot do not dominate the average
	p.recent.bytes += heap.allocated.bytes - p.total.bytes - p.recent.bytes/collections
	p.recent.count += heap.allocated.count - p.total.count - p.recent.count/collections
	p.total = heap.allocated
	averageBytes := p.recent.bytes / max(p.recent.count, 1)
	headroom := min(headroomBytes, averageBytes*heap.scanBytes/scanBytesPerAllocation)
	switch {
	case starting:
		headroom = startHeadroomBytes
	case heap.liveBytes == 0: // nothing was collected yet
		headroom = headroomBytes
	}
	return int(min(max(100*headroom/max(heap.liveBytes, 1), leastGCPercent), defaultGCPercent))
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
	return max(percent, int(100*headroom/max(liveBytes, mib)))
}

// paceCollector sets GOGC, now and after each collection.
func paceCollector(p *heapPolicy) {
	heap := sampleHeap()
	percent := p.keepPeak(time.Now(), heap.liveBytes, p.nextPercent(heap, starting.Load()))
	if relaxed.Swap(false) {
		p.percent = defaultGCPercent
	} else if percent != p.percent {
		p.percent = percent
		debug.SetGCPercent(percent)
	}
	select {
	case collected <- struct{}{}:
	default:
	}
	runtime.AddCleanup(new(*byte), paceCollector, p) // garbage at once
}

// RelaxCollector lets the heap double while a long command runs. Its allocations would otherwise start one
// collection after another, and the requests of all partitions would have to assist in them.
func RelaxCollector() {
	longTurns.Add(1)
	if paced.Load() && !relaxed.Swap(true) {
		debug.SetGCPercent(defaultGCPercent)
	}
}

// RelaxCollectorUntil gives the heap the headroom of a starting node, until the first collection after ready returns.
func RelaxCollectorUntil(ctx context.Context, ready func(context.Context) error) {
	starting.Store(true)
	defer starting.Store(false)
	ctx, cancel := context.WithTimeout(ctx, maxStartTime)
	defer cancel()
	_ = ready(ctx) // a failure ends the start, too
}

// ReturnMemory gives unused memory back to the system. The runtime of an idle process would take minutes to notice it.
func ReturnMemory() {
	go func() {
		// A node that runs a long command only looks idle, and would need the memory again at once.
		for seen := int64(-1); seen != longTurns.Load(); time.Sleep(time.Second) {
			seen = longTurns.Load()
		}
		runtime.GC() // pools let go of their buffers in the second collection
		debug.FreeOSMemory()
	}()
}
