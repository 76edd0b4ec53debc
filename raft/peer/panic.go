package peer

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A panic of the state machine stops its replica, and the node's other replicas continue. The entry is neither rolled back
// nor skipped, because a binary without the bug would replay it with another result. Nothing is recorded on disk, so each
// restart tries the entry again.
//
// While all replicas of a partition are stopped, its commands fail after five seconds, and SUBSCRIBE takes several seconds. The
// standalone port and Sentinel failover keep working.

// Panicked reports to a peer's owner that the replica has stopped because of a panic.
type Panicked struct {
	Group raft.GroupID
	// Entry is the index of the entry that was being applied, or zero.
	Entry        raft.Index
	Value, Stack string
}

// String omits the stack, whose addresses differ from run to run.
func (m Panicked) String() string { return fmt.Sprintf("Panicked at entry %d", m.Entry) }

// A brokenInvariant is the value with which the peer's own assertions panic. Such a panic ends the node.
type brokenInvariant string

// containPanic is deferred by each call of the runtime in which the peer may send messages.
func (p *Peer) containPanic(ctx actors.Context) {
	if value := recover(); value != nil {
		p.recordPanic(value)
		p.stopAfterPanic(ctx)
	}
}

// postponePanic is containPanic for a call that may send nothing. The replica stops with its next message.
func (p *Peer) postponePanic() {
	if value := recover(); value != nil {
		p.recordPanic(value)
	}
}

// recordPanic must be called while the stack of the panic exists. It passes on the panics of the consensus code.
func (p *Peer) recordPanic(value any) {
	_, isBroken := value.(brokenInvariant)
	isInRaft := p.ctx != nil
	if isBroken || isInRaft {
		panic(value)
	}
	text, stack, _ := strings.Cut(fmt.Sprint(value), "\n") // a job adds the stack of its coroutine
	if !strings.HasPrefix(stack, "goroutine ") {
		stack += string(debug.Stack())
	}
	p.panicked = &Panicked{Group: p.config.Group, Entry: p.applying, Value: text, Stack: stack}
}

// withTime is [Expiring.WithTime]. Raft calls it, but its panics belong to the state machine.
func (p *Peer) withTime(command []byte, stamp, now raft.Stamp) []byte {
	ctx := p.ctx
	p.ctx = nil
	command = p.machine.WithTime(command, stamp, now)
	p.ctx = ctx
	return command
}

func (p *Peer) stopAfterPanic(ctx actors.Context) {
	report := *p.panicked
	p.panicked = nil
	ctx.Mark(markPanicked)
	ctx.Log().Error("a replica has panicked; please report this", p.config.Label, "panic", report.Value, "stack", report.Stack)
	ctx.Send(p.config.Owner, report)
	reason := p.describePanic(report)
	p.discardMachine(ctx)
	p.stop(ctx, reason)
}

// describePanic leaves out the panic's message. It may contain keys or values, and the HTTP port shows the description.
func (p *Peer) describePanic(report Panicked) string {
	const advice = "see the node's log and docs/operate/recovery.md#after-a-panic"
	switch {
	case report.Entry != 0:
		return fmt.Sprintf("it panicked while applying entry %d: %s", report.Entry, advice)
	case p.replica == nil:
		return fmt.Sprintf("it panicked while loading its snapshot of entry %d: %s", p.config.State.Snapshot.Index, advice)
	}
	return fmt.Sprintf("it panicked after entry %d: restart the node, or %s", p.applied, advice)
}

// discardMachine ends all use of a state machine that may be inconsistent, and may therefore panic again at each step.
func (p *Peer) discardMachine(ctx actors.Context) {
	remains := new(droppedState)
	ignorePanic(p.cancelJob)
	ignorePanic(p.cancelDigest)
	ignorePanic(func() { p.abortCapture(ctx) })
	ignorePanic(func() { p.closeWaitlist(ctx) })
	ignorePanic(func() { remains.summary = p.machine.Summary() })
	p.backlog.job, p.capture.stage, p.capture.current = runningJob{}, captureIdle, nil
	p.setMachine(remains)
}

func ignorePanic(f func()) {
	defer func() { _ = recover() }()
	f()
}
