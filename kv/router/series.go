package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A call with [Call.Series] stands for one ordered call for each of its operations. If its keys span partitions, the
// coordinator gets each operation as a part of its own, just as it would get those calls. The router creates the calls
// only when their outcomes may differ, so that an unreachable partition does not fail the writes to other partitions.
// For a series of reads, see series_reads.go.

// SuitsSeries reports whether an operation may be part of a [Call.Series] of writes: it is a [store.Op.Batchable] write of one valid
// key. Any other operation makes the whole series invalid.
func SuitsSeries(o *store.Op) bool {
	if len(o.Key) > store.MaxKeyBytes {
		return false
	}
	if o.Kind != store.Do {
		return o.IsWrite() && o.Batchable()
	}
	c := redis.Lookup(o.Args)
	if !c.Is(redis.Write) || !c.Is(redis.Short) || c.Publishes() {
		return false
	}
	keys := 0
	for range c.Keys.In(o.Args) {
		keys++
	}
	return keys == 1
}

// isValidSeries reports whether the operations are accepted in a series, and whether a series of reads can be divided.
func (c *Call) isValidSeries() bool {
	accepts := SuitsSeries
	if !c.Ops[0].IsWrite() {
		if len(c.Ops) < 2 || c.Stream == 0 || !c.Pipelined || c.NeedsRoom == nil || c.Session != nil {
			return false
		}
		accepts = SuitsReadSeries
	}
	for i := range c.Ops {
		if !accepts(&c.Ops[i]) {
			return false
		}
	}
	return true
}

// isSpanningSeries reports whether c is an ordered series with keys in several partitions.
func (c *Call) isSpanningSeries() bool {
	return c.Series && c.write && c.home == c.actor.coordinator && c.isOnlyOrdered()
}

// formsRun reports whether the calls of a series would form a run for the coordinator.
func (a *Actor) formsRun(c *Call) bool {
	if !c.batchable(true) || a.coordinator.isUnreachable() || slices.ContainsFunc(a.partitions, (*partition).lacksLeader) {
		return false
	}
	last, changes := a.partitionOf(c.Ops[0].Key), 0
	for i := 1; i < len(c.Ops) && changes < leastRunChanges; i++ {
		if next := a.partitionOf(c.Ops[i].Key); next != last {
			last, changes = next, changes+1
		}
	}
	return changes == leastRunChanges
}

// appliedOf returns the results of the first operations of a series, if the coordinator has stopped in its middle.
func (b *batch) appliedOf(m batchMember) []store.Result {
	if !m.series || m.to > len(b.Results) {
		return nil
	}
	results := b.Results[m.from:m.to]
	return results[:max(slices.IndexFunc(results, b.actor.needsHigherLimits), 0)]
}

// divide replaces a series by a call for each operation after those that were applied. The series is the first of its
// stream and has no request. The calls take its place and its deadline, and it ends with the last of them.
func (a *Actor) divide(c *Call, applied []store.Result) {
	c.Results, c.Errs = make([]store.Result, len(c.Ops)), make([]error, len(c.Ops))
	copy(c.Results, applied)
	left := len(c.Ops) - len(applied)
	for i := len(applied); i < len(c.Ops); i++ {
		single := a.newSingle(c, i)
		single.Done = func(*Call) {
			copy(c.Results[i:], single.Results)
			c.Errs[i], c.Stamp = single.Err, max(c.Stamp, single.Stamp)
			left--
			if left == 0 {
				a.finish(c, nil)
			}
		}
		c.singles = append(c.singles, single)
	}
	a.streams.replaceHead(c, c.singles)
	c.moveTo(divided)
	c.deadline.remove()
	c.home.pending.remove(c)
	c.home, c.partition = nil, nil
	first := c.singles[0]
	first.unbatched = c.unbatched
	a.release(first)
}

// newSingle returns the routed call for one operation of a series.
func (a *Actor) newSingle(series *Call, i int) *Call {
	c := &Call{Ops: series.Ops[i : i+1], whole: series}
	c.begin(a)
	c.inherit(series, asSingleWrite)
	c.write = true
	a.routeSingle(c)
	a.pending++
	c.shareDeadline(series)
	c.moveTo(awaitingStream)
	return c
}

// routeSingle assigns one operation of a divided series to its partition. The series has passed the limits on pending calls.
func (a *Actor) routeSingle(c *Call) {
	c.bytes, c.args = sizeOf(c.Ops)
	p := a.partitions[a.partitionOf(c.Ops[0].Key)]
	c.home, c.partition, c.layout = p, p, a.layout.Number
	p.pending.add(c)
}

// cancelSingles cancels a divided series. It begins at the end, because canceling a call releases the next.
func (a *Actor) cancelSingles(c *Call, cause error) {
	for _, single := range slices.Backward(c.singles) {
		if single.stage != finished {
			a.cancel(single, cause)
		}
	}
}
