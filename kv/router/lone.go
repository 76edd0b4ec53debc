package router

import "sync/atomic"

// While few Redis connections are active, a connection's goroutine runs the actors for its command, which is faster than
// waking another goroutine. With many connections it does not, because their commands should gather into batches.

// An inlineHost is a [Host] that lets a goroutine run the actors to which it posts messages. Its callers must not hold a
// lock during [Client.Submit] that the Done of any call needs.
type inlineHost interface{ RunInline(post func()) }

// loneCalls recognizes the calls of nearly idle nodes. Its answers affect only speed, so races between them do not matter.
type loneCalls struct {
	host   inlineHost       // or nil
	recent [2]atomic.Uint64 // the last two streams that have submitted calls
}

// admits reports whether calls are a single command from one of the two most recent streams.
func (l *loneCalls) admits(calls []*Call) bool {
	if l.host == nil || len(calls) == 0 || !calls[0].Pipelined {
		return false
	}
	stream := calls[0].Stream
	last := l.recent[0].Swap(stream)
	isRecent := last == stream || l.recent[1].Swap(last) == stream
	return isRecent && len(calls) == 1 && len(calls[0].Ops) == 1
}

// enqueue hands calls to the actor, and reports false if the client is closed.
func (c *Client) enqueue(calls []*Call) bool {
	if !c.lone.admits(calls) {
		return c.queue.submit(calls)
	}
	var accepted bool
	c.lone.host.RunInline(func() { accepted = c.queue.submit(calls) })
	return accepted
}
