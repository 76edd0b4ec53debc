package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A leader proposes a command once the command has passed all gates. This file says what the gates are, and when they are
// closed. The commands that wait at them are in the waitTable of waiting.go.

// A gate is a reason for a command to wait.
type gate uint8

// A command passes the gates in this order, and after a wait it continues with the gate at which it has waited.
const (
	logMemoryGate     gate = iota // the log or a running snapshot has no memory for the command
	subscribersGate               // the command is long and publishes, and the feed is full of undelivered messages
	movingKeysGate                // clients write faster than keys move to another partition
	lockGate                      // the command's entry has met a lock; no command stops here before it is logged
	workingMemoryGate             // the command is heavy or a piece of an upload, and its claim is not granted
	evictionGate                  // a node is full, and eviction is going to free memory
	diskSpaceGate                 // the node has to grant disk space
	gates                         // the number of gates
)

// A gateRule describes the waits at one gate.
type gateRule struct {
	reason waits.Reason
	mark   string

	// timeout limits a wait. If timesOut is set, only the commands for which it is true have that limit.
	timeout  time.Duration
	timesOut func(*waitingCommand) bool
	// passesOnTimeout lets an overdue command continue. Otherwise it is refused.
	passesOnTimeout bool
	// isFull reports whether the queue has no memory for another command.
	isFull func(*Peer, *waitQueue, *waitingCommand) bool
	// refusal answers a command that is overdue or finds the queue full. Its client sends it again.
	refusal message.Response
	notices noticeRule
	// betweenRounds resumes commands only while they would not meet a lock.
	betweenRounds bool
}

// A noticeRule says when the client of a waiting command gets notices, which keep it from repeating the command.
type noticeRule uint8

const (
	noNotices         noticeRule = iota // the timeout is shorter than the time after which a client repeats a command
	noticesOnProgress                   // while the log advances, which also restarts the timeout
	constantNotices
)

// The time limits of waits.
const (
	// briefWait is shorter than the time after which a client repeats a request.
	briefWait = 500 * time.Millisecond
	// longWait is how long a request keeps its place while its client gets notices.
	longWait = 20 * time.Second
	// maxStall is how long a request waits for a log or a link that makes no progress.
	maxStall = time.Second
	// maxEvictionStall is how long the eviction gate stays closed while the group evicts nothing.
	maxEvictionStall = 10 * time.Second
	// maxStepWait is how long a step waits for eviction. Its round may have locked all victims.
	maxStepWait = 200 * time.Millisecond
)

// blocked is the response to a request that cannot wait any longer, although its client's other requests may proceed.
var blocked = message.Response{Outcome: message.Overloaded, Body: []byte(message.Blocked)}

var gateRules = [gates]gateRule{
	logMemoryGate: {
		reason: waits.LogMemory, mark: markDelayed, notices: noticesOnProgress,
		timeout: maxStall, isFull: (*Peer).exceedsLogShare, refusal: overloaded,
	},
	subscribersGate: {
		reason: waits.Subscribers, mark: markAwaitsFeed, notices: constantNotices,
		timeout: longWait, isFull: (*Peer).exceedsQueueBytes, refusal: blocked,
	},
	movingKeysGate: {
		reason: waits.MovingKeys, mark: markThrottled, notices: constantNotices, betweenRounds: true,
		timeout: longWait, isFull: (*Peer).exceedsQueueBytes, refusal: blocked,
	},
	lockGate: {
		reason: waits.Lock, mark: markMetLock, notices: noNotices, betweenRounds: true,
		timeout: briefWait, isFull: (*Peer).exceedsQueueBytes, refusal: blocked,
	},
	workingMemoryGate: {
		reason: waits.WorkingMemory, mark: markAwaitsMemory, notices: constantNotices,
		timeout: longWait, isFull: (*Peer).exceedsQueueBytes, refusal: blocked,
	},
	evictionGate: {
		reason: waits.Eviction, mark: markAwaitedEviction, notices: constantNotices,
		timeout: maxStepWait, isFull: (*Peer).exceedsQueueBytes, refusal: blocked,
		timesOut: func(w *waitingCommand) bool { return w.isStep }, passesOnTimeout: true,
	},
	// Without a timeout, this queue would fill with copies and with commands whose sessions have expired, and these would use
	// all the space that compaction frees.
	diskSpaceGate: {
		reason: waits.DiskSpace, mark: markParked, notices: noNotices,
		timeout: briefWait, isFull: (*Peer).exceedsParkingShare, refusal: overloaded,
		timesOut: func(w *waitingCommand) bool { return w.space.For == NewGrowth },
	},
}

