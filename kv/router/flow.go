package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// Whatever a leader has accepted must cross the links to its followers before any later write can commit. A router therefore
// holds long writes back in the stage awaitingWindow, where short writes overtake them. It keeps as much in flight as the
// partition completes in about a second. The waiting writes keep their deadlines ahead of them while data moves.

// A flow is the state of the long writes to one partition.
type flow struct {
	window     int           // long writes wait while this many bytes are in flight
	ceiling    int           // unless zero, the limit of the window since the leader has had no capacity for a write
	inUse      bool          // a long write has been answered since the window was reset
	usedAt     time.Duration // when the window was reset, or a long write was last answered
	extendedAt time.Duration // when the deadlines in awaitingWindow were last restarted
	slowUntil  time.Duration // until then, a long call is known to be on its way
	onLink     bool          // a request may not have reached its node yet
	// stalled says that a long write is overdue, and that the leader has not reported progress with any write since. It
	// then proves nothing that further requests reach the leader.
	stalled bool
}

const (
	// leastWindowBytes is the window after a pause, and on the slowest links.
	leastWindowBytes = 256 << 10
	// queueTime is how long a long write should take, beyond twice the time of the fastest write.
	queueTime = 500 * time.Millisecond
	// maxGrowth is how many times its own size the answers to one window may add to it.
	maxGrowth = 3
	// ceilingGrowth is how many bytes must be answered to raise the ceiling by one.
	ceilingGrowth = 16
	// maxFarBytes limits the batches and pieces that fill the link to a far leader.
	maxFarBytes = 12 << 20
)

// isLongWrite reports whether the window applies to c. It does not apply to pops or to the steps of a round, for which the
// calls in flight may be waiting.
func (c *Call) isLongWrite() bool {
	return c.isPiece() || (c.write && c.isLong() && c.ticket == nil && !c.Ops[0].Kind.IsControl())
}

func (c *Call) isLong() bool { return c.bytes > c.actor.config.Scale.Bytes(quickBytes) }

// window returns the number of bytes in flight at which long writes wait. It starts again after a pause in those writes,
// because the link may have changed.
func (p *partition) window() int {
	a, f := p.actor, &p.flow
	if f.window == 0 || (a.now-f.usedAt > sampleLifetime && p.inFlightLoad.bytes < f.window/2) {
		f.window, f.ceiling, f.inUse, f.usedAt = a.config.Scale.Bytes(leastWindowBytes), 0, false, a.now
	}
	return f.window
}

// mustAwaitWindow reports whether the first call of a stage has to wait for the window.
func (p *partition) mustAwaitWindow(c *Call, s stage) bool {
	if !c.isLong() && !c.isPiece() {
		return false
	}
	isFull := p.inFlightLoad.bytes >= p.window() // also for a step, because its flow has to start again after a pause
	if a := p.actor; a.config.TotalFlightBytes > 0 && a.sentBytes >= a.config.TotalFlightBytes {
		isFull = isFull || p.inFlightLoad.bytes > a.config.Scale.Bytes(quickBytes)
	}
	return c.isLongWrite() && (isFull || (s != awaitingWindow && p.queues[awaitingWindow].count > 0))
}

// windowsAhead estimates how many full windows a new write of that size would wait for. It takes the waiting writes to
// be equally long. queuedBytes are about to be sent or held back.
func (p *partition) windowsAhead(bytes, queuedBytes int) int {
	if bytes <= p.actor.config.Scale.Bytes(quickBytes) {
		return 0
	}
	return (p.inFlightLoad.bytes + p.queues[awaitingWindow].count*bytes + queuedBytes) / p.window()
}

// mustDelayCopy reports whether a long write that the leader had no capacity for has to wait for the window, too.
func (p *partition) mustDelayCopy(c *Call) bool {
	return c.overloads > 0 && c.isLongWrite() && p.inFlightLoad.bytes >= p.window()
}

// limitWindow is called when the leader has no capacity for a long write that is in flight. Its latency does not show that
// limit, so the window would keep growing, and each refused write would cross the link again.
func (p *partition) limitWindow(c *Call) {
	f, window := &p.flow, p.window()
	accepted := p.inFlightLoad.bytes - c.loadBytes()
	f.ceiling = max(accepted*3/4, p.actor.config.Scale.Bytes(leastWindowBytes))
	f.window = min(window, f.ceiling)
}

// HasFarLeader reports whether the recent writes to some partition have all been slow, so that longer requests pay.
func (a *Actor) HasFarLeader() bool {
	return slices.ContainsFunc(a.partitions, func(p *partition) bool {
		return p.distance.isFar() && a.now-p.writtenAt <= sampleLifetime
	})
}

