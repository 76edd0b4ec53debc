package router

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/raft"
)

// A watermark is a stamp that only rises. An [Actor] shares watermarks and counters with other goroutines, which
// lets them read a local replica without a call. In the simulator one goroutine does all of that.
type watermark struct{ stamp atomic.Uint64 }

func (w *watermark) get() raft.Stamp { return raft.Stamp(w.stamp.Load()) }

func (w *watermark) raise(stamp raft.Stamp) {
	for old := w.stamp.Load(); uint64(stamp) > old && !w.stamp.CompareAndSwap(old, uint64(stamp)); {
		old = w.stamp.Load()
	}
}

// A counter is a number that an [Actor] shares with other goroutines, like a [watermark].
type counter struct{ atomic.Uint64 }

// A shared value is replaced as a whole, and read by any goroutine.
type shared[T any] struct{ atomic.Pointer[T] }

// A guarded value is a [shared] value that changes too often to be allocated each time.
type guarded[T any] struct {
	mu    sync.Mutex
	value T
}

func (g *guarded[T]) load() T {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.value
}

func (g *guarded[T]) store(value T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.value = value
}

// A readWriteLock lets other goroutines read what an [Actor] changes in place.
type readWriteLock struct{ sync.RWMutex }

// A floor is what pooled sessions have to see in one partition.
type floor struct {
	// stamp is at least the stamp of the newest write that the router has acknowledged.
	stamp watermark
	// announcements is the highest count of [Session.CatchUp] that stamp covers. It is raised after stamp.
	announcements counter
}
