package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
)

// waitTable owns all commands that wait at a gate. Each gate has its own queue, because in a single line a command that
// waits for disk space would hold up a release. Only a leader has waiting commands, and none of them may take effect.
type waitTable struct {
	queues       [gates]waitQueue
	count        int           // the number of commands in all queues
	nextDeadline time.Duration // no command is overdue before then, if any waits
	meter        waits.Meter   // it also covers reads: see [Peer.meterWaits]
}

// A waitQueue holds the commands at one gate.
type waitQueue struct {
	commands []*waitingCommand // the oldest first

	bytes            int // the length of the commands
	remoteBytes      int // the part of bytes that came from other nodes
	shortRemoteBytes int // the part of remoteBytes that is in short commands
}

// A waitingCommand is a command in the queue of a gate.
type waitingCommand struct {
	command
	gate     gate
	deadline time.Duration // or [raft.Never]
	isRemote bool
	space    SpaceRequest // what it needs at the diskSpaceGate
}

// has reports whether any command waits at a gate.
func (t *waitTable) has(g gate) bool { return len(t.queues[g].commands) > 0 }

// any reports whether f is true for a command at any gate.
func (t *waitTable) any(f func(*waitingCommand) bool) bool {
	for g := range gates {
		if slices.ContainsFunc(t.queues[g].commands, f) {
			return true
		}
	}
	return false
}

// account adds a command to the sums, or subtracts it if sign is -1.
func (t *waitTable) account(w *waitingCommand, sign int) {
	q, bytes := &t.queues[w.gate], sign*len(w.request.Body)
	t.count += sign
	q.bytes += bytes
	if w.isRemote {
		q.remoteBytes += bytes
		if w.longBytes == 0 {
			q.shortRemoteBytes += bytes
		}
	}
}

func (t *waitTable) add(w *waitingCommand) {
	if t.count == 0 {
		t.nextDeadline = raft.Never
	}
	t.nextDeadline = min(t.nextDeadline, w.deadline)
	t.queues[w.gate].commands = append(t.queues[w.gate].commands, w)
	t.account(w, 1)
}

// take removes the command at a position of a gate's queue.
func (t *waitTable) take(g gate, position int) *waitingCommand {
	q := &t.queues[g]
	w := q.commands[position]
	copy(q.commands[1:], q.commands[:position])
	q.commands[0] = nil
	q.commands = q.commands[1:]
	t.account(w, -1)
	return w
}

// takeOverdue removes the commands whose deadline is now or earlier. At [raft.Never], that is all of them.
func (t *waitTable) takeOverdue(now time.Duration) (overdue []*waitingCommand) {
	t.nextDeadline = raft.Never
	for g := range gates {
		t.queues[g].commands = slices.DeleteFunc(t.queues[g].commands, func(w *waitingCommand) bool {
			if now < w.deadline {
				t.nextDeadline = min(t.nextDeadline, w.deadline)
				return false
			}
			t.account(w, -1)
			overdue = append(overdue, w)
			return true
		})
	}
	return overdue
}

// wait makes a command wait at a gate, or refuses it if the gate's queue is full.
func (p *Peer) wait(ctx actors.Context, c *command, g gate) {
	p.enqueue(ctx, &waitingCommand{command: *c, gate: g})
}

// enqueue is [Peer.wait] for a prepared record. No other function adds to a queue.
func (p *Peer) enqueue(ctx actors.Context, w *waitingCommand) {
	rule, q, now := &gateRules[w.gate], &p.waiting.queues[w.gate], ctx.Now()
	isCopy := func(other *waitingCommand) bool { return other.isCopyOf(&w.command) }
	if w.longBytes > 0 && rule.notices != noNotices && slices.ContainsFunc(q.commands, isCopy) {
		return // the notices and the response for the earlier copy serve both
	}
	w.isRemote = w.Ref.Node != ctx.Self().Node
	if len(q.commands) >= p.config.MaxPending || rule.isFull(p, q, w) {
		if rule.notices == constantNotices { // it must not time out because it has to wait at its client instead
			w.SendWorking(ctx, p.status.Leader)
		}
		p.refuseWaiting(ctx, w)
		return
	}
	markGate(ctx, rule)
	p.waiting.meter.Begin(rule.reason, now)
	w.since, w.deadline = now, raft.Never
	if rule.timesOut == nil || rule.timesOut(w) {
		w.deadline = now + rule.timeout
	}
	if w.gate == lockGate { // a command that meets one lock after another must not outlast the timeout either
		w.deadline = w.firstLockAt + rule.timeout
	}
	p.waiting.add(w)
}