// strideBytes returns how much one pipeline or upload may have in flight, if that is usualBytes at a leader nearby.
func (p *partition) strideBytes(usualBytes int) int {
	window := p.window()
	if !p.distance.isFar() {
		return min(window, usualBytes)
	}
	if total := p.actor.config.TotalFlightBytes; total > 0 {
		window = min(window, max(total/4, usualBytes))
	}
	return min(window, p.actor.config.Scale.Bytes(maxFarBytes))
}

// piecesInFlight returns how many pieces of an upload may be unanswered. They follow each other without a pause, so they fill
// the links with less than a pipeline's window. More pieces would only delay the short writes.
func (p *partition) piecesInFlight(u *upload) int {
	pieces := p.strideBytes(0)/p.actor.config.Scale.Bytes(uploadPieceBytes) + 1
	unloaded := p.distance.unloaded()
	if timeOnLinks := u.quickest - unloaded; timeOnLinks > 0 && p.distance.isMeasured() {
		// Only half of queueTime is left for the queue, because the reply to another node waits in it again.
		pieces = min(pieces, int((unloaded+queueTime/2)/timeOnLinks))
	}
	return max(pieces, uploadWindow)
}

// adaptWindow is called when a write that was sent once has been answered. It also records the latency.
func (p *partition) adaptWindow(c *Call) {
	a, f := p.actor, &p.flow
	window, latency := p.window(), a.now-c.leftAt
	p.distance.noteWrite(a.now, c.sentTo, latency, f.inUse)
	if c.isPiece() {
		c.whole.upload.notePiece(latency)
	}
	holdsBack := p.queues[awaitingWindow].count > 0
	if !holdsBack && !c.isLong() {
		return
	}
	f.inUse, f.usedAt = true, a.now
	// The answers to one window together scale it by target/latency. A window that is not in use proves nothing by being quick.
	unloaded := min(p.distance.unloaded(), queueTime)
	target := queueTime + 2*unloaded
	windowTime := max(latency, target/maxGrowth)
	if p == a.coordinator {
		// A call waits for the running round, and then for its own. Most of that time is round trips, which a larger window
		// does not lengthen. Scaling by the whole latency would take many rounds to fill the links.
		target += 2 * unloaded
		windowTime = max(latency-2*unloaded, (target-latency)/maxGrowth)
	}
	change := int(time.Duration(c.bytes) * (target - latency) / windowTime)
	if change < 0 || holdsBack || p.inFlightLoad.bytes >= window/2 {
		f.window = max(min(window+change, a.config.FlightBytes), a.config.Scale.Bytes(leastWindowBytes))
	}
	if f.ceiling > 0 {
		f.ceiling += c.bytes / ceilingGrowth
		f.window = min(f.window, f.ceiling)
	}
}

// noteMoving is called when the leader, or the link to it, has made progress with a call that is not answered yet.
func (p *partition) noteMoving(c *Call) {
	c.advanced()
	if c.isLong() {
		p.flow.slowUntil = p.actor.now + p.actor.config.Resend
	}
	if c.write {
		p.flow.stalled = false
		p.extendWindowWaits()
	}
}

// extendWindowWaits restarts the timeouts of the calls that wait for the window and of the waiting uploads, because a call
// ahead of them has made progress.
func (p *partition) extendWindowWaits() {
	a, f := p.actor, &p.flow
	if a.now-f.extendedAt < a.config.Silence/2 {
		return
	}
	f.extendedAt = a.now
	for k := p.queues[awaitingWindow].first; k != nil; k = k.next {
		k.value.advanced()
	}
	for _, u := range p.uploads {
		if u.sent == 0 {
			u.call.advanced()
		}
	}
}

// nextLookAtLink returns when [partition.followRequests] is due. That must be much sooner than Resend, even if the leader is slow.
// Otherwise a request that has arrived since the last look would be overdue at the next.
func (p *partition) nextLookAtLink() time.Duration {
	if !p.flow.onLink {
		return never
	}
	return p.actor.now + p.actor.config.Silence
}

// followRequests looks at the long requests that have not reached their node yet. Another copy would only wait behind
// them. While they move, the leader does not count as silent.
func (p *partition) followRequests(ctx actors.Context) {
	a := p.actor
	var to actors.NodeID
	var lane actors.Lane
	p.flow.onLink = false
	k := p.queues[atLeader].first
	for range p.queues[atLeader].count {
		c := k.value
		k = k.next
		if c.transit.Ended() {
			continue
		}
		if c.sentTo != to {
			to, lane = c.sentTo, actors.BulkLane(ctx, c.sentTo)
		}
		if c.transit.Moves(lane) {
			if !p.flow.stalled {
				p.noteMoving(c)
			}
			c.sentAt = a.now
			c.moveTo(atLeader) // the queue is in the order of sentAt
		}
		if !c.transit.Ended() {
			c.noCopyUntil, p.flow.onLink = a.now+a.config.Resend, true
		}
	}
}
