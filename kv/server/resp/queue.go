package resp

import (
	"sync"
	"sync/atomic"
	"time"
)

// A queue holds the requests of one connection in the order of their replies, between the reader,
// which submits commands, and the writer, which answers them. How much it holds is limited, by
// making the reader wait.
type queue struct {
	maxCount, maxBytes int
	shared             *budget // of all connections, for what one holds beyond ownBytes
	maxSharedBytes     int

	// count and bytes after the last push, since which they have only fallen. They are the reader's.
	pushedCount, pushedBytes int

	mu          sync.Mutex
	room        sync.Cond // for the reader
	waiting     []*request
	count       int  // weight of the requests that are not answered, those included that the writer holds
	bytes       int  // of their arguments, and of those that are about to be pushed
	sharedBytes int  // taken from shared, or asked of it
	idle        bool // the writer found nothing and sleeps
	closed      bool // nothing more will be pushed

	broken    atomic.Bool   // no reply will be written any more
	abandoned chan struct{} // closed at that moment

	awaited atomic.Pointer[request] // the sleeping writer is woken when it is done
	wake    chan struct{}
	pushes  pushQueue // the writer is also woken for these

	// onStuck is called again and again while the reader waits, since the writer may wait for the
	// client, and the client for the reader.
	onStuck     func()
	stuckTimer  *time.Timer
	readerWaits atomic.Bool
}

func (q *queue) init(c Config, shared *budget) {
	q.maxCount, q.maxBytes = c.MaxInFlight, c.MaxInFlightBytes
	q.shared, q.maxSharedBytes = shared, c.MaxTotalInFlightBytes
	q.abandoned = make(chan struct{})
	q.room.L = &q.mu
	q.wake = make(chan struct{}, 1)
}

// The reader calls these.

// reserve waits until so many bytes more may be in flight. It reports false if that will never
// be. It cannot wait for a connection that waits too: what is taken is of calls under way, and
// these end.
func (q *queue) reserve(bytes int) bool {
	q.mu.Lock()
	q.bytes += bytes
	need := q.needShared() - q.sharedBytes
	q.sharedBytes = q.needShared()
	q.mu.Unlock()
	if need <= 0 {
		return true
	}
	q.startStuckTimer()
	defer q.stopStuckTimer()
	if q.shared.acquire(q.abandoned, int64(need), forever) {
		return true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sharedBytes -= need
	return false
}

// needShared is what must be taken from the shared budget: never more than there is, or it would
// never be granted.
func (q *queue) needShared() int { return min(max(q.bytes-ownBytes, 0), q.maxSharedBytes) }

// push adds requests, for whose bytes there is room. If the writer sleeps it is woken when the
// first of them is done, which may be now.
func (q *queue) push(requests []*request, weight int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count += weight
	q.pushedCount, q.pushedBytes = q.count, q.bytes
	q.waiting = append(q.waiting, requests...)
	if q.idle {
		q.idle = false
		q.wakeWhenDone(requests[0])
	}
}

// full reports whether so much more is too much to have in flight.
func (q *queue) full(count, bytes int) bool {
	if q.pushedCount+count < q.maxCount && q.pushedBytes+bytes < q.maxBytes {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count+count >= q.maxCount || q.bytes+bytes >= q.maxBytes
}

// empty reports whether nothing is in flight.
func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count == 0
}

// waitForRoom waits until half of what is allowed is free, or the connection is broken.
func (q *queue) waitForRoom() { q.waitUntil(q.maxCount/2, q.maxBytes/2) }

// waitUntilEmpty waits until nothing is in flight, or the connection is broken.
func (q *queue) waitUntilEmpty() { q.waitUntil(0, 0) }

func (q *queue) waitUntil(count, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.count <= count && q.bytes <= bytes {
		return
	}
	q.startStuckTimer()
	defer q.stopStuckTimer()
	for !q.broken.Load() && (q.count > count || q.bytes > bytes) {
		q.room.Wait()
	}
}

func (q *queue) startStuckTimer() {
	if q.stuckTimer == nil {
		q.stuckTimer = time.AfterFunc(time.Hour, func() {
			q.onStuck()
			if q.readerWaits.Load() {
				q.stuckTimer.Reset(stuckTime)
			}
		})
	}
	q.readerWaits.Store(true)
	q.stuckTimer.Reset(stuckTime)
}

func (q *queue) stopStuckTimer() {
	q.readerWaits.Store(false)
	q.stuckTimer.Stop()
}

// close says that nothing more will be pushed.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.idle = false
	q.mu.Unlock()
	q.wakeWriter()
}

// The writer calls these.

// take returns all requests that wait, in exchange for an empty slice to collect more in. While
// there are none it sleeps; it returns none only when a push is due, or when there will be no more
// requests, or no more replies.
func (q *queue) take(empty []*request) []*request {
	for {
		q.mu.Lock()
		if len(q.waiting) > 0 || q.closed || q.broken.Load() || q.pushes.due() {
			taken := q.waiting
			q.waiting = empty
			q.mu.Unlock()
			return taken
		}
		q.idle = true
		q.mu.Unlock()
		<-q.wake
	}
}

// noneWaiting reports whether take would sleep.
func (q *queue) noneWaiting() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting) == 0
}

// waitFor sleeps until r is done or a push is due. It reports false if nothing more will be written.
func (q *queue) waitFor(r *request) bool {
	for q.wakeWhenDone(r); !r.ready() && !q.broken.Load() && !q.pushes.due(); {
		<-q.wake
	}
	return !q.broken.Load()
}

// answered says that replies have been written, and lets the reader go on once half of what is
// allowed is free.
func (q *queue) answered(count, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count -= count
	q.bytes -= bytes
	if spare := q.sharedBytes - q.needShared(); spare > 0 {
		q.sharedBytes -= spare
		q.shared.release(int64(spare))
	}
	if q.count <= q.maxCount/2 && q.bytes <= q.maxBytes/2 {
		q.room.Signal()
	}
}

// The writer is woken by these.

func (q *queue) wakeWhenDone(r *request) {
	q.awaited.Store(r)
	if r.ready() {
		q.wakeWriter()
	}
}

// requestDone is called by the store, and does not block. By now r may be in use for another
// command: then the writer is woken for nothing.
func (q *queue) requestDone(r *request) {
	if q.awaited.Load() == r {
		q.wakeWriter()
	}
}

func (q *queue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default: // it is being woken already
	}
}

// abandon says that no reply will be written any more, whatever is in flight. Any goroutine may
// call it, again and again.
func (q *queue) abandon() {
	q.mu.Lock()
	if !q.broken.Swap(true) {
		close(q.abandoned)
	}
	q.mu.Unlock()
	q.room.Signal()
	q.wakeWriter()
}

// releaseShared gives memory back when neither reader nor writer is left.
func (q *queue) releaseShared() {
	q.shared.release(int64(q.sharedBytes))
	q.sharedBytes = 0
}
