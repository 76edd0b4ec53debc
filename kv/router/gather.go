package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv"
)

// A scan or a random key of all partitions is a [doubleRead] of another kind. It asks each partition of one layout and
// combines the results, without locks. It starts again if a partition has another layout.

// gathers reports whether c is such a read.
func (c *Call) gathers() bool {
	return c.Partition == Everywhere && (c.Ops[0].Kind == kv.Scan || c.Ops[0].Kind == kv.RandomKey)
}

// gather begins the read. A scan with a cursor first asks for the key of that cursor.
func (a *Actor) gather(c *Call) {
	d := &doubleRead{call: c}
	c.twice = d
	c.moveTo(readingTwice)
	c.deadline.remove() // the parts share the deadline
	for _, p := range a.partitions[:a.layout.Span()] {
		part := &readPart{to: p}
		part.Partition, part.Assumes, part.Done = p.number, a.layout.Number+1, d.partDone
		part.Timeout, part.Session, part.Linearizable = c.Timeout, c.Session, c.Linearizable
		d.parts = append(d.parts, part)
	}
	op := c.Ops[0]
	if op.Cursor == 0 {
		d.askAll(op, d.combine)
		return
	}
	d.askAll(kv.LocateCursorOp(op.DB, op.Cursor), func(results []kv.Result) {
		op.Key, op.Cursor = []byte(max(string(op.Key), string(kv.LocatedKey(results)))), 0
		d.askAll(op, d.combine)
	})
}

// askAll runs an operation in all partitions, and passes on their results.
func (d *doubleRead) askAll(op kv.Op, then func([]kv.Result)) {
	if op.Kind == kv.Scan && op.Limit > 0 {
		op.Limit = op.Limit/len(d.parts) + 1
	}
	for _, part := range d.parts {
		part.Ops = []kv.Op{op}
	}
	d.next = func(d *doubleRead) {
		results := make([]kv.Result, len(d.parts))
		for i, part := range d.parts {
			results[i] = part.Results[0]
		}
		if slices.ContainsFunc(results, func(r kv.Result) bool { return r.Code == kv.Elsewhere }) {
			c := d.call
			c.twice = nil
			c.shareDeadline(c) // gather has stopped the timer
			c.actor.restart(c, misplaced)
			return
		}
		then(results)
	}
	d.send()
}

// combine ends the read with the results of all partitions.
func (d *doubleRead) combine(results []kv.Result) {
	c := d.call
	c.twice, c.Stamp = nil, d.parts[0].Stamp
	for _, part := range d.parts {
		c.Stamp = min(c.Stamp, part.Stamp)
	}
	if c.Ops[0].Kind == kv.Scan {
		c.Results = []kv.Result{kv.MergeScans(results)}
	} else {
		c.Results = []kv.Result{pickKey(results, uint64(c.actor.now))}
	}
	c.actor.finish(c, nil)
}

// pickKey returns one of the partitions' random keys, with a probability equal to that partition's share of all keys.
func pickKey(offers []kv.Result, seed uint64) kv.Result {
	picked := kv.Result{Code: kv.Absent}
	for _, offer := range offers {
		if offer.Code != kv.OK {
			continue
		}
		picked.Number += offer.Number
		seed = (seed + hash(offer.Value)) * 0x9e3779b97f4a7c15
		if int64(seed>>16)%picked.Number < offer.Number {
			picked.Code, picked.Value = kv.OK, offer.Value
		}
	}
	return picked
}
