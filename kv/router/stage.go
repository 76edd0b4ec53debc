package router

// A stage says what a call is waiting for. The package comment describes each stage and what ends it.
type stage uint8

const (
	// These stages have no queue. A call that waits in one of them is moved on by its waiter, the call before it in its
	// stream, its batch or its parts.
	finished stage = iota
	routing
	blocking
	awaitingStream
	batched
	readingParts
	divided

	// Each of these stages has a queue in the actor.
	awaitingMap
	awaitingToken
	awaitingLevel
	awaitingMemory
	awaitingDivision
	awaitingCounts
	headOfStream

	// Each of these stages has a queue in every partition.
	queuedRead
	queuedWrite
	awaitingWindow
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

// stageQueues holds the calls of each stage, in the order in which they entered it.
type stageQueues [stageCount]list[*Call]

// begin resets the state of a finished call, and puts the call in the routing stage.
func (c *Call) begin(a *Actor) {
	c.callState = callState{actor: a, kind: forCaller, stage: routing}
	c.queue.value = c
}

// moveTo changes the stage of a call, moves the call to the end of the queue of that stage, and counts its wait there.
func (c *Call) moveTo(next stage) {
	a, p := c.actor, c.partition
	switch c.stage {
	case awaitingMap:
		a.unroutedLoad.remove(c)
	case queuedWrite:
		p.writersQueued -= c.writers()
	case atLeader:
		p.inFlightLoad.remove(c)
		p.writersInFlight -= c.writers()
		a.sentBytes -= c.loadBytes()
	case atReplica:
		c.attempt.stopWaiting()
	}
	c.queue.remove()
	c.waitFor(c.reasonIn(next))
	c.stage = next
	switch {
	case next >= queuedRead:
		p.queues[next].pushBack(&c.queue)
	case next >= awaitingMap:
		a.queues[next].pushBack(&c.queue)
	}
	switch next {
	case awaitingMap:
		a.unroutedLoad.add(c)
	case queuedWrite:
		p.writersQueued += c.writers()
		a.writes.watch(p)
	case atLeader:
		p.inFlightLoad.add(c)
		p.writersInFlight += c.writers()
		a.sentBytes += c.loadBytes()
	}
}

// moveToFront is [Call.moveTo] for a call that goes ahead of the others in a stage.
func (c *Call) moveToFront(next stage) {
	c.moveTo(next)
	c.queue.moveToFront()
}

// failQueued fails the calls in all queues, and with them the calls that depend on them. It reports whether there were
// any, because a failure may queue further calls.
func (a *Actor) failQueued(cause error) (some bool) {
	all := []*stageQueues{&a.queues}
	for _, p := range a.destinations() {
		all = append(all, &p.queues)
	}
	for _, queues := range all {
		for s := range stageCount {
			for queues[s].first != nil {
				a.fail(queues[s].first.value, cause)
				some = true
			}
		}
	}
	return some
}
