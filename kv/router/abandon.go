package router

import "time"

// A client that gets no answer from a paused or isolated node closes its connection, and repeats its commands at another node.
// The first node must not start them when it recovers. A healthy node does run the commands of a closed connection, because a
// client may close its side and still wait for the replies.

// streamClosed reports that the client of a stream has closed its connection.
type streamClosed struct{ stream uint64 }

// StreamClosed reports that the client of a stream has closed its connection. The stream's calls with [Call.NeedsService] fail
// if the node is cut off or paused before they are done.
func (c *Client) StreamClosed(stream uint64) { c.queue.sendNow(streamClosed{stream}) }

func (a *Actor) noteClosed(stream uint64) {
	for k := a.service.dependents.first; k != nil; k = k.next {
		if k.value.Stream == stream {
			k.value.abandoned = true
		}
	}
	if a.service.CutOff || a.now < a.popsAfter() {
		a.cancelAbandoned()
	}
}

func (a *Actor) cancelAbandoned() {
	if len(a.maps.current.Members) > 1 { // the clients of a single node have nowhere to go
		a.cancelDependents(ErrOutOfService, func(c *Call) bool { return c.abandoned })
	}
}

// popsAfter returns when waiters may take elements again. After a pause of the process, the front end needs a moment to cancel
// the waiters whose clients have left.
func (a *Actor) popsAfter() time.Duration {
	if s := &a.service; s.changed != nil && a.now-s.checkedAt >= minStall {
		return a.now + serviceInterval
	}
	return a.service.popsAfter
}