// receiveCommand takes a command that a client has sent. It does not overtake the commands that wait for the log, unless it
// is a release, for which these may be waiting.
func (p *Peer) receiveCommand(ctx actors.Context, q message.Request, from client) {
	c := p.newCommand(q, from)
	if p.waiting.has(logMemoryGate) && !c.isRelease {
		p.wait(ctx, &c, logMemoryGate)
		return
	}
	p.admit(ctx, &c, logMemoryGate)
}

// admit takes a command through the gates, beginning with the given one. Afterwards the command is proposed, waits at a
// gate, was answered, or was dropped as a copy.
func (p *Peer) admit(ctx actors.Context, c *command, first gate) {
	if !p.mayAccept(ctx, &c.request, c.client, c.isRelease) {
		return
	}
	if p.leadingTerm() != 0 { // any other replica rejects the proposal in its next step
		if p.refusesUpload(ctx, c) || (c.longBytes > 0 && p.dropsCopy(ctx, c)) {
			return
		}
		if g, isClosed := p.closedGate(ctx.Now(), c, first); isClosed {
			p.wait(ctx, c, g)
			return
		}
	}
	body, isAdmitted := p.admitToDisk(ctx, c)
	if !isAdmitted {
		return
	}
	if p.memoryLimits().Full && !p.expectsMemory(ctx.Now()) {
		body = p.machine.WithoutGrowth(body)
	}
	data := p.withCeiling(p.withAllowance(p.withMemoryLimit(body), c), c)
	p.propose(c, data)
	if c.isRelease {
		// Commands that directly follow a release are applied before the next step, so a busy coordinator cannot starve them.
		p.resumeAt(ctx, lockGate)
		p.resumeAt(ctx, movingKeysGate)
	}
}

// closedGate returns the gate at which a command has to wait. The command uses up the credit or the grant of the gates that
// it passes. The gate for disk space is in [Peer.admitToDisk], because it may also reduce or refuse a command.
func (p *Peer) closedGate(now time.Duration, c *command, first gate) (g gate, isClosed bool) {
	switch {
	case first <= logMemoryGate && !c.isRelease && !p.hasLogMemoryFor(c):
		return logMemoryGate, true
	case first <= subscribersGate && c.longBytes > 0 && !p.feedHasCapacity() && p.machine.HasMessages(c.request.Body):
		return subscribersGate, true
	case first <= movingKeysGate && !p.machine.Admit(c.request.Body, now):
		return movingKeysGate, true
	case first <= workingMemoryGate && !p.takeWorkingMemory(c):
		return workingMemoryGate, true
	case first <= evictionGate && !c.isBlocking() && p.awaitsEviction(now) && p.machine.AddsData(c.request.Body):
		return evictionGate, true
	}
	return 0, false
}

// nextToResume returns the position of the oldest command in a gate's queue for which the gate is open now, or -1.
func (p *Peer) nextToResume(now time.Duration, g gate) int {
	queue := p.waiting.queues[g].commands
	if len(queue) == 0 {
		return -1
	}
	var isOpen bool
	switch g {
	case logMemoryGate:
		isOpen = p.hasLogMemoryFor(&queue[0].command)
	case subscribersGate:
		isOpen = p.feedHasCapacity()
	case movingKeysGate:
		isOpen = !p.machine.Throttles(now)
	case lockGate: // its only condition is betweenRounds
		isOpen = true
	case workingMemoryGate: // each upload has a claim of its own
		return slices.IndexFunc(queue, func(w *waitingCommand) bool { return p.hasMemoryFor(&w.command) })
	case evictionGate:
		isOpen = !p.awaitsEviction(now)
	case diskSpaceGate: // only the node's answer opens it: see [Peer.receiveSpaceAnswer]
	}
	if !isOpen {
		return -1
	}
	return 0
}

// maxQueueBytes limits the memory of the commands at one gate, unless the node's working memory sets a lower limit.
const maxQueueBytes = 32 << 20

// maxWaitingBytes returns the size from which the queue of a gate is full.
func (p *Peer) maxWaitingBytes() int { return p.queueBytes(2*maxQueueBytes) / 2 }

func (p *Peer) exceedsQueueBytes(q *waitQueue, _ *waitingCommand) bool {
	return q.bytes >= p.maxWaitingBytes()
}

// exceedsLogShare limits only commands from other nodes, because the router of this node accounts for its own. Short
// commands have a reserve, so that long commands cannot shut them out.
func (p *Peer) exceedsLogShare(q *waitQueue, w *waitingCommand) bool {
	limits := &p.memory.limits
	switch {
	case !w.isRemote:
		return false
	case w.longBytes > 0:
		return q.remoteBytes >= limits.Waiting || limits.WaitingFull
	}
	return q.remoteBytes >= limits.Waiting && q.shortRemoteBytes >= limits.Waiting/8
}

func (p *Peer) exceedsParkingShare(*waitQueue, *waitingCommand) bool { return p.isParkingFull() }
