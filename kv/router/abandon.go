package router

import (
	"errors"
	"slices"
	"time"
)

// A client that gets no answer from a paused or isolated node closes its connection, and repeats its commands at another node.
// The first node must not start them when it recovers. A healthy node does run the commands of a closed connection, because a
// client may close its side and still wait for the replies.
//
// A pop for a client that has left would lose an element. So whenever a failure has delayed calls, even at a healthy node, the
// router withdraws the calls whose [Call.HasLeft] reports true. A call that was sent already is voided, so a client that still
// reads learns whether it has run.

// ErrAbandoned reports that a call was not run because of [Call.HasLeft].
var ErrAbandoned = errors.New("the command was not run, because it was delayed and its client has closed the connection")

// delays records the failures that have delayed calls.
type delays struct {
	count     counter // see [Client.Delays]
	isDue     bool    // the next Flush withdraws calls before it sends any
	checkedAt time.Duration
}

// Delays returns a number that changes whenever a failure has delayed calls for so long that their clients may have left.
func (c *Client) Delays() uint64 { return c.delays.count.Load() }

// noteDelay is called before calls continue that a failure has delayed.
func (a *Actor) noteDelay() {
	a.delays.count.Add(1)
	a.delays.isDue = true
}

// noteSearchEnd is called when a search has found the leader. A planned transfer of the leadership is too short to count as a delay.
func (p *partition) noteSearchEnd() {
	if a := p.actor; a.now-p.search.startedAt >= a.config.Silence {
		a.noteDelay()
	}
}

// noteRetry is called before a call is sent again. An overloaded leader causes many retries, so only some of them count.
func (a *Actor) noteRetry(c *Call) {
	isInPieces := c.download != nil || c.upload != nil
	if !isInPieces && a.now-max(c.readyAt, a.delays.checkedAt) >= a.config.Silence {
		a.noteDelay()
	}
}

// withdrawAbandoned makes sure that the calls whose clients have left do not run, unless a leader has them already.
func (a *Actor) withdrawAbandoned() {
	if !a.delays.isDue {
		return
	}
	a.delays.isDue, a.delays.checkedAt = false, a.now
	var calls []*Call
	var stream uint64
	var hasLeft bool // the answer for that stream
	for k := a.service.dependents.first; k != nil; k = k.next {
		c := k.value
		if c.HasLeft == nil || c.Block || c.withdrawn {
			continue
		}
		if c.Stream == 0 || c.Stream != stream {
			stream, hasLeft = c.Stream, c.HasLeft()
		}
		if hasLeft {
			c.withdrawn = true
			calls = append(calls, c)
		}
	}
	for _, c := range slices.Backward(calls) {
		if c.stage != finished { // it may have ended with its batch
			a.withdraw(c)
		}
	}
}

// withdraw ends a call now if it has had no effect. Otherwise [Actor.restart] ends it once that is known. The other members of its
// batch are then sent again.
func (a *Actor) withdraw(c *Call) {
	sent := c
	if c.stage == batched {
		sent = &c.batch.Call
	}
	switch hasNoEffect := sent.failureCode() == Unavailable; {
	case hasNoEffect && sent.isBatch():
		a.disband(sent.batch)
	case hasNoEffect:
		a.fail(c, ErrAbandoned)
	case sent.session != nil:
		sent.void()
	}
}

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