// refuseWaiting answers a command that can wait no longer.
func (p *Peer) refuseWaiting(ctx actors.Context, w *waitingCommand) {
	if w.gate == lockGate {
		p.locks.counts.Timeouts++
	}
	p.respond(ctx, w.client, gateRules[w.gate].refusal)
}

// mayResume reports whether a gate has opened for a waiting command.
func (p *Peer) mayResume(now time.Duration, g gate) bool {
	return p.nextToResume(now, g) >= 0 && (!gateRules[g].betweenRounds || p.isBetweenRounds())
}

// mayResumeAny reports whether any gate has opened for a waiting command.
func (p *Peer) mayResumeAny(now time.Duration) bool {
	for g := gate(0); p.waiting.count > 0 && g < gates; g++ {
		if p.mayResume(now, g) {
			return true
		}
	}
	return false
}

// resumeCommands lets commands continue whose gates have opened. Those that have come furthest go first.
func (p *Peer) resumeCommands(ctx actors.Context) {
	for g := gates; p.waiting.count > 0 && g > 0; g-- {
		if p.mayResume(ctx.Now(), g-1) {
			p.resumeAt(ctx, g-1)
		}
	}
}

// resumeAt lets the commands at a gate continue, as long as the gate is open.
func (p *Peer) resumeAt(ctx actors.Context, g gate) {
	for range len(p.waiting.queues[g].commands) {
		position := p.nextToResume(ctx.Now(), g)
		if position < 0 {
			return
		}
		p.admit(ctx, &p.waiting.take(g, position).command, g)
	}
}

// endOverdueCommands refuses the overdue commands or lets them continue, as the rule of their gate says.
func (p *Peer) endOverdueCommands(ctx actors.Context) {
	if p.waiting.count == 0 || ctx.Now() < p.waiting.nextDeadline {
		return
	}
	for _, w := range p.waiting.takeOverdue(ctx.Now()) {
		if gateRules[w.gate].passesOnTimeout {
			p.admit(ctx, &w.command, w.gate+1)
		} else {
			p.refuseWaiting(ctx, w)
		}
	}
}

// abandonWaiting answers all waiting commands, because the replica has stopped or no longer leads.
func (p *Peer) abandonWaiting(ctx actors.Context) {
	if p.waiting.count > 0 {
		for _, w := range p.waiting.takeOverdue(raft.Never) {
			p.respond(ctx, w.client, notLeader)
		}
	}
}

// endWaits answers the reads that have waited too long for a lock or for memory, and the requests that only a leader can keep.
// It returns when the next read or command is overdue.
func (p *Peer) endWaits(ctx actors.Context) (next time.Duration) {
	if p.leadingTerm() == 0 {
		p.abandonWaiting(ctx)
		p.reads.removeIf(forUnlock, func(r *read) bool {
			p.refuseRead(ctx, r)
			return true
		})
	}
	next = raft.Never
	if p.waiting.count > 0 {
		next = p.waiting.nextDeadline
	}
	endOverdue := func(reason waitReason, timeout time.Duration, refusal message.Response) (ended uint64) {
		p.reads.removeIf(reason, func(r *read) bool {
			if deadline := r.since + timeout; p.input.Now < deadline {
				next = min(next, deadline)
				return false
			}
			ended++
			p.answerRead(ctx, r, refusal)
			return true
		})
		return ended
	}
	p.locks.counts.Timeouts += endOverdue(forUnlock, gateRules[lockGate].timeout, blocked)
	endOverdue(forMemory, gateRules[workingMemoryGate].timeout, overloaded)
	return next
}

// meterWaits records how many commands and reads wait for each reason at the end of a turn.
func (p *Peer) meterWaits(now time.Duration) {
	var counts [waits.Reasons]int
	for g := range gates {
		counts[gateRules[g].reason] = len(p.waiting.queues[g].commands)
	}
	counts[waits.Lock] += len(p.reads.queues[forUnlock])
	counts[waits.WorkingMemory] += len(p.reads.queues[forMemory])
	counts[waits.SlowLink] = len(p.reads.queues[forLink])
	if p.readsAwaitDownloads() {
		counts[waits.WorkingMemory] += len(p.reads.queues[forSlowTurn])
	}
	if p.awaitsPermit() {
		counts[waits.WorkingMemory] += 1 + p.requestsBehindLongJob(now)
	} else {
		counts[waits.LongCommand] = p.requestsBehindLongJob(now)
	}
	for reason, count := range counts {
		p.waiting.meter.Set(waits.Reason(reason), count, now)
	}
}
