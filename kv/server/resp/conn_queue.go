package resp

import (
	"sync"
	"sync/atomic"
	"time"
)

// A queue holds the requests of one connection in the order of their replies, between the reader, which submits
// commands, and the writer, which answers them. Its size is limited by making the reader wait.
type queue struct {
	maxCount, maxBytes int
	server             *Server
	writer             *replyWriter
	account            *account

	// pushedCount and pushedBytes are count and bytes after the reader's last addition. Both can only have fallen since. They
	// belong to the reader.
	pushedCount, pushedBytes int

	mu            sync.Mutex
	capacityFreed sync.Cond // for the reader
	waiting       []*request
	count         int  // the weight of all unanswered requests, including those that the writer holds
	bytes         int  // the size of their arguments, including requests that are about to be pushed
	pooledBytes   int  // the pending memory that the connection holds for the part of bytes beyond its own bytes
	interrupted   bool // see interruptReader
	idle          bool // the writer found nothing and sleeps
	closed        bool // nothing more will be pushed

	broken    atomic.Bool   // no reply will be written any more
	abandoned chan struct{} // closed when broken is set

	awaited atomic.Pointer[request] // the sleeping writer is woken when it is done
	wake    chan struct{}
	parked  atomic.Bool // the writer has no goroutine, and gets a new one when it is woken
	pushes  pushQueue   // the writer is also woken for these

	// stuckTimer calls [replyWriter.handOver] repeatedly while the reader waits for capacity, since the writer may wait for the
	// client, and the client for the reader.
	stuckChecks atomic.Int32
	stuckTimer  *time.Timer
	readerWaits atomic.Bool
}

func (q *queue) init(s *Server) {
	q.maxCount, q.maxBytes = s.config.MaxInFlight, s.config.MaxInFlightBytes
	q.server = s
	q.abandoned = make(chan struct{})
	q.capacityFreed.L = &q.mu
	q.wake = make(chan struct{}, 1)
}

// The reader calls these.

// ownBytes returns what the connection may have in flight regardless of others. That is always enough for a short command.
func (q *queue) ownBytes() int {
	return max(q.server.ownBytes(), 2*q.server.sizes.leastOwnBytes)
}

// lacks returns how much pending memory the additional bytes need.
func (q *queue) lacks(bytes int) int {
	if q.pushedBytes+bytes <= q.ownBytes() {
		return 0
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes + bytes - q.ownBytes() - q.pooledBytes
}

// reserve adds the bytes of requests that are about to be pushed, and the pending memory that the caller has taken for them.
func (q *queue) reserve(bytes, taken int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes += bytes
	q.pushedBytes = q.bytes
	q.pooledBytes += taken
	q.releaseExcess()
}

// releaseExcess returns the pending memory that the requests do not need. The caller holds the lock.
func (q *queue) releaseExcess() {
	if q.pooledBytes == 0 {
		return
	}
	if excess := q.pooledBytes - max(q.bytes-q.ownBytes(), 0); excess > 0 {
		q.pooledBytes -= excess
		q.account.release(pending, int64(excess))
	}
}

// exceedsOwnBytes reports whether the additional bytes and one more command need shared memory while that is scarce. That
// command is better not parsed yet, because it would take memory while it waits.
func (q *queue) exceedsOwnBytes(bytes int) bool {
	bytes += q.server.sizes.requestBytes
	if q.pushedBytes+bytes <= q.ownBytes() || !q.server.memory.isScarce() {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes+bytes > q.ownBytes()
}

// push adds requests whose bytes have been reserved. If the writer sleeps it is woken when the first of them is done,
// which may be now.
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

// full reports whether the additional count and bytes would reach the limit of what may be in flight.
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

// holdsAtMost reports whether at most the given weight and bytes are in flight.
func (q *queue) holdsAtMost(count, bytes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.count <= count && q.bytes <= bytes
}

// awaitCapacity waits until at most the given weight and bytes are in flight, or the connection is broken. It reports false if it was
// interrupted first.
func (q *queue) awaitCapacity(count, bytes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.broken.Load() && (q.count > count || q.bytes > bytes) {
		if q.interrupted {
			q.interrupted = false
			return false
		}
		q.capacityFreed.Wait()
	}
	return true
}

// interruptReader makes a reader that waits for capacity look at the writer again. Any goroutine may call it.
func (q *queue) interruptReader() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.interrupted = true
	q.capacityFreed.Signal()
}

func (q *queue) startStuckTimer() {
	const maxDoublings = 4 // thousands of readers may be waiting, and each check takes a goroutine
	if q.stuckTimer == nil {
		q.stuckTimer = time.AfterFunc(time.Hour, func() {
			q.writer.handOver()
			if q.writer.blockedAt.Load() != 0 {
				q.interruptReader()
			}
			if q.readerWaits.Load() && !q.empty() {
				q.stuckTimer.Reset(stuckTime << min(q.stuckChecks.Add(1), maxDoublings))
			}
		})
	}
	q.readerWaits.Store(true)
	var doublings int32
	if q.server.memory.crowded.Load() {
		doublings = maxDoublings
	}
	q.stuckChecks.Store(doublings)
	q.stuckTimer.Reset(stuckTime << doublings)
}

func (q *queue) stopStuckTimer() {
	q.readerWaits.Store(false)
	q.stuckTimer.Stop()
}

// close records that nothing more will be pushed.
func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.idle = false
	q.mu.Unlock()
	q.wakeWriter()
}

