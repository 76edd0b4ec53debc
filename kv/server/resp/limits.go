package resp

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/raft/scale"
)

// The limits of one connection. A command beyond a limit is read to its end and answered with an error. The connection
// is closed only where Redis closes it too: at MaxInlineBytes and MaxSkippedBytes.
const (
	// MaxInlineBytes is the longest command that is not sent as an array.
	MaxInlineBytes = parser.MaxInlineBytes
	// MaxArguments is how many arguments one command may have, its name included.
	MaxArguments = parser.MaxArguments
	// MaxBulkBytes is the longest argument that is kept. A command with a longer argument is answered with an error.
	MaxBulkBytes = parser.MaxBulkBytes
	// MaxRequestBytes limits the total length of one command's arguments. Arguments beyond the limit are discarded too.
	MaxRequestBytes = parser.MaxRequestBytes
	// MaxSkippedBytes is the longest argument that is read at all. Redis has the same limit.
	MaxSkippedBytes = parser.MaxSkippedBytes
	// MaxNameBytes is the longest name, library name or version of a client.
	MaxNameBytes = 256
)

// Values that are too long for one reply from the store are read in parts. Other traffic to or from the same node then
// waits for at most one part.
const (
	partBytes        = 4 << 20
	longValueTimeout = 5 * time.Second // how long a read waits for memory that other reads hold
)

// maxLongBytes is how much memory a server uses for assembling long values: enough for one value of the maximum length,
// or several shorter values. Other reads wait.
const maxLongBytes = kv.MaxLongBytes

// A command or transaction with more than manyArguments runs alone on its connection. That keeps it in order with
// the others at less cost than a queue for each of its keys would.
const manyArguments = parser.ManyArguments

// Buffers of a connection.
const (
	discardBytes  = 64 << 10        // how much of the input of a connection that is ending is read at a time
	flushBytes    = 64 << 10        // a reply buffer this long is written before more is added
	ownBytes      = parser.OwnBytes // what a connection may have in flight regardless of other connections
	argumentBytes = 256             // the overhead of an argument while it is in flight
)

// The limits of a throttle.
const (
	// How many slow commands a connection has in flight at first, and at most.
	firstSlowCommands, maxSlowCommands = 4, 32
	// stepsInFlight is the expected total work of those commands, which takes a few milliseconds.
	stepsInFlight = redis.MaxSteps / 16
	// Two heavy writes at a time keep a partition busy. Partitions beyond heavyQueues share their turns.
	maxHeavyWrites, heavyQueues = 2, 64
	// writesAfterHeavy is how many slow writes of a connection are expected to be heavy after a heavy write.
	writesAfterHeavy = 8

	longResultBytes = 16 << 10 // shorter results of a call are not counted
	ownResultBytes  = 4 << 20  // the long results that a connection may hold regardless of other connections
)

// Commands that share a call are one entry of the log, which should not be so long that others wait for it.
const (
	maxSeriesOps   = 128
	maxSeriesBytes = 256 << 10
	maxRepeats     = 31 // copies of a blocking command that share its call
)

// sizes holds the thresholds of the same names, reduced by [Config.Scale].
type sizes struct {
	partBytes, manyArguments        int
	flushBytes                      int
	ownBytes, argumentBytes         int
	stepsInFlight                   int64
	longResultBytes, ownResultBytes int
	maxSeriesOps, maxSeriesBytes    int
	maxRepeats, keysPagesInFlight   int
}

func scaledSizes(s scale.Percent) sizes {
	return sizes{
		partBytes:         s.Bytes(partBytes),
		manyArguments:     s.Count(manyArguments),
		flushBytes:        s.Bytes(flushBytes),
		ownBytes:          s.Bytes(ownBytes),
		argumentBytes:     s.Count(argumentBytes),
		stepsInFlight:     int64(s.Count(stepsInFlight)),
		longResultBytes:   s.Bytes(longResultBytes),
		ownResultBytes:    s.Bytes(ownResultBytes),
		maxSeriesOps:      s.Count(maxSeriesOps),
		maxSeriesBytes:    s.Bytes(maxSeriesBytes),
		maxRepeats:        s.Count(maxRepeats),
		keysPagesInFlight: s.Count(keysPagesInFlight),
	}
}

// argumentsBytes returns the memory overhead of n arguments while they are in flight.
func (z *sizes) argumentsBytes(n int) int {
	return min(n, kv.MaxOps)*z.argumentBytes + max(n-kv.MaxOps, 0)*parser.SliceBytes
}

// A budget is memory, or turns, that many connections share. Requests are granted in order, and it is safe for
// concurrent use.
type budget struct {
	mu      sync.Mutex
	free    int64
	waiting []*waiter
}

// A waiter waits for its bytes.
type waiter struct {
	bytes   int64
	granted chan struct{}
}

// forever is a timeout that never ends.
const forever time.Duration = math.MaxInt64

// acquire waits until the given number of bytes is free, and reports whether the caller got them. It gives up after the
// timeout, or when abandoned is closed. abandoned may be nil. A request for more than the whole budget is never
// granted.
func (b *budget) acquire(abandoned <-chan struct{}, bytes int64, timeout time.Duration) bool {
	b.mu.Lock()
	if len(b.waiting) == 0 && bytes <= b.free {
		b.free -= bytes
		b.mu.Unlock()
		return true
	}
	w := &waiter{bytes, make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-w.granted:
		return true
	case <-abandoned:
	case <-timer.C:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, w)
	if i < 0 {
		return true // it has just been granted
	}
	b.waiting = slices.Delete(b.waiting, i, i+1)
	b.grant() // it may have kept smaller requests waiting
	return false
}

// available returns how much is free.
func (b *budget) available() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.free
}

// contended reports whether anybody waits.
func (b *budget) contended() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) > 0
}

// release returns bytes to the budget.
func (b *budget) release(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += bytes
	b.grant()
}

// grant serves the waiters in order, as long as enough is free. The caller holds the lock.
func (b *budget) grant() {
	for len(b.waiting) > 0 && b.waiting[0].bytes <= b.free {
		b.free -= b.waiting[0].bytes
		close(b.waiting[0].granted)
		b.waiting = b.waiting[1:]
	}
}
