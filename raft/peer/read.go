package peer

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A read is a query that has not been answered yet. The package comment lists its stages.
type read struct {
	number       uint64 // identifies it in [raft.Input.Reads]
	client       client
	query        []byte
	atFollower   bool          // see [message.Request.AtFollower]
	replyBytes   int           // see [message.Request.ReplyBytes]
	notify       uint64        // see [message.Request.Notify]
	reached      raft.Stamp    // the session's position, or zero
	hold         time.Duration // see [message.Request.Hold]
	linearizable bool
	at           raft.Stamp    // the wall clock at its first attempt, or zero
	since        time.Duration // when it began to wait for a closed stamp, for a lock, for memory or for its link
	noticeAt     time.Duration // see [noticeRound.notify]
	heldBytes    int           // the length of its result, if it has waited for its link
}

// inSession reports whether r is a session read, which any replica may answer.
func (r *read) inSession() bool { return r.reached != 0 && !r.linearizable }

// isProbe reports whether r has no query, and only measures the replica's latency.
func (r *read) isProbe() bool { return len(r.query) == 0 }

// A waitReason says why a read cannot be answered yet.
type waitReason int

const (
	forClosedStamp waitReason = iota // the applied state is not closed up to the session's position
	forLeadership                    // Raft has not confirmed that the state is current
	forBacklog                       // committed entries or earlier reads come first
	forSlowTurn                      // the read is slow, so quick reads may overtake it
	forUnlock                        // a key is locked
	forExpiry                        // a key is past its TTL, and only an entry can delete it
	forMemory                        // the read has exceeded its first allowance
	forLink                          // the result is long, and the link to the client is backed up
	waitReasons                      // the number of reasons
)

// A readEvent makes a read wait for another reason. The package comment has the table of events.
type readEvent int

const (
	arrived readEvent = iota
	stampClosed
	leadershipConfirmed
	foundSlow
	jobCancelled
	metLock
	metExpiredKey
	tickAnswered
	neededMemory
	metFullLink
	linkCleared
)

// moveRead chooses what a read waits for after an event, and puts the read into that queue. The caller has taken it out
// of its last queue. No other function adds to a queue.
func (p *Peer) moveRead(r *read, e readEvent) {
	var reason waitReason
	switch {
	case e == arrived && (r.inSession() || r.reached > max(p.sessions.closed, p.appliedStamp)):
		reason = forClosedStamp
	case e == arrived, e == stampClosed && (r.linearizable || !p.servesSessions()):
		reason = forLeadership
	case e == stampClosed, e == leadershipConfirmed, e == tickAnswered:
		reason = forBacklog
	case e == foundSlow, e == jobCancelled:
		reason = forSlowTurn
	case e == metFullLink:
		reason = forLink
	case e == linkCleared:
		reason = forBacklog
	case e == metLock:
		reason = forUnlock
	case e == metExpiredKey:
		reason = forExpiry
	case e == neededMemory:
		reason = forMemory
	default:
		broken("unknown read event %d", e)
	}
	p.reads.queues[reason] = append(p.reads.queues[reason], r)
}

// readTable owns all unanswered reads. Each is in exactly one queue, unless the replica is confirming it or it runs as
// the peer's job. A turn visits a queue only if the reason for waiting may have ended.
type readTable struct {
	byNumber   map[uint64]*read
	lastNumber uint64
	queues     [waitReasons][]*read // the oldest first
}

// waitlistFlag marks the number of the linearizable read that confirms new waiters. The other bits are the waitlist's term.
// That read passes through the queues like any other, but it has no client, and is not in readTable.byNumber.
const waitlistFlag = 1 << 63

func waitlistReadNumber(term raft.Term) uint64 { return waitlistFlag | uint64(term) }

func (r *read) isForWaitlist() bool { return r.number&waitlistFlag != 0 }

// find returns the read with a number that the replica has returned.
func (t *readTable) find(number uint64) *read {
	if number&waitlistFlag != 0 {
		return &read{number: number}
	}
	r := t.byNumber[number]
	assert(r != nil, "the replica returned a read that is not pending")
	return r
}

// waiting reports whether any read waits for a reason.
func (t *readTable) waiting(reason waitReason) bool { return len(t.queues[reason]) > 0 }

// removeIf takes the reads for which leaves returns true out of a queue. The function must pass these reads on or
// answer them.
func (t *readTable) removeIf(reason waitReason, leaves func(*read) bool) {
	if t.waiting(reason) {
		t.queues[reason] = slices.DeleteFunc(t.queues[reason], leaves)
	}
}

// all returns the unanswered reads in the order of their arrival.
func (t *readTable) all() (reads []*read) {
	for _, r := range t.byNumber { // any order: sorted below
		reads = append(reads, r)
	}
	slices.SortFunc(reads, func(a, b *read) int { return cmp.Compare(a.number, b.number) })
	return reads
}

