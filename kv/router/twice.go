package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv"
)

// A doubleRead reads keys of several partitions atomically, without locks and without a log entry. It reads all keys
// with their versions. When every partition has answered, it checks every version again. If none has changed, all
// values were current between the two passes.
type doubleRead struct {
	call  *Call // a single call, or the batch of an ordered run
	parts []*readPart
	open  int               // parts that are not done
	next  func(*doubleRead) // continues when all parts are done
}

// A readPart is the call that reads the keys of one partition.
type readPart struct {
	Call
	to *partition
	// origins maps each operation of the part to its index in the original call. An operation with several keys is
	// followed by an Exists for each further key, whose origin is the bitwise complement of that index.
	origins []int
}

// mayReadTwice reports whether c only reads, and each of its operations has its keys in one partition.
func (c *Call) mayReadTwice() bool {
	namesNoKeys := c.keyless() || c.Partition == Everywhere
	if c.write || namesNoKeys || c.prepared != nil || kv.HasScript(c.Ops) {
		return false
	}
	for i := 0; i < len(c.Ops) && c.home == c.actor.coordinator; i++ {
		if o := &c.Ops[i]; o.Keyless() || (o.Kind == kv.Do && partitionOfAll(c.Ops[i:i+1], &c.actor.layout) == Everywhere) {
			return false
		}
	}
	return true
}

// readTwice begins the first pass.
func (a *Actor) readTwice(c *Call) {
	d := &doubleRead{call: c, parts: make([]*readPart, 0, min(len(c.Ops), a.layout.Span())), next: (*doubleRead).check}
	c.twice, c.Results = d, make([]kv.Result, len(c.Ops))
	c.moveTo(readingTwice)
	c.deadline.remove() // the parts share the deadline, and their failure ends the call
	done := d.partDone
	for i := range c.Ops {
		o := &c.Ops[i]
		if o.Kind == kv.Begin {
			c.Results[i].Code = kv.OK
			continue
		}
		p := a.partitions[max(partitionOfAll(c.Ops[i:i+1], &a.layout), 0)]
		if p.part == nil {
			p.part = p.newReadPart(c)
			p.part.Done = done
			d.parts = append(d.parts, p.part)
		}
		p.part.add(o, i)
	}
	for _, part := range d.parts {
		part.to.part = nil
	}
	d.send()
}

// At most maxSpareParts finished parts are kept for reuse, each with room for at most maxSparePartOps operations.
const maxSpareParts, maxSparePartOps = 1024, 8

func (p *partition) newReadPart(c *Call) (part *readPart) {
	if a, last := p.actor, len(p.actor.spareParts)-1; last >= 0 {
		part, a.spareParts = a.spareParts[last], a.spareParts[:last]
	} else {
		part = new(readPart)
	}
	part.to, part.Stream, part.Pipelined, part.Timeout = p, c.Stream, c.Pipelined, c.Timeout
	part.Session, part.Linearizable = c.Session, c.Linearizable
	return part
}

// recycle keeps a finished part for reuse.
func (part *readPart) recycle() {
	if a := part.to.actor; len(a.spareParts) < maxSpareParts && cap(part.Ops) <= maxSparePartOps {
		clear(part.Ops)
		part.Ops, part.origins, part.Results, part.Session, part.Done = part.Ops[:0], part.origins[:0], nil, nil, nil
		a.spareParts = append(a.spareParts, part)
	}
}

func (part *readPart) add(o *kv.Op, origin int) {
	part.Ops, part.origins = append(part.Ops, *o), append(part.origins, origin)
	if o.Kind != kv.Do {
		return
	}
	for key := range o.Keys() {
		if string(key) != string(o.Key) {
			part.Ops, part.origins = append(part.Ops, kv.Op{Kind: kv.Exists, DB: o.DB, Key: key}), append(part.origins, ^origin)
		}
	}
}

func (d *doubleRead) send() {
	d.open = len(d.parts)
	for _, part := range d.parts {
		part.to.adopt(&part.Call)
		part.shareDeadline(d.call)
		part.to.enqueue(&part.Call)
	}
}

func (d *doubleRead) partDone(part *Call) {
	c := d.call
	if failure, failed := part.Err.(*Error); failed {
		c.actor.finish(c, c.newError(failure.Code, failure.Err))
		return
	}
	d.open--
	if d.open == 0 {
		d.next(d)
	}
}

// check keeps the results of the first pass, and begins the second.
func (d *doubleRead) check() {
	c := d.call
	c.Stamp, d.next = d.parts[0].Stamp, (*doubleRead).end
	for _, part := range d.parts {
		c.Stamp = min(c.Stamp, part.Stamp)
		for i, origin := range part.origins {
			o, result := &part.Ops[i], &part.Results[i]
			if origin >= 0 {
				c.Results[origin] = *result
			}
			*o = kv.Op{Kind: kv.Require, DB: o.DB, Key: o.Key, Version: result.Version, Since: part.Stamp}
		}
	}
	c.advanced()
	c.deadline.remove()
	d.send()
}

// end takes the results of the second pass. If a key has changed, an ordered run keeps the results before that key and
// sends the other calls again. A single call goes to the coordinator.
func (d *doubleRead) end() {
	c, a := d.call, d.call.actor
	unchanged := len(c.Ops) // how many of the first operations have valid results
	for _, part := range d.parts {
		for i, origin := range part.origins {
			if part.Results[i].Code != kv.OK {
				unchanged = min(unchanged, max(origin, ^origin))
			}
		}
		part.recycle()
	}
	c.twice, c.Results = nil, c.Results[:unchanged]
	changed := unchanged < len(c.Ops)
	if changed {
		a.note(markReadChanged)
	}
	aborts := func(r kv.Result) bool {
		return r.Code == kv.Mismatch || r.Code == kv.TooLarge || r.Code == kv.OnlyRanges || r.Code == kv.Internal
	}
	aborted := c.Ops[0].Kind == kv.Begin && slices.ContainsFunc(c.Results, aborts)
	if c.batch != nil || (!changed && !aborted) {
		a.finish(c, nil)
		return
	}
	c.Results, c.Stamp = nil, 0
	c.shareDeadline(c) // readTwice has stopped the timer
	a.restart(c, keysChanged)
}

// abandon cancels the parts of a read that has ended.
func (d *doubleRead) abandon() {
	d.call.twice, d.call.Results = nil, nil
	for _, part := range d.parts {
		part.Done = nil
		if part.actor != nil {
			part.actor.cancel(&part.Call, errCanceled)
		}
	}
}
