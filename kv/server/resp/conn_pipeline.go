package resp

import (
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A pipeline holds the commands that have arrived together and are not submitted yet.
type pipeline struct {
	requests    []*request
	bytes       int // the size of their arguments
	windowBytes int // what they count in the node's window
	weight      int // their total weight
	callCount   int // their total number of calls
	uncounted   int // commands that are not in the statistics yet

	expectsLong bool // a reply is expected to be long: see memory_replies.go

	calls []*router.Call // scratch space for storeCalls
}

func (p *pipeline) add(r *request) {
	p.requests = append(p.requests, r)
	p.bytes += r.bytes
	p.weight += r.weight
	p.callCount += len(r.calls)
	if r.directReads == 0 {
		p.uncounted++
	}
}

// grow accounts for one more command in a request of the pipeline.
func (p *pipeline) grow(r *request, bytes int) {
	r.bytes += bytes
	r.weight++
	p.bytes += bytes
	p.windowBytes += bytes
	p.weight++
	p.uncounted++
}

func (p *pipeline) clear() {
	clear(p.requests)
	clear(p.calls)
	*p = pipeline{requests: p.requests[:0], calls: p.calls[:0]}
}

// storeCalls returns the calls of all requests, in command order. The slice is valid until clear.
func (p *pipeline) storeCalls() []*router.Call {
	for _, r := range p.requests {
		p.calls = append(p.calls, r.calls...)
	}
	return p.calls
}

// submit passes the pipeline's calls to the store, with one call of Submit, and its requests to the queue from which
// they are answered. It first waits for memory and for its turn.
func (c *conn) submit() {
	c.sendDirectReplies()
	p := &c.pipeline
	if len(p.requests) == 0 {
		return
	}
	if !c.endIfAbandoned() && c.reserveInFlight() && (p.callCount == 0 || c.startCalls()) {
		c.server.commands.Add(uint64(p.uncounted))
		c.queue.push(p.requests, p.weight)
	}
	p.clear()
}

// reserveInFlight takes the memory of the pipeline, beginning with the memory in which it was received. It reports false if the
// connection ends first.
func (c *conn) reserveInFlight() bool {
	p, q := &c.pipeline, &c.queue
	taken := c.takeSpareIncoming()
	if more := q.lacks(p.bytes) - taken; more > 0 && !q.empty() {
		if c.account.tryAhead(int64(more)) {
			taken += more
		} else {
			c.waitUntil(0, 0, true)
		}
	}
	if more := int64(q.lacks(p.bytes) - taken); more > 0 {
		d := demand{use: pending, bytes: more, whole: int64(p.bytes)}
		if p.callCount == 0 { // the replies exist, so they need not wait until another connection's large command has ended
			d.use = final
		}
		switch {
		case c.account.try(d.use, more, 0) || c.awaitMemory(d):
		case q.broken.Load():
			return false
		default: // the requests exist, and return their memory soonest by running
			c.account.overdraw(more)
			d.use = final
		}
		if d.use == final {
			p.requests[len(p.requests)-1].commandBytes += int(more)
		} else {
			taken += int(more)
		}
	}
	q.reserve(p.bytes, taken)
	return true
}

// startCalls submits the calls of the pipeline when they have their turn. It reports false if the connection ends first.
func (c *conn) startCalls() bool {
	p := &c.pipeline
	window, ok := c.enterWindow()
	if !ok {
		return false
	}
	if p.expectsLong {
		c.reserveReplies()
	}
	p.stampSubmission(c.server.uptime())
	c.registerTrackedKeys()
	c.awaitTurn(p.requests)
	c.holdWindow(window)
	c.submitCalls(p.storeCalls())
	return true
}

// waitIfFull submits the pipeline and waits for replies to be written if too much is in flight. It leaves a wait for shared
// memory to runBatch, because thousands of connections may be in that state, and need a small stack.
func (c *conn) waitIfFull() {
	if q := &c.queue; q.full(c.pipeline.weight+c.direct.count, c.pipeline.bytes) {
		c.submit()
		c.waitUntil(q.maxCount/2, q.maxBytes/2, true)
	} else if q.exceedsOwnBytes(c.pipeline.bytes) {
		c.submit()
		c.drainsLater = true
		c.account.noteDenial(int64(q.ownBytes()))
	}
}

// finishDrain waits until all commands are answered, as [conn.waitIfFull] has decided.
func (c *conn) finishDrain() {
	c.drainsLater = false
	c.waitUntil(0, 0, true)
}

// drain submits the pipeline, and waits until all commands are answered or the connection is broken.
func (c *conn) drain() {
	c.submit()
	c.waitUntil(0, 0, false)
}

// waitUntil waits until at most the given weight and bytes are in flight, or the connection is broken. If the connection's window is
// the reason, the wait is counted while it holds up another command, and the client reads.
func (c *conn) waitUntil(count, bytes int, forWindow bool) {
	q := &c.queue
	if q.holdsAtMost(count, bytes) {
		return
	}
	if forWindow {
		c.pauseReading()
		defer c.resumeReading()
	}
	q.startStuckTimer()
	defer q.stopStuckTimer()
	for done := false; !done; {
		isCounted := forWindow && c.replies.blockedAt.Load() == 0 && c.hasNextCommand()
		if isCounted {
			c.server.beginWait(waits.ConnectionWindow)
		}
		done = q.awaitCapacity(count, bytes)
		if isCounted {
			c.server.endWait(waits.ConnectionWindow)
		}
		if !done && c.mustReadAhead() {
			c.readAhead()
		}
	}
}
