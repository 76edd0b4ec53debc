package router

import "errors"

// A fanOut is the reads that the router sends to several partitions on behalf of one call, which waits in readingParts.
// A [doubleRead] and a [keyspaceRead] each have one. The first part that fails ends the call.
type fanOut struct {
	call  *Call // a single call, or the batch of an ordered run
	parts []*readPart
	open  int // parts that are not done
	owner interface{ partsDone() }
}

// A readPart is the call that reads the keys of one partition.
type readPart struct {
	Call
	to *partition
	// committed is the newest stamp of the partition that the router knew when it sent the part.
	committed uint64
	// origins maps each operation of the part to its index in the original call. An operation with several keys is
	// followed by an Exists for each further key, whose origin is the bitwise complement of that index.
	origins []int
}

// start makes the call wait for the parts. They share its deadline, so its own timer stops.
func (f *fanOut) start() {
	f.call.fanOut = f
	f.call.moveTo(readingParts)
	f.call.deadline.remove()
}

// send sends all parts, for the first time or again.
func (f *fanOut) send() {
	f.open = len(f.parts)
	for _, part := range f.parts {
		part.to.adopt(&part.Call, partOfRead)
		part.whole, part.attempts = f.call, attemptCount{}
		part.committed, part.changedAt = part.to.committed, 0
		part.shareDeadline(f.call)
		part.to.enqueue(&part.Call)
	}
}

func (f *fanOut) partDone(part *Call) {
	c := f.call
	if c.isBatch() && errors.Is(part.Err, ErrPermission) {
		c.actor.splitDenied(c.batch)
		return
	}
	if failure, failed := part.Err.(*Error); failed {
		c.actor.finish(c, c.newError(failure.Code, failure.Err))
		return
	}
	f.open--
	if f.open == 0 {
		f.owner.partsDone()
	}
}

// oldestStamp returns the lowest stamp that a part has read.
func (f *fanOut) oldestStamp() uint64 {
	stamp := f.parts[0].Stamp
	for _, part := range f.parts {
		stamp = min(stamp, part.Stamp)
	}
	return stamp
}

// restart queues the call again, after all parts are done.
func (f *fanOut) restart(why restartReason) {
	c := f.call
	c.fanOut, c.Results, c.Stamp = nil, nil, 0
	c.attempts.own = c.attempts.highest()
	c.shareDeadline(c) // start has stopped the timer
	c.actor.restart(c, why)
}

// abandon cancels the parts of a call that has ended.
func (f *fanOut) abandon() {
	f.call.fanOut, f.call.Results = nil, nil
	for _, part := range f.parts {
		part.Done = nil
		if part.actor != nil {
			part.actor.cancel(&part.Call, errCanceled)
		}
	}
}
