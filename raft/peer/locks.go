package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Locking [StateMachine] has steps, which are commands that lock parts of its state, and releases, which are steps
// that unlock everything. These steps are unrelated to the steps of the Raft replica. Any other request that meets a
// lock has no effect. The leader keeps that request and retries it.
type Locking interface {
	// IsStep reports whether a command is a step, and whether the step is a release.
	IsStep(command []byte) (step, release bool)
	// MetLock reports whether a result says that its request has met a lock.
	MetLock(result []byte) bool
	// Locked reports whether anything is locked.
	Locked() bool
}

// A Throttling [Locking] state machine can make its leader delay commands before they enter the log. They wait like
// commands that have met a lock.
type Throttling interface {
	// Admit reports whether a command may be proposed now. It is not asked again about a request that it has admitted.
	Admit(command []byte, now time.Duration) bool
	// Throttles reports whether Admit may refuse a command now.
	Throttles(now time.Duration) bool
}

// lockStatus is what a peer reports about locks.
type lockStatus struct {
	counts   message.Locks
	locked   bool
	lockedAt time.Duration

	nextNotice time.Duration // when the clients of throttled commands get their next notices
}

// status returns the counts and the age of the locks.
func (w *lockStatus) status(now time.Duration) message.Locks {
	s := w.counts
	if w.locked {
		s.Age = max(now-w.lockedAt, 1)
	}
	return s
}

// noteLocks records when the state machine has become locked.
func (p *Peer) noteLocks() {
	if w := &p.locks; !p.halfApplied() && p.locking.Locked() != w.locked {
		w.locked, w.lockedAt = !w.locked, p.input.Now
	}
}

const (
	// maxLockWait is how long a request waits for locks before its client is asked to send it again. It is shorter than
	// the time after which the client would do that anyway.
	maxLockWait = 500 * time.Millisecond
	// maxThrottleWait is how long a throttled command keeps its place. Its client gets notices meanwhile, and so waits too.
	maxThrottleWait = 20 * time.Second
	// maxLockWaitBytes limits the memory of the locked commands.
	maxLockWaitBytes = 64 << 20
)

// blocked is the response to a request that cannot wait for a lock any longer.
var blocked = message.Response{Outcome: message.Overloaded, Body: []byte(message.Blocked)}

// awaitRelease keeps a command that has met a lock.
func (p *Peer) awaitRelease(ctx actors.Context, c *command) {
	if !c.metLock {
		c.metLock, c.metLockAt = true, ctx.Now()
		p.locks.counts.Waits++
	}
	ctx.Mark(markMetLock)
	if len(p.commands.locked) >= p.config.MaxPending || p.commands.lockedBytes >= p.queueBytes(maxLockWaitBytes) {
		p.locks.counts.Timeouts++
		if !c.admitted { // it would get notices in the queue, and must not time out because it has to wait at its client instead
			c.SendWorking(ctx, p.status.Leader)
		}
		p.respond(ctx, c.client, blocked)
		return
	}
	p.commands.locked = append(p.commands.locked, *c)
	p.commands.lockedBytes += len(c.request.Body)
}

// admitThrottled reports whether to propose a command now. Otherwise the command waits. A blocking command has waited
// for its turn already.
func (p *Peer) admitThrottled(ctx actors.Context, c *command) bool {
	if c.admitted {
		return true
	}
	isExempt := c.isBlocking() || p.leadingTerm() == 0
	if isExempt || (p.admitToFeed(c) && p.throttle.Admit(c.request.Body, ctx.Now())) {
		c.admitted, c.metLock = true, false
		return true
	}
	ctx.Mark(markThrottled)
	p.awaitRelease(ctx, c)
	return false
}