// The writer calls these.

// take returns all requests that wait, in exchange for an empty slice to collect more in. While there are none it
// sleeps; it returns no requests only when a push is due, or when there will be no more requests, or no more replies.
// It reports false if the writer should park instead of sleeping.
func (q *queue) take(empty []*request) (_ []*request, awake bool) {
	for {
		q.mu.Lock()
		if len(q.waiting) > 0 || q.closed || q.broken.Load() || q.pushes.due() {
			taken := q.waiting
			q.waiting = empty
			q.mu.Unlock()
			return taken, true
		}
		q.idle = true
		if q.server.memory.crowded.Load() {
			q.waiting = nil
			q.awaited.Store(nil)
		}
		q.mu.Unlock()
		if !q.sleep() {
			return nil, false
		}
	}
}

// sleep waits until the writer is woken. While the server is crowded it does not wait, but reports false.
func (q *queue) sleep() bool {
	if !q.server.memory.crowded.Load() {
		<-q.wake
		return true
	}
	select {
	case <-q.wake:
		return true
	default:
		return false
	}
}

// park is the last thing that a goroutine of the writer does if sleep has reported false.
func (q *queue) park() {
	q.parked.Store(true)
	select {
	case <-q.wake:
		q.wakeWriter()
	default:
	}
}

// noneWaiting reports whether take would sleep.
func (q *queue) noneWaiting() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting) == 0
}

// waitFor sleeps until r needs the writer, a push is due or nothing more will be written. It reports false if the writer
// should park instead.
func (q *queue) waitFor(r *request) (awake bool) {
	for q.wakeWhenDone(r); !r.needsWriter() && !q.broken.Load() && !q.pushes.due(); {
		if !q.sleep() {
			return false
		}
	}
	return true
}

// answered records that replies have been written, and lets the reader continue once half of the connection's window is free.
func (q *queue) answered(count, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.count -= count
	q.bytes -= bytes
	q.releaseExcess()
	if q.count <= q.maxCount/2 && q.bytes <= q.maxBytes/2 {
		q.capacityFreed.Signal()
	}
}

// These wake the writer.

func (q *queue) wakeWhenDone(r *request) {
	q.awaited.Store(r)
	if r.needsWriter() {
		q.wakeWriter()
	}
}

// requestDone is called by the store, and does not block. By now r may be in use for another command, which only causes
// a spurious wakeup.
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
	if q.parked.Load() && q.parked.Swap(false) {
		go q.writer.run()
	}
}

// abandon records that no more replies will be written, even for requests in flight. Any goroutine may call it, any
// number of times.
func (q *queue) abandon() {
	q.mu.Lock()
	if !q.broken.Swap(true) {
		close(q.abandoned)
	}
	q.mu.Unlock()
	q.capacityFreed.Signal()
	q.wakeWriter()
}