// receiveRead accepts a query.
func (p *Peer) receiveRead(ctx actors.Context, q *message.Request, c client) {
	if !p.mayAccept(ctx, q, c, false) {
		return
	}
	p.reads.lastNumber++
	r := &read{number: p.reads.lastNumber, client: c, query: q.Body, atFollower: q.AtFollower, replyBytes: q.ReplyBytes, notify: q.Notify}
	if p.features.sequential {
		r.reached, r.linearizable = max(q.Reached, q.Close), q.Reached == 0
	}
	if r.inSession() {
		r.since, r.hold = ctx.Now(), min(q.Hold, maxHold)
	}
	p.reads.byNumber[r.number] = r
	p.moveRead(r, arrived)
}

// submitReads asks the replica's next step for what reads wait for: a closed stamp, or a confirmation of leadership.
func (p *Peer) submitReads() {
	p.input.Closing = p.servesSessions()
	for _, r := range p.reads.queues[forClosedStamp] {
		if !p.hasReached(r.reached) {
			p.input.Close = max(p.input.Close, r.reached)
		}
	}
	p.reads.removeIf(forLeadership, func(r *read) bool {
		if r.atFollower {
			p.input.FollowerReads = append(p.input.FollowerReads, r.number)
		} else {
			p.input.Reads = append(p.input.Reads, r.number)
		}
		return true
	})
}

// releaseSessionReads records the closed stamp of a step, and moves the session reads that it covers. A follower keeps
// the other session reads only while it has committed entries to apply, or for as long as their clients have asked. It
// returns when the first of these holds ends.
func (p *Peer) releaseSessionReads(ctx actors.Context, closed raft.Stamp) (deadline time.Duration) {
	deadline = raft.Never
	applying := len(p.backlog.entries) > 0
	if !applying {
		p.sessions.closed = closed
	}
	p.reads.removeIf(forClosedStamp, func(r *read) bool {
		switch {
		case p.hasReached(r.reached):
			if r.inSession() && (r.hold > 0 || p.input.Now > r.since+announceInterval) {
				p.keepAnnouncing()
			}
			p.moveRead(r, stampClosed)
		case p.leadingTerm() != 0 || applying:
			return false
		case p.input.Now < r.since+r.hold:
			deadline = min(deadline, r.since+r.hold)
			return false
		default:
			p.redirectSessionRead(ctx, r)
		}
		return true
	})
	return deadline
}

// serveReads takes the reads that a step has confirmed, and runs reads for one turn. Slow reads and quick reads each get
// the effort of a turn. Slow reads are set aside only when one turn was not enough for all reads, so the usual turn
// does not classify them.
func (p *Peer) serveReads(ctx actors.Context, confirmed []uint64) {
	for _, number := range confirmed {
		p.moveRead(p.reads.find(number), leadershipConfirmed)
	}
	if !p.hasWork() {
		return
	}
	continued := p.backlog.job.read != nil
	if continued {
		p.continueRead(ctx)
	}
	if len(p.backlog.entries) == 0 {
		if p.reads.waiting(forSlowTurn) || continued {
			p.setSlowReadsAside()
		}
		// The turn in which a job ends begins no other, so that entries which are about to arrive get their turn.
		if !continued && p.mayRunHeavyRead() {
			p.runHeavyRead(ctx)
		}
		if !continued {
			p.serveQueue(ctx, forSlowTurn)
		}
		p.serveQueue(ctx, forBacklog)
		p.setSlowReadsAside()
	}
	p.reportMachine(ctx)
}

// serveQueue runs the reads of a queue for the effort of one turn. It stops at a slow read while a job is running, or
// while downloads take too much memory.
func (p *Peer) serveQueue(ctx actors.Context, reason waitReason) {
	served := 0
	enough := p.machine.Effort() + turnEffort
	for _, r := range p.reads.queues[reason] {
		if p.machine.Effort() >= enough {
			break
		}
		onlyQuick := p.backlog.job.Job != nil || p.downloadsFull()
		if onlyQuick && (reason == forSlowTurn || !p.machine.Quick(r.query)) {
			break
		}
		p.runRead(ctx, r)
		served++
	}
	p.reads.queues[reason] = slices.Delete(p.reads.queues[reason], 0, served)
}

// setSlowReadsAside moves the slow reads out of the way of the quick reads.
func (p *Peer) setSlowReadsAside() {
	p.reads.removeIf(forBacklog, func(r *read) bool {
		slow := !p.machine.Quick(r.query)
		if slow {
			p.moveRead(r, foundSlow)
		}
		return slow
	})
}

// serveUnlockedReads runs the reads that have met a lock, until one of them becomes a job. No lock is left.
func (p *Peer) serveUnlockedReads(ctx actors.Context) {
	queue := &p.reads.queues[forUnlock]
	for len(*queue) > 0 && p.backlog.job.Job == nil {
		r := (*queue)[0]
		(*queue)[0] = nil
		*queue = (*queue)[1:]
		p.runRead(ctx, r)
	}
}

