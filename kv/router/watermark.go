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

// A readWriteLock lets other goroutines read what an [Actor] changes in place. A reader locks one of several stripes, so that readers
// on different cores do not write to the same cache line.
type readWriteLock struct {
	// The gate stops all new readers while a writer waits. Otherwise they could keep a preempted reader from releasing its stripe.
	gate     sync.RWMutex
	isClosed atomic.Bool
	stripes  [16]struct {
		_ [48]byte
		sync.RWMutex
	}
	_ [48]byte
}

// lockForReading locks the stripe of any number, and returns it for RUnlock.
func (l *readWriteLock) lockForReading(number uint64) *sync.RWMutex {
	if l.isClosed.Load() {
		l.gate.RLock()
		defer l.gate.RUnlock()
	}
	stripe := &l.stripes[number%uint64(len(l.stripes))].RWMutex
	stripe.RLock()
	return stripe
}

func (l *readWriteLock) Lock() {
	l.gate.Lock()
	l.isClosed.Store(true)
	for i := range l.stripes {
		l.stripes[i].Lock()
	}
}

func (l *readWriteLock) Unlock() {
	for i := range l.stripes {
		l.stripes[i].Unlock()
	}
	l.isClosed.Store(false)
	l.gate.Unlock()
}

// A floor is what pooled sessions have to see in one partition.
type floor struct {
	// stamp is at least the stamp of the newest write that the router has acknowledged.
	stamp watermark
	// announcements is the highest count of [Session.CatchUp] that stamp covers. It is raised after stamp.
	announcements counter
}
