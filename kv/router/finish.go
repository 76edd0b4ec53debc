package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// failureCode decides whether a call that ends without a result may have an effect. No other function does.
func (c *Call) failureCode() Code {
	switch {
	case c.stage == blocking && c.waiter.pop != nil: // only its pop can have an effect
		return c.waiter.pop.failureCode()
	case !c.write:
		return Unavailable
	case c.stage == batched: // its operations are in the request of its batch
		return Unknown
	case c.refused(c.actor.config.Once):
		return Unavailable
	}
	return Unknown
}

// reject ends a call that no store would ever run.
func (a *Actor) reject(c *Call, cause error) { a.finish(c, c.newError(Invalid, cause)) }

// fail ends a call that has no result.
func (a *Actor) fail(c *Call, cause error) { a.failWith(c, c.failureCode(), cause) }

// failOverloaded is [Actor.fail] for a failure that is caused by load. It reports Overloaded instead of Unavailable.
func (a *Actor) failOverloaded(c *Call, cause error) {
	code := c.failureCode()
	if code == Unavailable {
		code = Overloaded
	}
	a.failWith(c, code, cause)
}

func (a *Actor) failWith(c *Call, code Code, cause error) {
	switch code {
	case Unknown:
		a.note(markUnknown)
	case Unavailable:
		a.note(markNoEffect)
	case Overloaded:
		a.note(markFailedOverloaded)
	}
	a.finish(c, c.newError(code, cause))
}

// finish ends a call, and releases the calls of its stream that have waited for it. The error is nil or an [*Error].
func (a *Actor) finish(c *Call, err error) {
	if err == nil && c.stage == atLeader {
		c.partition.noteAnswered(c)
	}
	c.deadline.remove()
	a.endRequest(c)
	if c.fanOut != nil {
		c.fanOut.abandon()
	}
	if c.isBatch() {
		a.finishBatch(c.batch, err)
		return
	}
	a.pending--
	c.dependent.remove()
	c.forgetCounts()
	if c.home != nil {
		c.home.pending.remove(c)
	}
	a.unblocked = a.streams.remove(c, a.unblocked[:0])
	for _, next := range a.unblocked {
		if next.batch != nil { // it shares a batch with c, and ends with that batch
			continue
		}
		if next.Pipelined && err == nil {
			a.timers.set(&next.deadline, next, a.deadlineAfter(next.Timeout))
		}
		a.release(next)
	}
	if c.whole != nil {
		c.whole.attempts.addPart(c.attempts.highest())
		c.whole = nil
	}
	c.callState, c.prepared = callState{}, nil
	c.Err = err
	if c.Done != nil {
		c.Done(c)
	}
}

// observe raises the position of a call's session to a stamp that the call has read or written. A batch keeps the stamp
// for its members, which may belong to different sessions.
func (c *Call) observe(stamp raft.Stamp) {
	switch {
	case c.isBatch():
		c.batch.observed = stamp
	case c.Session != nil:
		c.Session.Observe(stamp)
		if c.write {
			c.Session.aheadUntil = c.actor.now + catchUpTime
		}
	}
}

// expire ends a call at its deadline.
func (c *Call) expire(actors.Context) {
	if ahead := c.outlastedBy(); ahead != nil {
		c.shareDeadline(ahead)
		return
	}
	// An overload is noted now, because calls that expire first free capacity.
	if p := c.partition; p != nil && p.atLimit() && c.actor.now >= p.backlogUntil {
		p.noteOverload()
	}
	if c.isBehindCaller() || c.keepsTrying() {
		c.actor.timers.set(&c.deadline, c, c.actor.deadlineAfter(c.Timeout))
		return
	}
	c.actor.giveUp(c, c.timeoutCause())
}

// timeoutCause returns what has kept a call from being done by its deadline.
func (c *Call) timeoutCause() error {
	p := c.partition
	switch c.stage {
	case awaitingMap:
		return errNoMap
	case awaitingToken:
		return errUnverified
	case awaitingLevel:
		return ErrNotUpgraded
	case awaitingFreshness:
		if c.announcements > p.floor.announcements.Load() {
			return errNotCaughtUp
		}
		return errStale
	}
	neverSent := p.leader == 0 && c.sends == 0
	switch {
	case c.obstacle == premature:
		return ErrNotUpgraded
	case c.obstacle == disputed:
		return ErrDisputed
	case c.obstacle == ahead:
		return errAhead
	case c.obstacle == locked:
		return errBlocked
	case c.attempt != nil && (c.overloads == 0 || !c.heldUp()):
		return errNoReplica
	case neverSent && p == c.actor.coordinator:
		return errNoCoordinator
	case neverSent:
		return errNoLeader
	case c.heldUp():
		return errLeaderOverloaded
	}
	return errTimeout
}

// shareDeadline makes c expire together with another call.
func (c *Call) shareDeadline(other *Call) {
	c.actor.timers.set(&c.deadline, c, time.Duration(other.deadline.tick-1)*tick)
}

// giveUp ends a call at its deadline, or because its caller has stopped waiting.
func (a *Actor) giveUp(c *Call, cause error) {
	if c.obstacle == ahead {
		a.forgetTime()
	}
	if c.heldUp() && c.obstacle != disputed {
		a.failOverloaded(c, cause)
	} else {
		a.fail(c, cause)
	}
}

// heldUp reports whether load keeps a call from being done: its partition is overloaded, and the call was refused for
// that reason or has waited unsent. An election or a silent leader is not load.
func (c *Call) heldUp() bool {
	p := c.partition
	if p == nil || c.actor.now >= p.overloadedUntil {
		return false
	}
	switch c.stage {
	case awaitingLevel, awaitingStream, awaitingFreshness, uploading:
		return false
	}
	waitedUnsent := c.sends == 0 && c.upload == nil && c.readyAt < c.actor.now && p.leader != 0
	return c.overloads > 0 || waitedUnsent
}
