package router

// A stage says what a call is waiting for. The package comment describes each stage and what ends it.
type stage uint8

const (
	finished stage = iota
	routing
	awaitingMap
	awaitingToken
	awaitingLevel
	blocking
	awaitingStream
	headOfStream
	queuedRead
	queuedWrite
	batched
	readingTwice
	uploading
	atLeader
	resending
	awaitingLock
	expiring
	awaitingFreshness
	queuedForReplica
	atReplica
	resendingToReplica
	stageCount
)

// moveTo changes the stage of a call. No other function does that, or adds a call to a queue or removes it from one.
func (c *Call) moveTo(next stage) {
	a, p := c.actor, c.partition
	switch c.stage {
	case awaitingMap:
		a.unroutedLoad.remove(c)
	case atLeader:
		p.inFlightLoad.remove(c)
	case atReplica:
		c.attempt.timer.remove()
	}
	c.queue.remove()
	c.stage = next
	if queue := a.queueOf(next, p); queue != nil {
		queue.pushBack(&c.queue)
	}
	switch next {
	case awaitingMap:
		a.unroutedLoad.add(c)
	case atLeader:
		p.inFlightLoad.add(c)
	}
}

// moveToFront is [Call.moveTo] for a call that goes ahead of the others in a stage.
func (c *Call) moveToFront(next stage) {
	c.moveTo(next)
	c.queue.moveToFront()
}

// queueOf returns the queue of a partition's calls in a stage. It returns nil for a stage in which a call ends or
// continues together with something else: its batch, its waiter, its parts, or the call before it in its stream.
func (a *Actor) queueOf(s stage, p *partition) *list[*Call] {
	switch s {
	case awaitingMap, awaitingLevel:
		return &a.mapQueue
	case awaitingToken:
		return &a.unverified
	case headOfStream:
		return &a.heads
	case uploading, expiring, atReplica:
		return &a.detached
	}
	if p == nil {
		return nil
	}
	switch s {
	case queuedRead:
		return &p.reads
	case queuedWrite:
		return &p.writes
	case atLeader:
		return &p.inFlight
	case resending:
		return &p.retries
	case awaitingLock:
		return &p.blocked
	case awaitingFreshness:
		return &p.fresh.waiting
	case queuedForReplica:
		return &p.replicaReads.queued
	case resendingToReplica:
		return &p.replicaReads.retries
	}
	return nil
}

// failQueued ends the calls in all queues, and with them all calls that depend on those. It reports whether there were
// any. Their ends may have queued further calls.
func (a *Actor) failQueued(cause error) (some bool) {
	for _, p := range append(a.destinations(), nil) {
		for s := range stageCount {
			for queue := a.queueOf(s, p); queue != nil && queue.first != nil; some = true {
				a.fail(queue.first.value, cause)
			}
		}
	}
	return some
}
