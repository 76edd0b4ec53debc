package router

import "github.com/understudy-kv/understudy/raft/waits"

// The actor counts and times the waits that make calls slow. Counting never changes what it does.
//
// A batch counts as one call, and the calls behind a waiting call of a stream are not counted. Neither are the steps that a
// healthy cluster takes: a round trip, the gathering of a batch, and a blocking command's wait for data. A call that waits for
// one of the router's own calls, such as a fence, is counted through that call. The caller counts the waits in awaitingMemory.

// noWait is the reason of a call that does not wait. The zero reason belongs to replicas, so a router has no other use for it.
const noWait waits.Reason = 0

// A waitMeter is the actor's [waits.Meter], with a copy for other goroutines.
type waitMeter struct {
	waits.Meter
	open      int  // the waits that have not ended
	changed   bool // a wait has begun or ended since the last Flush
	published guarded[waits.Tallies]
}

// Waits returns the waits of calls as of the last Flush. Any goroutine may call it.
func (a *Actor) Waits() waits.Tallies { return a.waits.published.load() }

// publishWaits updates what [Actor.Waits] returns.
func (a *Actor) publishWaits() {
	if m := &a.waits; m.changed || m.open > 0 {
		m.published.store(m.Read(a.now))
		m.changed = false
	}
}

// waitFor ends the wait of a call and begins a wait for another reason. Either may be noWait.
func (c *Call) waitFor(reason waits.Reason) {
	if reason == c.waitReason {
		return
	}
	m, now := &c.actor.waits, c.actor.now
	if c.waitReason != noWait {
		m.End(c.waitReason, now)
		m.open--
	}
	if reason != noWait {
		m.Begin(reason, now)
		m.open++
	}
	c.waitReason, m.changed = reason, true
}

// reasonIn returns why a call will wait in a stage that it is about to enter.
func (c *Call) reasonIn(s stage) waits.Reason {
	switch s {
	case queuedRead, queuedWrite, awaitingWindow, atLeader, resending: // see [partition.noteWaits]
		if first := c.partition.queues[s].first; first != nil {
			return first.value.waitReason
		}
	case awaitingMap:
		return waits.Leader
	case awaitingLevel:
		if a := c.actor; a.maps.newestLayout.Number > a.layout.Number { // the map lacks the partition, not the level
			return waits.Leader
		}
		return waits.FeatureLevel
	case awaitingCounts:
		return waits.SubscriberCounts
	case awaitingLock, expiring:
		if c.obstacle == premature {
			return waits.FeatureLevel
		}
		if c.partition == c.actor.coordinator { // it returns the calls that need a partition which it cannot reach
			return waits.Leader
		}
		return waits.LockRetry
	case atReplica, resendingToReplica:
		if t := c.attempt; t != nil && t.round > 0 {
			return waits.SessionReplica
		}
	}
	return noWait
}

// noteWaits is called when the partition has sent all that it can. It updates the reason in the stages where that depends on the
// leader. All calls of such a stage share one reason, so they are visited only when it changes.
func (p *partition) noteWaits() {
	for _, s := range [...]stage{queuedRead, queuedWrite, awaitingWindow, atLeader, resending} {
		k := p.queues[s].first
		if k == nil {
			continue
		}
		for reason := p.reasonIn(s); k != nil && k.value.waitReason != reason; k = k.next {
			k.value.waitFor(reason)
		}
	}
}

// reasonIn returns why calls remain in a stage that depends on the leader.
func (p *partition) reasonIn(s stage) waits.Reason {
	a := p.actor
	switch {
	case p.leader == 0:
		return waits.Leader
	case s == atLeader:
		return noWait
	case s == resending || a.now < p.pausedUntil:
		return waits.BusyLeader
	case s == awaitingWindow:
		return waits.WriteWindow
	case s == queuedWrite && p.timeAsked.list != nil: // only a group with a leader reports the wall-clock time
		return waits.Leader
	case s == queuedWrite && p.session != nil && p.session.full(a.config.Scale):
		return waits.BusyLeader
	case !p.inFlightLoad.hasCapacity(p.queues[s].first.value, p.maxInFlight, a.config.FlightBytes):
		return waits.BusyLeader
	}
	return noWait
}
