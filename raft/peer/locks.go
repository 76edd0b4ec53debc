package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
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

// A Throttling [Locking] state machine can make its leader delay commands before they enter the log. They wait at the
// gate for moving keys.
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
	if w := &p.locks; !p.halfApplied() && p.machine.Locked() != w.locked {
		w.locked, w.lockedAt = !w.locked, p.input.Now
	}
}

// awaitRelease keeps a command whose entry has met a lock.
func (p *Peer) awaitRelease(ctx actors.Context, c *command) {
	if c.firstLockAt == 0 {
		c.firstLockAt = ctx.Now()
		p.locks.counts.Waits++
	}
	p.wait(ctx, c, lockGate)
}

// isUnlocked reports whether the applied state has no locks.
func (p *Peer) isUnlocked() bool { return !p.halfApplied() && !p.machine.Locked() }

// isBetweenRounds reports whether no lock is left and no step is pending. A pending step would lock out the commands that are
// proposed now, and its release resumes them.
func (p *Peer) isBetweenRounds() bool {
	return p.isUnlocked() && !p.commands.anyPending(func(c *command) bool { return c.isStep })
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
