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

// lockStatus is what a peer reports about locks.
type lockStatus struct {
	counts   message.Locks
	locked   bool
	lockedAt time.Duration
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
	// maxLockWaitBytes limits the memory of the locked commands.
	maxLockWaitBytes = 64 << 20
)

// blocked is the response to a request that cannot wait for a lock any longer.
var blocked = message.Response{Outcome: message.Overloaded, Body: []byte(message.Blocked)}

// awaitRelease keeps a command that has met a lock.
func (p *Peer) awaitRelease(ctx actors.Context, c client) {
	if !c.metLock {
		c.metLock, c.metLockAt = true, p.input.Now
		p.locks.counts.Waits++
	}
	ctx.Mark(markMetLock)
	if len(p.commands.locked) >= p.config.MaxPending || p.commands.lockedBytes >= p.config.Scale.Bytes(maxLockWaitBytes) {
		p.locks.counts.Timeouts++
		p.respond(ctx, c, blocked)
		return
	}
	p.commands.locked = append(p.commands.locked, c)
	p.commands.lockedBytes += len(c.command)
}

// proposeAgain proposes the locked commands. If they directly follow a release, they are applied before the next step,
// so a busy coordinator cannot starve them.
func (p *Peer) proposeAgain(ctx actors.Context) {
	waiting := p.commands.locked
	p.commands.locked, p.commands.lockedBytes = nil, 0
	for _, c := range waiting {
		p.receiveRequest(ctx, message.Request{Body: c.command}, c)
	}
}

// isUnlocked reports whether the applied state has no locks.
func (p *Peer) isUnlocked() bool { return !p.halfApplied() && !p.locking.Locked() }

// mayProposeAgain reports whether commands are waiting although no lock is left and no step is pending. A pending step
// would lock them out again, and its release proposes them.
func (p *Peer) mayProposeAgain() bool {
	isStep := func(c *client) bool { return c.isStep }
	return len(p.commands.locked) > 0 && p.isUnlocked() && !p.commands.anyPending(isStep)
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
	if len(p.commands.locked) == 0 && !p.reads.waiting(forUnlock) {
		return next
	}
	waitEnds := func(since time.Duration) (message.Response, bool) {
		switch {
		case !p.running() || p.leadingTerm() == 0:
			return notLeader, true
		case p.input.Now >= since+maxLockWait:
			p.locks.counts.Timeouts++
			return blocked, true
		}
		next = min(next, since+maxLockWait)
		return message.Response{}, false
	}
	p.commands.locked = slices.DeleteFunc(p.commands.locked, func(c client) bool {
		response, over := waitEnds(c.metLockAt)
		if over {
			p.commands.lockedBytes -= len(c.command)
			p.respond(ctx, c, response)
		}
		return over
	})
	p.reads.removeIf(forUnlock, func(r *read) bool {
		response, over := waitEnds(r.lockedAt)
		if over {
			p.answerRead(ctx, r, response)
		}
		return over
	})
	return next
}
