package router

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// A call is sent again in one of two ways. [partition.retry] sends another copy of its request, with the same serial, and
// is always safe. [Actor.restart] replaces the request and its serial, and needs proof that the old request can never run.

// A restartReason says why a call needs a new request, and why that is safe.
type restartReason uint8

const (
	noRestart restartReason = iota
	// limitReached: the call is a read that has exceeded the usual limits, or its batch has ended without running it. The
	// batch has reached its own limits, stopped at an earlier member, or been split up after it met a lock.
	limitReached
	// lacksScript: a store has answered that it lacks the text of a script. That is the final outcome of the serial.
	lacksScript
	// spansPartitions: a store has undone a script that used a key of another partition. That is final, too.
	spansPartitions
	// lacksCount: a store has undone a script that needed a number of subscribers. That is final, too.
	lacksCount
	// keysChanged: a key has changed between the two passes of a [doubleRead].
	keysChanged
	// sessionExpired: the store has forgotten the write session, and [Call.neverRanBefore] holds.
	sessionExpired
	// uploadFailed: the pieces must be sent again or differently, and no Join of the old pieces can run.
	uploadFailed
	// lacksLevel: the partition lacks the call's feature level. It has refused every copy, or the serial was voided.
	lacksLevel
	// batchLacksLevel: that has happened to the call's batch.
	batchLacksLevel
	// misplaced: a store has answered [store.Misplaced], which is the final outcome of the serial. The next two are special cases.
	misplaced
	// lacksGroups: the store's layout has partitions that the router's map lacks.
	lacksGroups
	// replicaBehind: the call is a session read, and the replica has yet to get the router's layout.
	replicaBehind
	// replyTooLong: the call is a read whose reply has exceeded [Call.ReplyBytes].
	replyTooLong
	// batchTooLong: that has happened to the call's batch.
	batchTooLong
	// batchFenced: the call has no master epoch, but its batch was [store.Fenced], which is the final outcome of the serial.
	batchFenced
	// batchDenied: another member of the call's batch was [store.Denied]. Every copy was refused, or the serial was voided.
	batchDenied
	// withdrawn: the client of the call has left, and the serial was voided.
	withdrawn
)

// restart gives up the request of a call, and queues the call for a new one. The call keeps its deadline and its place
// in its stream. It never keeps its serial. A call that was withdrawn ends instead.
func (a *Actor) restart(c *Call, why restartReason) {
	a.endRequest(c)
	c.request = request{}
	if c.withdrawn {
		a.fail(c, ErrAbandoned)
		return
	}
	switch why {
	case limitReached:
		c.bounced = true
		c.unbatched = c.unbatched || c.blockedBy == 0
		a.predictCounts(c) // an earlier member of its batch may have shown what its scripts need
	case lacksCount:
		a.recount(c)
	case batchLacksLevel:
		c.unbatched = c.unbatched || c.blockedBy == 0
	case lacksScript:
		a.note(markScriptAttached)
		c.withScripts = true
	case spansPartitions:
		a.moveToCoordinator(c)
	case keysChanged:
		c.inRound = true
	case replicaBehind:
		c.needsLeader = true
	}
	switch {
	case c.blockedBy > 0:
		c.moveTo(awaitingStream)
	case why == lacksGroups || why == lacksLevel:
		a.holdBack(c)
	case why == lacksScript || why == spansPartitions || why == lacksCount || why == misplaced || why == batchDenied:
		a.release(c) // it may share a command with the calls behind it
	case why == sessionExpired: // it has waited longer than the writes that were never sent
		c.moveToFront(queuedWrite)
	default:
		c.partition.enqueue(c)
	}
}

// endRequest takes a call out of its queue, and releases what its request holds. Late responses then find no call, and
// the next command of the write session tells the store never to run the serial.
func (a *Actor) endRequest(c *Call) {
	c.moveTo(routing)
	if c.partition != nil {
		c.partition.confirmations.gatherer.ended(c)
	}
	a.lentBytes, c.spareBytes = a.lentBytes-c.spareBytes, 0
	if c.request.id != 0 {
		a.requests.remove(c.request.id)
	}
	if c.session != nil {
		c.partition.endSerial(c.session, c.serial)
	}
	a.endUpload(c)
}

// restartReason returns why the results of a call's own request are not its outcome, or noRestart.
func (c *Call) restartReason(results []store.Result) restartReason {
	a := c.actor
	hadUsualLimits := !c.write && !c.large && !c.bounced && !c.keyless()
	switch {
	case c.isBatch(): // each member has a reason of its own
		return noRestart
	case c.withdrawn && len(results) == 0:
		return withdrawn
	case c.outgrowsSeries(results):
		return limitReached
	case c.needsCoordinator(results):
		return c.whyUndone(results)
	case c.needsScripts(results):
		return lacksScript
	case hadUsualLimits && a.maps.current.Level >= store.LargeLevel && slices.ContainsFunc(results, a.needsHigherLimits):
		return limitReached
	}
	return noRestart
}

// restartReason returns why a batch that has succeeded has no outcome for one of its members, or noRestart.
func (b *batch) restartReason(m batchMember) restartReason {
	if m.to > len(b.Results) {
		return cmp.Or(b.refusal, limitReached)
	}
	c, results := m.call, b.Results[m.from:m.to]
	// A store stops at a script that spans partitions, unless its feature level is still too low.
	stoppedBehind := m.to == len(b.Results) || b.Results[m.to].Code == store.TooLarge
	sharedLimits := b.parted || !b.write
	switch {
	case c.needsCoordinator(results) && stoppedBehind:
		return c.whyUndone(results)
	case c.needsScripts(results):
		return lacksScript
	case c.blockedBy > 0: // a member before it has been restarted
		return limitReached
	case c.outgrowsSeries(results):
		return limitReached
	case sharedLimits && slices.ContainsFunc(results, c.actor.needsHigherLimits):
		return limitReached
	}
	return noRestart
}

// needsHigherLimits reports whether a result might be different if its operation had the limits of a large command to itself.
func (a *Actor) needsHigherLimits(r store.Result) bool {
	fitsLargeReply := r.Number <= store.MaxLargeValueBytes && a.maps.current.Level >= store.LargeLevel
	return r.Code == store.TooLarge || (r.Code == store.OnlyRanges && fitsLargeReply)
}