// notifyThrottled keeps the clients of throttled commands, and of requests that wait for memory, waiting. It returns when it
// has to be called again.
func (p *Peer) notifyThrottled(ctx actors.Context) time.Duration {
	if !p.readsAwaitMemory() && !slices.ContainsFunc(p.commands.locked, func(c command) bool { return !c.admitted }) {
		return raft.Never
	}
	if p.input.Now >= p.locks.nextNotice {
		p.locks.nextNotice = p.input.Now + noticeInterval
		round := newNoticeRound(ctx, p.status.Leader)
		for i := range p.commands.locked {
			if c := &p.commands.locked[i]; !c.admitted {
				round.notify(c.ReturnAddress, &c.noticeAt)
			}
		}
		for _, r := range slices.Concat(p.reads.queues[forMemory], p.reads.queues[forSlowTurn]) {
			round.notify(r.client.ReturnAddress, &r.noticeAt)
		}
	}
	return p.locks.nextNotice
}

// proposeAgain proposes the locked commands. If they directly follow a release, they are applied before the next step,
// so a busy coordinator cannot starve them.
func (p *Peer) proposeAgain(ctx actors.Context) {
	waiting := p.commands.locked
	p.commands.locked, p.commands.lockedBytes = nil, 0
	for _, c := range waiting {
		p.admit(ctx, &c)
	}
}

// isUnlocked reports whether the applied state has no locks.
func (p *Peer) isUnlocked() bool { return !p.halfApplied() && !p.locking.Locked() }

// mayProposeAgain reports whether commands are waiting although no lock is left and no step is pending. A pending step
// would lock them out again, and its release proposes them. Throttled commands also need new credit. Commands that wait
// for memory do not wait for locks, because they may be the pieces of a step.
func (p *Peer) mayProposeAgain(now time.Duration) bool {
	isStep := func(c *command) bool { return c.isStep }
	switch {
	case len(p.commands.locked) == 0:
		return false
	case p.hasGrantedCommands():
		return true
	case !p.isUnlocked() || p.commands.anyPending(isStep):
		return false
	}
	throttles, feedIsFull := p.throttle.Throttles(now), !p.feedHasRoom()
	return slices.ContainsFunc(p.commands.locked, func(c command) bool {
		keepsWaiting := throttles || c.memory == awaitingGrant || (c.awaitsFeed && feedIsFull)
		return c.admitted || !keepsWaiting
	})
}

// serveUnlocked serves the reads and the waiters that have met a lock, if no lock is left. It is called between two
// entries, because the next entry may lock again.
func (p *Peer) serveUnlocked(ctx actors.Context) {
	p.noteLocks()
	if (!p.reads.waiting(forUnlock) && p.waitlist == nil) || !p.isUnlocked() {
		return
	}
	p.serveUnlockedReads(ctx)
	if p.waitlist != nil {
		p.serveWaitlist(ctx, p.waitlist.Unlocked())
	}
}

// endLockWaits answers the commands and reads that cannot wait for a lock any longer. It returns when the next one is due.
func (p *Peer) endLockWaits(ctx actors.Context) (next time.Duration) {
	next = raft.Never
	if len(p.commands.locked) == 0 && !p.reads.waiting(forUnlock) && !p.readsAwaitMemory() {
		return next
	}
	waitEnds := func(deadline time.Duration) (message.Response, bool) {
		switch {
		case !p.running() || p.leadingTerm() == 0:
			return notLeader, true
		case p.input.Now >= deadline:
			p.locks.counts.Timeouts++
			return blocked, true
		}
		next = min(next, deadline)
		return message.Response{}, false
	}
	p.commands.locked = slices.DeleteFunc(p.commands.locked, func(c command) bool {
		limit := maxLockWait
		if !c.admitted {
			limit = maxThrottleWait
		}
		response, over := waitEnds(c.metLockAt + limit)
		if over {
			p.commands.lockedBytes -= len(c.request.Body)
			p.respond(ctx, c.client, response)
		}
		return over
	})
	p.reads.removeIf(forUnlock, func(r *read) bool {
		response, over := waitEnds(r.lockedAt + maxLockWait)
		if over {
			p.answerRead(ctx, r, response)
		}
		return over
	})
	p.reads.removeIf(forMemory, func(r *read) bool {
		deadline := r.lockedAt + maxThrottleWait
		if p.input.Now >= deadline {
			p.answerRead(ctx, r, overloaded)
		}
		return p.input.Now >= deadline
	})
	return min(next, p.notifyThrottled(ctx))
}
