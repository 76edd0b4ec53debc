package router

import "github.com/understudy-kv/understudy/kv/store"

// The calls of a stream with [Call.Ordered] stand in one queue, and one run of them is under way at a time. A run is
// the calls at the front of that queue, within the limits of a batch:
//
//   - Calls of one partition are an ordinary batch. If the partition changes once, there are two such runs, except
//     for long writes to distant leaders.
//   - Reads of more partitions are a [doubleRead]: see twice.go.
//   - Anything else is one command for the coordinator. While that is unreachable, runs go partition by partition.
//     So do long writes that would wait longer for the coordinator's window than their partitions need.

// wholeStream stands for a key that all ordered calls of a stream share.
const wholeStream = 1<<64 - 2

// leastRunChanges is how often the partition must change for a run across partitions to pay.
const leastRunChanges = 2

// tripsPerWindow is about how many writes a partition completes in sequence while the coordinator completes one window of
// calls. That takes two rounds, each of four round trips.
const tripsPerWindow = 8

// keepsOrder reports whether c is ordered with all others of its stream.
func (a *Actor) keepsOrder(c *Call) bool {
	return c.Ordered && c.Pipelined && a.maps.current.Level >= store.KeyspaceLevel
}

// isOnlyOrdered reports whether c stands in the queue of its whole stream, and in no other.
func (c *Call) isOnlyOrdered() bool {
	return len(c.positions) == 1 && c.positions[0].key.key == wholeStream
}

// release queues a call that no longer waits for another call of its stream. An ordered call waits for the next Flush,
// when the calls that were submitted with it are known.
func (a *Actor) release(c *Call) {
	if c.isOnlyOrdered() && !a.hasOnePartition() {
		c.moveTo(headOfStream)
	} else {
		c.partition.enqueue(c)
	}
}

// next returns the call behind an ordered one, or nil.
func (c *Call) next() *Call {
	if next := c.positions[0].next; next != nil && len(next.call.positions) == 1 {
		return next.call
	}
	return nil
}

// startRuns begins a run for each call that has become the first of its stream.
func (a *Actor) startRuns() {
	startedBytes := 0 // the coordinator's window does not count these runs yet
	for a.queues[headOfStream].first != nil {
		first := a.queues[headOfStream].first.value
		first.moveTo(routing)
		first.partition = first.home
		a.relocate(first)
		run := a.runFrom(first, startedBytes)
		switch {
		case len(run) == 0:
			first.partition.enqueue(first)
		case first.write:
			for _, c := range run {
				c.partition = a.coordinator
				startedBytes += c.bytes
			}
			a.coordinator.enqueue(first)
		default:
			b := a.coordinator.newBatchFor(first, asReadRun)
			for _, c := range run {
				b.take(c)
			}
			a.readTwice(&b.Call)
		}
		clear(run)
	}
}

// runFrom returns the run that begins with first. It returns nil if ordinary batches serve those calls as well.
// startedBytes is the size of the runs that were started just before it.
func (a *Actor) runFrom(first *Call, startedBytes int) []*Call {
	if first.next() == nil {
		return nil
	}
	run, changes := a.run[:0], 0
	var ops, args, bytes int
	for c := first; c != nil && a.mayJoinRun(first, c); c = c.next() {
		if !a.coordinator.fitsPipeline(ops+len(c.Ops), args+c.args, bytes+c.bytes) {
			// Far from the leaders, each run costs a round trip. The coordinator's window grows only if it is used.
			if (changes > 0 || c.home != first.home) && first.write && first.home.distance.isFar() {
				changes = max(changes, leastRunChanges)
			}
			break
		}
		if len(run) > 0 && c.home != run[len(run)-1].home {
			changes++
			if first.write && a.coordinator.isUnreachable() {
				break
			}
		}
		if c.isSpanningSeries() {
			changes++ // at least once within the series
		}
		ops, args, bytes = ops+len(c.Ops), args+c.args, bytes+c.bytes
		c.partition, run = c.home, append(run, c)
	}
	a.run = run
	leastChanges := leastRunChanges
	if first.write {
		leastChanges += tripsPerWindow * a.coordinator.windowsAhead(bytes, startedBytes)
	}
	if len(run) < 2 || (changes < leastChanges && first.home != a.coordinator) {
		clear(run)
		return nil
	}
	return run
}

// mayJoinRun reports whether c may be part of a run across partitions.
func (a *Actor) mayJoinRun(first, c *Call) bool {
	a.relocate(c)
	switch {
	case c.lackingBytes > 0 || c.unreservedBytes > 0 || c.mustDivide():
		return false
	case c.unbatched || c.deadline.tick > first.deadline.tick || c.home.isUnreachable():
		return false
	case first.write:
		return c.batchable(true) && (c.home == a.coordinator || !c.publishes()) // a round would move its message to partition 0
	default:
		return c.mayReadTwice() && c.Ops[0].Kind != store.Begin && first.readsLike(c)
	}
}

func (c *Call) publishes() bool {
	for i := range c.Ops {
		if c.Ops[i].Publishes() {
			return true
		}
	}
	return false
}

// abandonRuns takes back the runs that have not been sent to an unreachable coordinator.
func (a *Actor) abandonRuns() {
	for _, s := range [...]stage{awaitingWindow, queuedWrite} {
		for k := a.coordinator.queues[s].first; k != nil; {
			c := k.value
			k = k.next
			if !c.isBatch() && (c.home != a.coordinator || c.isSpanningSeries()) {
				c.moveTo(headOfStream)
			}
		}
	}
}
