package resp

import (
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/raft/waits"
)

// permits are what a connection's calls hold of the node's window and of the turns for heavy writes. A permit returns when its
// call is done, whether or not the client reads the reply.
//
// A call that waits for the memory of its reply depends on the client, and so do the calls behind it. While a connection has such
// a call, it therefore holds no permit. The type is safe for concurrent use.
type permits struct {
	mu        sync.Mutex
	held      []permit
	suspended int // the calls that wait for memory, plus one once the connection has ended
}

type permit struct {
	request *request
	from    *semaphore
	amount  int64
}

// hold keeps an acquired amount until a request's call is done. The call must not be submitted yet.
func (p *permits) hold(r *request, from *semaphore, amount int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.suspended > 0 {
		from.release(amount)
		return
	}
	p.held, r.hasPermit = append(p.held, permit{r, from, amount}), true
}

// release returns the permits of a request.
func (p *permits) release(r *request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = slices.DeleteFunc(p.held, func(held permit) bool {
		if held.request == r {
			held.from.release(held.amount)
		}
		return held.request == r
	})
}

// suspend returns all permits. No permit is held until resume has been called as often.
func (p *permits) suspend() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.suspended++
	for _, held := range p.held {
		held.from.release(held.amount)
	}
	p.held = nil
}

func (p *permits) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.suspended--
}

// acquire is [semaphore.acquire] for a connection, which counts the wait.
func (c *conn) acquire(from *semaphore, amount int64, timeout time.Duration, reason waits.Reason) bool {
	if from.try(amount) {
		return true
	}
	c.pauseReading()
	defer c.resumeReading()
	c.server.beginWait(reason)
	defer c.server.endWait(reason)
	c.queue.readerWaits.Store(true)
	defer c.queue.readerWaits.Store(false)
	return from.acquire(c.queue.abandoned, amount, timeout)
}

// enterWindow waits until the pipeline fits into the node's window, and returns how much of the window it has taken. It reports
// false if the connection ends first.
func (c *conn) enterWindow() (bytes int64, ok bool) {
	p, q, window := &c.pipeline, &c.queue, &c.server.memory.window
	beyondOwn := q.pushedBytes - p.bytes + p.windowBytes - q.ownBytes()
	bytes = min(int64(min(p.windowBytes, beyondOwn)), window.size)
	if bytes <= 0 {
		return 0, true
	}
	return bytes, c.acquire(window, bytes, forever, waits.NodeWindow)
}

// holdWindow keeps what enterWindow has taken until the last call of the pipeline is done.
func (c *conn) holdWindow(bytes int64) {
	if bytes == 0 {
		return
	}
	window := &c.server.memory.window
	for _, r := range slices.Backward(c.pipeline.requests) {
		if len(r.calls) > 0 && r.blocked == nil {
			c.permits.hold(r, window, bytes)
			return
		}
	}
	window.release(bytes)
}

// windowBytes returns how much a request counts in the node's window. A large command does not count, because it would keep the
// commands for all other partitions out. It takes turns at its own partition.
func (c *conn) windowBytes(r *request) int {
	if len(r.calls) == 0 || int64(r.bytes-c.queue.ownBytes()) > c.server.memory.window.size/2 {
		return 0
	}
	return r.bytes + r.paddingBytes()
}
