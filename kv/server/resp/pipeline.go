package resp

import "github.com/understudy-kv/understudy/kv/router"

// A pipeline holds the commands that have arrived together and are not submitted yet.
type pipeline struct {
	requests  []*request
	bytes     int // the size of their arguments
	weight    int // their total weight
	callCount int // their total number of calls
	uncounted int // commands that are not in the statistics yet

	expectsLong bool // a reply is expected to be long: see room.go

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
	if !c.endIfAbandoned() && c.queue.reserve(p.bytes) {
		c.releaseIncoming()
		c.server.commands.Add(uint64(p.uncounted))
		if p.callCount > 0 {
			if p.expectsLong {
				c.reserveReplies()
			}
			p.stampSubmission(c.server.uptime())
			c.registerTrackedKeys()
			c.throttle.awaitTurn(p.requests, c.queue.abandoned)
			c.submitCalls(p.storeCalls())
		}
		c.queue.push(p.requests, p.weight)
	}
	p.clear()
}

// waitIfFull submits the pipeline and waits for replies to be written if too much is in flight. It leaves a wait for shared
// memory to runBatch, because thousands of connections may be in that state, and need a small stack.
func (c *conn) waitIfFull() {
	if c.queue.full(c.pipeline.weight+c.direct.count, c.pipeline.bytes) {
		c.submit()
		c.queue.waitForRoom()
	} else if c.queue.exceedsAllowance(c.pipeline.bytes) {
		c.submit()
		c.drainsLater = true
	}
}

// finishDrain waits until all commands are answered, as [conn.waitIfFull] has decided.
func (c *conn) finishDrain() {
	c.drainsLater = false
	c.queue.waitUntilEmpty()
}

// drain submits the pipeline, and waits until all commands are answered or the connection is broken.
func (c *conn) drain() {
	c.submit()
	c.queue.waitUntilEmpty()
}
