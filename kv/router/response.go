package router

import (
	"cmp"
	"errors"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// receive passes a response to whatever has asked for it. Late and duplicate responses are ignored.
func (a *Actor) receive(ctx actors.Context, peer actors.Ref, r message.Response) {
	from := peer.Node
	a.see(r.Stamp)
	if r.Outcome != message.Done && a.maps.current.Elastic() && ring.NodeID(r.Leader) >= a.maps.current.NextID {
		a.askForMapAt(ctx, from) // the leader has joined since the map was made
	}
	delete(a.silent, from)
	if from == a.config.ReadsAt {
		a.followerHeardAt = a.now
	}
	entry := a.requests.find(r.ID)
	if entry.call != nil || entry.ticket != nil {
		a.lastAnswer = max(a.lastAnswer, r.Stamp)
	}
	switch {
	case entry.call != nil:
		entry.call.partition.handleResponse(ctx, from, entry.call, r)
	case entry.search != nil:
		entry.search.handleSearchResponse(ctx, from, r)
	case entry.admin != nil:
		entry.admin.handleResponse(ctx, detour.RouteOf(peer, &r), r)
	case entry.ticket != nil:
		entry.ticket.handleResponse(from, r)
	case entry.renewal != nil:
		entry.renewal.handleRenewal(from, r)
	case entry.probe != nil:
		if r.Outcome != message.Working {
			entry.probe.endProbe()
		}
	case entry.poller != nil:
		entry.poller.handleNotice()
	case r.Place != 0:
		turnDown(ctx, detour.RouteOf(peer, &r), r.ID)
	default:
		a.note(markLate)
		if route := detour.RouteOf(peer, &r); r.Outcome == message.Working && route.To.Name == wire.CoordinatorName {
			turnDown(ctx, route, r.ID) // or the call would still take its turn in a round
		}
	}
	if r.Outcome == message.Done && r.Download != 0 && !a.isFetching(&r) {
		dropDownload(ctx, detour.RouteOf(peer, &r), &r)
	}
}

// handleResponse ends a call or sends it again, depending on the response.
func (p *partition) handleResponse(ctx actors.Context, from actors.NodeID, c *Call, r message.Response) {
	a, answer := p.actor, classify(&r)
	fromLeader := from == p.leader && c.attempt == nil // any replica answers a session read
	if fromLeader {
		p.lastHeard = a.now
	}
	if c.attempt != nil && !p.screenSessionResponse(from, c, answer, &r) {
		return
	}
	if answer.isRefusal() {
		c.refusals++
	}
	switch answer {
	case replied:
		if r.Download == 0 && r.Length > 0 {
			a.handleTooLong(c, r.Length)
			return
		}
		complete := r.Download == 0
		if !complete {
			r, complete = p.receivePiece(c, r)
		}
		if complete {
			p.handleReply(ctx, from, c, r, fromLeader)
		}
	case working:
		p.noteMoving(c)
		if c.session != nil {
			c.session.noteWorking(c.serial)
		}
		if c.isWith(from) {
			c.sentAt = a.now
			c.moveTo(atLeader) // the queue is in the order of sentAt
		}
	case rejected:
		a.reject(c, errors.New(string(r.Body)))
	case denied:
		a.deny(c, deniedError(r.Body))
	case parked:
		if c.ticket != nil && c.failureCode() == Unavailable {
			a.finish(c, errParked)
		}
	case locked:
		if c.isPieceOfStep() && a.maps.current.Level < store.CorrectionLevel {
			// A piece meets a lock only below that level, if a full leader has replaced it by the marker of its refusal.
			// An earlier step of the same round may hold that lock, which would then never be released. At higher levels,
			// this answer means that the piece has waited for working memory.
			c.Results = []store.Result{{Code: store.OutOfMemory}}
			a.finish(c, nil)
		} else {
			p.retryBlocked(from, c)
		}
	case premature:
		p.handlePremature(from, c)
	case overloaded, diskFull, disputed, handingOver, ahead:
		p.handleOverload(ctx, from, c, answer)
	case notLeader, inDoubt:
		p.retryElsewhere(from, c, actors.NodeID(r.Leader))
	}
}

func (c *Call) isPieceOfStep() bool { return c.isPiece() && c.whole.Ops[0].Kind == store.Step }

// handleOverload retries a call that the leader cannot take now, or fails it if waiting would not help.
func (p *partition) handleOverload(ctx actors.Context, from actors.NodeID, c *Call, refusal answer) {
	a := p.actor
	c.obstacle = refusal
	switch refusal {
	case diskFull:
		if c.isPiece() { // another copy of the piece may be stored, but has no effect without a Join
			a.failWith(c, Overloaded, ErrDiskFull)
			return
		}
		isLongStep := c.bytes > quickBytes && len(c.Ops) > 0 && c.Ops[0].Kind == store.Step // harmless unless it is decided
		if c.failureCode() == Unavailable || isLongStep {
			a.failOverloaded(c, ErrDiskFull)
			return
		}
		c.overloads++
	case overloaded:
		c.overloads++
		p.noteOverload()
		if c.isLongWrite() && c.isWith(from) {
			p.limitWindow(c)
		}
	}
	p.retryLater(ctx, from, c)
}

// handleReply acts on the verdict in a complete reply of the store.
func (p *partition) handleReply(ctx actors.Context, from actors.NodeID, c *Call, r message.Response, fromLeader bool) {
	a := p.actor
	reply, err := store.DecodeReply(r.Body)
	if err != nil {
		a.fail(c, err)
		return
	}
	switch reply.Verdict {
	case store.Applied:
		// This counts even if the leader was dropped for being slow.
		p.maxInFlight = min(p.maxInFlight+1, a.config.Limit)
		if fromLeader {
			p.redirects, p.overloads, p.searchedLong = 0, 0, false
		}
		if c.write {
			p.reinstate(from, &r)
		}
		p.fence.logged = max(p.fence.logged, reply.MasterEpoch)
		p.committed, c.changedAt = max(p.committed, uint64(r.Stamp)), reply.ChangedAt
		a.published.Note(reply.Published, a.now)
		p.handleResults(c, r, reply.Results)
	case store.Invalid:
		a.reject(c, errInvalid)
	case store.Denied:
		p.handleDenied(c, reply.Results)
	case store.WindowFull, store.Crowded, store.Early:
		c.refusals++
		if a.config.AsUser && c.session != nil && !c.voided {
			c.body = a.encode(c) // it acknowledges the replies that have filled the quota meanwhile
		}
		p.retryLater(ctx, from, c)
	case store.SessionExpired:
		c.refusals++
		p.handleExpiredSession(c, r.Stamp)
	case store.Misplaced:
		p.handleMisplaced(ctx, from, c, *reply.Layout)
	case store.Fenced:
		p.handleFenced(ctx, from, c)
	case store.PiecesLost:
		a.restart(c, uploadFailed)
	case store.Forgotten:
		c.refusals = 0 // a copy has run
		a.fail(c, errForgotten)
	default:
		a.fail(c, errors.New(reply.Verdict.String()))
	}
}

// handleResults finishes a call that the store has applied, unless its results say that it must run again in another form.
func (p *partition) handleResults(c *Call, r message.Response, results []store.Result) {
	a := p.actor
	neverRan := c.voided && len(results) == 0
	if neverRan && c.belowLevel {
		a.restartPremature(c)
		return
	}
	if neverRan && c.isBatch() {
		a.disband(c.batch)
		return
	}
	if !neverRan && len(results) != len(c.Ops) {
		a.fail(c, errResults)
		return
	}
	if why := c.restartReason(results); why != noRestart {
		a.restart(c, why)
		return
	}
	session := c.session
	c.Results, c.Stamp = results, uint64(r.Stamp)
	c.Followed, c.Contended = r.Followed, r.Contended
	if c.write {
		p.noteWritten(c, r.Stamp)
	}
	c.observe(cmp.Or(r.Observed, r.Stamp))
	a.finish(c, nil)
	if session != nil && (r.Download != 0 || a.burdensQuota(session, len(r.Body))) {
		p.acknowledgeLongReply(session)
	}
}

// burdensQuota reports whether a reply has to be acknowledged now, because it would count against the user's [store.Command.Quota]
// for as long as the client stays idle.
func (a *Actor) burdensQuota(s *writeSession, replyBytes int) bool {
	const maxIdleBytes = 4 << 10
	s.endedBytes += replyBytes
	return a.config.AsUser && s.idle() && s.endedBytes > a.config.Scale.Bytes(maxIdleBytes)
}

// noteWritten records an acknowledged write, which pooled sessions have to see. The coordinator may have written to any
// partition, and the keys of a call that was routed by an earlier layout may be in any partition by now.
func (p *partition) noteWritten(c *Call, stamp raft.Stamp) {
	p.actor.written.raise(stamp)
	if a := p.actor; p == a.coordinator || c.layout != a.layout.Number {
		a.raiseFloors(stamp)
	} else {
		p.floor.stamp.raise(stamp)
	}
}

func (a *Actor) raiseFloors(stamp raft.Stamp) {
	for _, f := range a.floors {
		f.stamp.raise(stamp)
	}
}

// retryLater sends a call again after a pause, which holds up all calls to the partition.
func (p *partition) retryLater(ctx actors.Context, from actors.NodeID, c *Call) {
	if c.isWith(from) {
		p.retry(c)
	}
	p.slowDown(ctx, from, c.overloads)
}

// retryElsewhere resends a call because the node is not the leader. Earlier calls that the node has not answered are
// resent too. If it has restarted they are lost, and would otherwise wait for ActorConfig.Resend.
func (p *partition) retryElsewhere(from actors.NodeID, c *Call, leader actors.NodeID) {
	if c.isWith(from) {
		for k := p.queues[atLeader].first; k.value != c; {
			earlier := k.value
			k = k.next
			if earlier.sentTo == from {
				p.retry(earlier)
			}
		}
		p.retry(c)
	}
	p.redirect(from, leader)
}

// isWith reports whether c waits for a response from the node n, to which its last copy was sent.
func (c *Call) isWith(n actors.NodeID) bool { return c.stage == atLeader && c.sentTo == n }

// retry queues another copy of a call's request. The copy has the same serial.
func (p *partition) retry(c *Call) {
	p.actor.noteRetry(c)
	switch {
	case c.attempt != nil:
		c.moveTo(resendingToReplica)
	case c.download != nil || c.upload != nil: // the calls that wait for capacity must not hold it up
		c.moveToFront(resending)
	default:
		c.moveTo(resending)
	}
	p.markDirty()
}
