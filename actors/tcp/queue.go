package tcp

import (
	"sync"
	"sync/atomic"
	"time"
)

// A queue holds encoded messages until a connection takes them as one batch. A full queue drops its oldest messages,
// which are the most likely to be outdated.
type queue struct {
	maxMessages int
	maxBytes    int
	dropped     func(messages int)
	keptBytes   func() int // unless nil, see [Transport.keptBytes]

	mu      sync.Mutex
	waiting batch

	// Only [queue.stalledFor] uses these fields.
	checkedWritten int64
	checkedAt      time.Time

	meter
	wanted    atomic.Bool          // dial even though the queue is empty
	wake      chan struct{}        // signals the goroutine that dials or writes
	link      atomic.Pointer[link] // the link that drains the queue, or nil
	unflushed atomic.Bool          // the queue is in Transport.unflushed
}

func newQueue(maxMessages, maxBytes int, dropped func(int)) *queue {
	return &queue{
		maxMessages: maxMessages,
		maxBytes:    maxBytes,
		dropped:     dropped,
		wake:        make(chan struct{}, 1),
	}
}

// push appends one packet, given in two parts, both of which it copies.
func (q *queue) push(head, message []byte) {
	q.mu.Lock()
	n := q.dropOldest(q.maxMessages-1, q.maxBytes-len(head)-len(message))
	q.waiting.add(head, message)
	q.queued.Add(int64(len(head) + len(message)))
	q.mu.Unlock()
	if n > 0 {
		q.dropped(n)
	}
}

// dropAll drops all queued messages.
func (q *queue) dropAll() {
	q.mu.Lock()
	n := q.dropOldest(0, 0)
	q.mu.Unlock()
	if n > 0 {
		q.dropped(n)
	}
}

// dropOldest applies [batch.dropOldest] to the queued messages. The caller holds q.mu.
func (q *queue) dropOldest(messages, bytes int) (dropped int) {
	before := q.waiting.bytes()
	if dropped = q.waiting.dropOldest(messages, bytes); dropped > 0 {
		q.lost.Add(int64(before - q.waiting.bytes()))
	}
	return dropped
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// ready returns true once a message is queued or a connection is wanted, and false once done is closed. Only one
// goroutine at a time may call it.
func (q *queue) ready(done <-chan struct{}) bool {
	for {
		select {
		case <-done: // takes priority over queued messages
			return false
		default:
		}
		q.mu.Lock()
		empty := q.waiting.count() == 0
		q.mu.Unlock()
		if q.wanted.Swap(false) || !empty {
			return true
		}
		select {
		case <-q.wake:
		case <-done:
			return false
		}
	}
}

// exchange returns all queued messages, and reuses the memory of the batch sent for new ones.
func (q *queue) exchange(sent batch) batch {
	sent.clear()
	if cap(sent.buf) > keepBytes {
		longBuffers.Put(new(sent.buf))
		sent = batch{}
	} else if cap(sent.buf) > idleBytes && q.keptBytes != nil && cap(sent.buf) > q.keptBytes() {
		sent = batch{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.waiting
	q.waiting = sent
	return b
}

// longBuffers pools large batch buffers, as *[]byte. Idle queues therefore do not retain them, and a series of long
// messages does not reallocate them.
var longBuffers sync.Pool

// A batch holds consecutive packets in one buffer. There is always space for a frame header before the first packet,
// either at the start of buf or in the space of packets that were removed.
type batch struct {
	buf   []byte
	ends  []int // the end offset of each packet in buf
	first int   // index in ends of the first remaining packet
}

func (b *batch) count() int { return len(b.ends) - b.first }

func (b *batch) bytes() int { return len(b.buf) - b.start() }

// start returns where the first packet begins.
func (b *batch) start() int {
	switch {
	case b.first > 0:
		return b.ends[b.first-1]
	case len(b.buf) == 0:
		return 0
	}
	return headerBytes
}

func (b *batch) add(head, message []byte) {
	if cap(b.buf) <= keepBytes && len(b.buf)+len(message) > max(cap(b.buf), keepBytes/2) {
		if long, some := longBuffers.Get().(*[]byte); some {
			b.buf = append(*long, b.buf...)
		}
	}
	if len(b.buf) == 0 {
		b.buf = append(b.buf, make([]byte, headerBytes)...)
	}
	b.buf = append(b.buf, head...)
	b.buf = append(b.buf, message...)
	b.ends = append(b.ends, len(b.buf))
}

// dropOldest drops the oldest packets until the batch is within the given number of messages and bytes. It returns how
// many it dropped.
func (b *batch) dropOldest(messages, bytes int) (dropped int) {
	for b.count() > 0 && (b.count() > messages || b.bytes() > bytes) {
		b.first++
		dropped++
	}
	if dropped > 0 && b.start() > len(b.buf)/2 {
		b.compact()
	}
	return dropped
}

// compact moves the remaining packets to the start of the buffer. It is called when more than half of the buffer is
// free, so each byte is moved about once.
func (b *batch) compact() {
	shift := b.start() - headerBytes
	n := copy(b.buf[headerBytes:], b.buf[b.start():])
	b.buf = b.buf[:headerBytes+n]
	ends := copy(b.ends, b.ends[b.first:])
	b.ends, b.first = b.ends[:ends], 0
	for i := range b.ends {
		b.ends[i] -= shift
	}
}

// next removes as many packets as fit in one frame, and returns that frame. It returns nil if the batch is empty. The
// frame is valid until the next call.
func (b *batch) next() []byte {
	if b.count() == 0 {
		return nil
	}
	start, last := b.start(), b.first
	for last+1 < len(b.ends) && b.ends[last+1]-start <= frameBytes {
		last++
	}
	b.first = last + 1
	frame := b.buf[start-headerBytes : b.ends[last]]
	seal(frame)
	return frame
}

func (b *batch) clear() { b.buf, b.ends, b.first = b.buf[:0], b.ends[:0], 0 }
