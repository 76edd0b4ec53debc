package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// fail ends a call that no store has answered, or not with what can be understood.
func (a *Actor) fail(c *Call, code Code, cause error) {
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

// finish ends a call: err is nil or an [*Error]. Its serial is never sent again.
func (a *Actor) finish(c *Call, err error) {
	c.deadline.remove()
	a.endRequest(c)
	if c.twice != nil {
		c.twice.abandon()
	}
	if c.batch != nil {
		a.finishBatch(c.batch, err)
		return
	}
	if c.Session != nil {
		c.Session.Observe(c.observed)
	}
	a.pending--
	if c.home != nil {
		c.home.pending.remove(c)
	}
	a.unblocked = a.streams.remove(c, a.unblocked[:0])
	for _, next := range a.unblocked {
		if next.batch != nil {
			continue
		}
		if next.Pipelined && err == nil {
			a.timers.set(&next.deadline, next, a.deadlineAfter(next.Timeout))
		}
		a.release(next)
	}
	p, owner := c.partition, c.owner
	c.callState, c.prepared = callState{}, nil
	c.Err = err
	if owner != nil {
		p.pieceEnded(owner, c, err)
	}
	if c.Done != nil {
		c.Done(c)
	}
}

// expire ends a call at its deadline.
func (c *Call) expire(actors.Context) {
	if ahead := c.outlastedBy(); ahead != nil {
		c.shareDeadline(ahead)
		return
	}
	if p := c.partition; p != nil && p.atLimit() { // noted now, because calls that expire first make room
		p.noteOverload()
	}
	cause := errTimeout
	switch {
	case c.premature:
		cause = ErrNotUpgraded
	case c.stage == awaitingToken:
		cause = errUnverified
	case c.partition == nil:
		cause = errNoMap
	case c.stage == awaitingFreshness && c.announcements > c.partition.floor.announcements.Load():
		cause = errNotCaughtUp
	case c.stage == awaitingFreshness:
		cause = errStale
	case c.blocked:
		cause = errBlocked
	case c.attempt != nil && (c.overloads == 0 || !c.heldUp()):
		cause = errNoReplica
	case c.partition.leader == 0 && c.sends == 0 && c.partition == c.actor.coordinator:
		cause = errNoCoordinator
	case c.partition.leader == 0 && c.sends == 0:
		cause = errNoLeader
	case c.heldUp():
		cause = errLeaderOverloaded
	}
	c.actor.giveUp(c, cause)
}

// shareDeadline has c expire when another call does.
func (c *Call) shareDeadline(other *Call) {
	c.actor.timers.set(&c.deadline, c, time.Duration(other.deadline.tick-1)*tick)
}

// giveUp ends a call at its deadline, or because its caller does not wait any longer.
func (a *Actor) giveUp(c *Call, cause error) {
	code := c.failureCode()
	if code == Unavailable && c.heldUp() {
		code = Overloaded
	}
	a.fail(c, code, cause)
}

// heldUp reports whether load keeps a call from being done: its partition is overloaded, and the call was refused for
// that reason or has waited unsent. An election or a silent leader is not load.
func (c *Call) heldUp() bool {
	p := c.partition
	if p == nil || c.actor.now >= p.overloadedUntil {
		return false
	}
	ready := c.upload == nil && !c.premature && c.blockedBy == 0 && c.readyAt < c.actor.now && c.stage != awaitingFreshness
	return c.overloads > 0 || (c.sends == 0 && ready && p.leader != 0)
}

// failureCode says whether a call that ends without a result may have an effect. A refusal
// speaks for one copy of a request; where the network may repeat messages, another copy can
// still be accepted, and only what was never sent is known to have none.
func (c *Call) failureCode() Code {
	if c.write && !c.refused(c.actor.config.Once) {
		return Unknown
	}
	return Unavailable
}