// retryExpiredReads moves the reads that have waited for a tick.
func (p *Peer) retryExpiredReads() {
	p.reads.removeIf(forExpiry, func(r *read) bool {
		p.moveRead(r, tickAnswered)
		return true
	})
}

// runRead passes a read to the state machine.
func (p *Peer) runRead(ctx actors.Context, r *read) {
	now, mayDecide := p.replica.TimeOfDay(), p.leadingTerm() != 0 || r.inSession()
	if !mayDecide && r.atFollower {
		now = p.replica.LeaderTime()
		mayDecide = now != 0
	}
	switch {
	case r.isForWaitlist():
		p.confirmWaiters(ctx, r)
	case !p.features.expiring:
		p.finishRead(ctx, r, p.machine.Read(r.query, p.appliedStamp), true)
	case !mayDecide: // only a leader's clock may decide what has expired
		p.refuseRead(ctx, r)
	case p.pageWaitsForLink(ctx, r):
		p.beginReadWait(r, metFullLink, waits.SlowLink)
	default:
		// A read keeps the time of its first attempt. Otherwise, keys that keep expiring would starve it.
		if r.at == 0 || now < r.at {
			r.at = now
		}
		p.allowRead(r)
		if j := p.machine.StartRead(r.query, r.at); j != nil {
			p.beginJob(j, r)
			p.continueRead(ctx)
			return
		}
		result, ok := p.machine.ReadAt(r.query, r.at)
		p.finishRead(ctx, r, result, ok)
	}
}

// finishRead answers a read that has run, or makes it wait again. As in [Expiring.ReadAt], ok is false if the read has
// met an expired key.
func (p *Peer) finishRead(ctx actors.Context, r *read, result []byte, ok bool) {
	isTooLong := r.replyBytes > 0 && len(result) > r.replyBytes
	if r.notify != 0 && len(result) > 2*r.heldBytes { // it has waited for a much shorter page, if at all
		r.heldBytes = 0
	}
	switch {
	case ok && p.machine.NeedsMemory(result):
		ctx.Mark(markReadAwaitsMemory)
		p.beginReadWait(r, neededMemory, waits.WorkingMemory)
	case ok && !isTooLong && p.waitsForLink(ctx, r, len(result)):
		p.beginReadWait(r, metFullLink, waits.SlowLink)
	case ok && !p.machine.MetLock(result):
		response := message.Response{Outcome: message.Done, Body: result}
		if isTooLong {
			response.Body, response.Length = nil, len(result)
		}
		if r.inSession() {
			response.Observed = p.recordSessionRead(r.isProbe())
		}
		if r.atFollower && p.leadingTerm() == 0 {
			ctx.Mark(markFollowerRead)
		}
		p.answerRead(ctx, r, response)
		if r.notify != 0 {
			p.registerMirror(ctx, r)
		}
	case r.inSession() && p.leadingTerm() == 0:
		// Only the leader can propose a tick, and it learns of a release sooner.
		p.redirectSessionRead(ctx, r)
	case r.atFollower && p.leadingTerm() == 0:
		p.refuseRead(ctx, r)
	case ok:
		p.locks.counts.Waits++
		p.beginReadWait(r, metLock, waits.Lock)
	default:
		p.moveRead(r, metExpiredKey)
	}
}

// beginReadWait moves a read into a queue whose waits are limited and counted.
func (p *Peer) beginReadWait(r *read, e readEvent, reason waits.Reason) {
	r.since = p.input.Now
	p.waiting.meter.Begin(reason, r.since)
	p.moveRead(r, e)
}

// answerRead ends a read that is in no queue. No other function removes a read from the table.
func (p *Peer) answerRead(ctx actors.Context, r *read, response message.Response) {
	assert(p.reads.byNumber[r.number] == r, "a read is answered twice")
	delete(p.reads.byNumber, r.number)
	p.respond(ctx, r.client, response)
}

// refuseRead sends the client of a read to the leader.
func (p *Peer) refuseRead(ctx actors.Context, r *read) {
	p.answerRead(ctx, r, notLeader)
}

// redirectSessionRead is refuseRead for a session read that a follower cannot answer.
func (p *Peer) redirectSessionRead(ctx actors.Context, r *read) {
	if !r.isProbe() && r.hold == 0 { // a held read has been refused before
		p.sessions.counts.Redirected++
	}
	p.refuseRead(ctx, r)
}

// refuseUnconfirmedReads answers the reads that the replica could not confirm.
func (p *Peer) refuseUnconfirmedReads(ctx actors.Context, numbers []uint64) {
	for _, number := range numbers {
		if r := p.reads.find(number); !r.isForWaitlist() {
			p.refuseRead(ctx, r)
		}
	}
}

// refuseAllReads answers every read of a replica that stops.
func (p *Peer) refuseAllReads(ctx actors.Context) {
	clear(p.reads.queues[:])
	p.lanes = replyLanes{}
	for _, r := range p.reads.all() {
		p.refuseRead(ctx, r)
	}
}
