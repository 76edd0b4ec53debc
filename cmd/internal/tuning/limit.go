package tuning

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A MemoryLimit sets the Go runtime's memory limit so that the resident size stays within a budget.
type MemoryLimit struct {
	shares  setup.MemoryShares
	highest int64 // the runtime's limit that the container allows

	mu      sync.Mutex
	nodes   []setup.NodeMemory
	current int64
}

var (
	limiting    sync.Once
	activeLimit atomic.Pointer[MemoryLimit]
	newestLimit atomic.Pointer[MemoryLimit] // knows the nodes, even if it does not limit the runtime
	nearLimit   atomic.Bool                 // the runtime uses more than half of its limit
)

// LimitMemory keeps the process within a budget from now on. With GOMEMLIMIT=off, it leaves the runtime without a limit.
func LimitMemory(b Budget) *MemoryLimit {
	l := newMemoryLimit(b)
	newestLimit.Store(l)
	if b.Bytes > 0 && os.Getenv("GOMEMLIMIT") != "off" {
		activeLimit.Store(l)
		l.adjust()
		limiting.Do(func() { adjustAfterCollections(struct{}{}) })
	}
	return l
}

// LimitToContainer keeps the heap of a process that runs no node below 90% of the container's limit, unless GOMEMLIMIT is
// set.
func LimitToContainer() {
	_, _ = memlimit.Set() // the process works without a limit, too
}

func newMemoryLimit(b Budget) *MemoryLimit {
	l := &MemoryLimit{shares: setup.DivideMemory(b.Bytes), highest: math.MaxInt64}
	if b.contained {
		l.highest = setup.DivideMemory(b.Available).RuntimeLimit()
	}
	return l
}

// AddNode makes the limit take the data of a node into account.
func (l *MemoryLimit) AddNode(n setup.NodeMemory) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes = append(l.nodes, n)
}

func adjustAfterCollections(none struct{}) {
	activeLimit.Load().adjust()
	runtime.AddCleanup(new(*byte), adjustAfterCollections, none) // the object is unreachable, so this runs after the next collection
}

func (l *MemoryLimit) adjust() {
	l.mu.Lock()
	defer l.mu.Unlock()
	memory := setup.SampleProcessMemory()
	limit := l.choose(memory) / mib * mib // each change stops the world, so small changes are ignored
	nearLimit.Store(memory.Runtime > limit/2)
	if limit != l.current {
		l.current = limit
		debug.SetMemoryLimit(limit)
	}
}

// choose returns the runtime's limit for the time until the next collection.
func (l *MemoryLimit) choose(memory setup.ProcessMemory) int64 {
	limit := l.shares.RuntimeLimit()
	if memory.Needed >= l.shares.Total || slices.ContainsFunc(l.nodes, hasOutgrownShare) {
		// The budget cannot hold this process. At the usual limit, it would do little else than collect garbage. It gets only
		// a little headroom, because its machine may not have much more than the budget.
		const leastHeadroomBytes = 16 * mib
		withHeadroom := memory.Needed + max(memory.Needed/4, leastHeadroomBytes)
		return max(limit, min(withHeadroom, l.highest))
	}
	// Huge pages keep memory resident that the runtime has returned to the system. If that takes the part of the share that
	// covers the runtime's delays, the garbage collector gives up some of its headroom.
	excess := max(memory.Outside-l.shares.Process*3/4, 0)
	limit -= min(excess, l.shares.Garbage/2)
	// Garbage also makes way for the queues of sockets, as long as collections do not follow each other at once.
	spare := max(limit-memory.Needed-l.shares.Garbage, 0)
	sockets := min(l.socketBytes(), spare)
	// The runtime grants an allocation even if it exceeds the limit, so garbage leaves memory for a copy of the largest command.
	// It keeps at least half of its remaining headroom, which at most doubles the rate of collections.
	return limit - sockets - min(l.shares.CommandBytes(), (spare-sockets)/2)
}

func (l *MemoryLimit) socketBytes() (bytes int64) {
	for _, n := range l.nodes {
		if n.SocketBytes != nil {
			bytes += n.SocketBytes()
		}
	}
	return bytes
}

// hasOutgrownShare reports whether a node's data exceeds its share by more than a burst of writes at the limit can add.
func hasOutgrownShare(n setup.NodeMemory) bool {
	return int64(n.DataBytes()) > n.Shares.Data+n.Shares.Data/4
}
