package tuning

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const (
	// costlyScanBytes is the amount of memory with pointers from which a collection delays clients noticeably.
	costlyScanBytes = 32 * mib
	// A process serves clients if its nodes count servingActivity commands and entries within quietTime. Monitoring alone
	// stays below that.
	servingActivity = 200
	quietTime       = 2 * time.Second
)

var returnPending atomic.Bool

// ReturnMemory releases unused memory to the operating system, in the background. In an idle process, the runtime would
// take minutes to do that.
func ReturnMemory() {
	if returnPending.Swap(true) {
		return
	}
	go func() {
		awaitQuiet()
		returnPending.Store(false)
		runtime.GC() // a sync.Pool frees its buffers only in the second collection
		debug.FreeOSMemory()
	}()
}

func awaitQuiet() {
	for {
		turns, before := longTurns.Load(), sampleNodes()
		time.Sleep(quietTime)
		// A node that runs a long command only looks idle, and would need the memory again at once.
		if turns == longTurns.Load() && mayForceCollection(before, sampleNodes(), sampleHeap()) {
			return
		}
	}
}

// A nodeSample holds sums over the nodes of this process.
type nodeSample struct{ activity, dataBytes uint64 }

func sampleNodes() (sum nodeSample) {
	l := newestLimit.Load()
	if l == nil {
		return sum
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.nodes {
		sum.dataBytes += n.DataBytes()
		if n.Activity != nil {
			sum.activity += n.Activity()
		}
	}
	return sum
}

// mayForceCollection reports whether a collection would delay no client, or would free enough to justify the delay. A node
// whose data changes slowly counts as idle, but may still serve thousands of commands per second.
func mayForceCollection(before, now nodeSample, heap heapSample) bool {
	isServing := now.activity >= before.activity+servingActivity
	return !isServing || heap.scanBytes < costlyScanBytes || now.dataBytes < heap.liveBytes/2
}
