package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A leader delays new commands while its log or its snapshot has no memory for them: see [LogLimits]. They wait in the order
// of their arrival, and their clients get notices as long as the replica makes progress.

// A delayedCommand waits for memory.
type delayedCommand struct {
	command
	isRemote bool
	noticeAt time.Duration // see [noticeRound.notify]
}

// delayQueue holds the delayed commands.
type delayQueue struct {
	list        []delayedCommand
	remoteBytes int // the size of those from other nodes; the router of this node accounts for its own
	shortBytes  int // the part of remoteBytes that is in short commands
	proposed    int // the size of the commands that were let in since the last step

	progress   uint64 // [Peer.progress] at the last check
	progressAt time.Duration
	nextNotice time.Duration
}

// maxStall is how long delayed commands wait without any progress, before their clients are asked to send them again.
const maxStall = time.Second

// receiveOrDelay takes a command that has just arrived.
func (p *Peer) receiveOrDelay(ctx actors.Context, c *command) {
	d, length := &p.delayed, len(c.request.Body)
	if p.leadingTerm() == 0 || (len(d.list) == 0 && p.hasRoomForCommand(length)) || c.isRelease {
		d.proposed += length
		p.admit(ctx, c)
		return
	}
	p.delay(ctx, c)
}

// hasRoomForCommand reports whether a command of that length may enter the log now. A busy node still lets in one short
// command at a time, so that large writes to one partition do not hold up the others.
func (p *Peer) hasRoomForCommand(length int) bool {
	limits, pending := &p.memory.limits, p.memory.log.Undelivered+p.delayed.proposed
	switch {
	case limits.Pending == 0:
		return true
	case p.captureExcess() > 0:
		return false
	case limits.PendingFull:
		return pending == 0 && length <= p.config.Scale.Bytes(longCommandBytes)
	}
	return pending == 0 || pending+length <= limits.Pending
}

// delay queues a command, unless a copy of it is waiting or the queue is full.
func (p *Peer) delay(ctx actors.Context, c *command) {
	d := &p.delayed
	isCopy := func(w delayedCommand) bool { return w.isCopyOf(c) }
	w := delayedCommand{command: *c, isRemote: c.Ref.Node != ctx.Self().Node}
	if c.longBytes > 0 && slices.ContainsFunc(d.list, isCopy) {
		return
	}
	if !p.mayDelay(&w) {
		p.respond(ctx, c.client, overloaded)
		return
	}
	ctx.Mark(markDelayed)
	if len(d.list) == 0 {
		d.progress, d.progressAt, d.nextNotice = p.progress(), ctx.Now(), ctx.Now()+noticeInterval
	}
	d.list = append(d.list, w)
	d.count(&w, 1)
}

// mayDelay reports whether the queue has room for a command. Short commands from other nodes have a reserve, so that long
// commands cannot shut them out.
func (p *Peer) mayDelay(w *delayedCommand) bool {
	d, limits := &p.delayed, &p.memory.limits
	switch {
	case len(d.list) >= p.config.MaxPending:
		return false
	case !w.isRemote:
		return true
	case w.longBytes > 0:
		return d.remoteBytes < limits.Waiting && !limits.WaitingFull
	}
	return d.remoteBytes < limits.Waiting || d.shortBytes < limits.Waiting/8
}

// count adds a command to the sums, or subtracts it if sign is -1.
func (d *delayQueue) count(w *delayedCommand, sign int) {
	if !w.isRemote {
		return
	}
	d.remoteBytes += sign * len(w.request.Body)
	if w.longBytes == 0 {
		d.shortBytes += sign * len(w.request.Body)
	}
}

// mayResume reports whether the first delayed command may enter the log.
func (p *Peer) mayResume() bool {
	return len(p.delayed.list) > 0 && p.hasRoomForCommand(len(p.delayed.list[0].request.Body))
}

// resumeDelayed passes on the delayed commands for which there is room.
func (p *Peer) resumeDelayed(ctx actors.Context) {
	d := &p.delayed
	for p.mayResume() {
		w := d.list[0]
		d.list[0] = delayedCommand{}
		d.list, d.progressAt = d.list[1:], ctx.Now()
		d.count(&w, -1)
		d.proposed += len(w.request.Body)
		p.admit(ctx, &w.command)
	}
}

// rejectDelayed answers all delayed commands, which have had no effect.
func (p *Peer) rejectDelayed(ctx actors.Context, r message.Response) {
	for _, w := range p.delayed.list {
		p.respond(ctx, w.client, r)
	}
	p.delayed.list, p.delayed.remoteBytes, p.delayed.shortBytes = nil, 0, 0
}

// notifyDelayed keeps the clients of delayed commands waiting, or ends their wait. It returns when it has to be called again.
func (p *Peer) notifyDelayed(ctx actors.Context) time.Duration {
	d, now := &p.delayed, p.input.Now
	if len(d.list) == 0 {
		return raft.Never
	}
	if p.leadingTerm() == 0 {
		p.rejectDelayed(ctx, notLeader)
		return raft.Never
	}
	if now < d.nextNotice {
		return d.nextNotice
	}
	switch entriesMove := now-p.slowCommands.movedAt <= noticeInterval; {
	case p.progress() != d.progress || p.halfApplied() || entriesMove:
		d.progress, d.progressAt = p.progress(), now
		round := newNoticeRound(ctx, p.status.Leader)
		for i := range d.list {
			round.notify(d.list[i].client.ReturnAddress, &d.list[i].noticeAt)
		}
	case now-d.progressAt >= maxStall:
		p.rejectDelayed(ctx, overloaded)
		return raft.Never
	}
	d.nextNotice = now + noticeInterval
	return d.nextNotice
}

// progress returns a number that changes while the replica makes room for commands.
func (p *Peer) progress() uint64 {
	if c := p.snapshots.capturing; c != nil {
		return uint64(p.applied) + uint64(c.pieces)
	}
	return uint64(p.applied)
}
