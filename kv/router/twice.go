package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// A doubleRead reads keys of several partitions atomically, without locks and without a log entry. It reads all keys
// with their versions. When every partition has answered, it checks every version again. If none has changed, all
// values were current between the two passes.
//
// Usually the first pass is enough. The router has seen a stamp of each partition before it sends the parts. If no key has
// changed since the stamp of its partition, all values were current at the moment of sending.
type doubleRead struct {
	fanOut
	layout   uint64 // the number of the layout by which the parts were made
	checking bool   // this is the second pass
}

// mayReadTwice reports whether c only reads, and each of its operations has its keys in one partition.
func (c *Call) mayReadTwice() bool {
	namesNoKeys := c.keyless() || c.Partition == Everywhere
	if c.write || namesNoKeys || c.prepared != nil || store.HasScript(c.Ops) {
		return false
	}
	for i := 0; i < len(c.Ops) && c.home == c.actor.coordinator; i++ {
		if o := &c.Ops[i]; o.Keyless() || (o.Kind == store.Do && partitionOfAll(c.Ops[i:i+1], &c.actor.layout) == Everywhere) {
			return false
		}
	}
	return true
}

// readTwice begins the first pass.
func (a *Actor) readTwice(c *Call) {
	d := &doubleRead{layout: a.layout.Number}
	d.fanOut = fanOut{call: c, owner: d, parts: make([]*readPart, 0, min(len(c.Ops), a.layout.Span()))}
	d.start()
	c.Results = make([]store.Result, len(c.Ops))
	done := d.partDone
	for i := range c.Ops {
		o := &c.Ops[i]
		if o.Kind == store.Begin && !a.config.AsUser { // a node must see a user's Begin, to check the permission for MULTI
			c.Results[i].Code = store.OK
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

// At most maxFreeParts finished parts are kept for reuse, each with a capacity of at most maxFreePartOps operations.
const maxFreeParts, maxFreePartOps = 1024, 8

func (p *partition) newReadPart(c *Call) (part *readPart) {
	if a, last := p.actor, len(p.actor.freeParts)-1; last >= 0 {
		part, a.freeParts = a.freeParts[last], a.freeParts[:last]
	} else {
		part = new(readPart)
	}
	part.to = p
	part.inherit(c, asKeysPart)
	return part
}

// recycle keeps a finished part for reuse.
func (part *readPart) recycle() {
	if a := part.to.actor; len(a.freeParts) < maxFreeParts && cap(part.Ops) <= maxFreePartOps {
		clear(part.Ops)
		part.Ops, part.origins, part.Results, part.Session, part.Done = part.Ops[:0], part.origins[:0], nil, nil, nil
		a.freeParts = append(a.freeParts, part)
	}
}

func (part *readPart) add(o *store.Op, origin int) {
	part.Ops, part.origins = append(part.Ops, *o), append(part.origins, origin)
	if o.Kind != store.Do {
		return
	}
	for key := range o.Keys() {
		if string(key) != string(o.Key) {
			part.Ops, part.origins = append(part.Ops, store.Op{Kind: store.Exists, DB: o.DB, Key: key}), append(part.origins, ^origin)
		}
	}
}

func (d *doubleRead) partsDone() {
	if d.checking {
		d.end(d.unchanged())
		return
	}
	switch c, bytes := d.call, d.lackingBytes(); {
	case bytes == 0 && d.wasCurrentWhenSent():
		d.keepResults()
		d.end(len(c.Ops))
	case bytes == 0:
		d.keepResults()
		d.check()
	case c.isBatch(), c.kind == partOfRead: // a part is divided again if its keys have moved apart
		c.fanOut = nil
		c.actor.handleTooLong(c, bytes)
	default:
		c.lackingBytes = bytes
		d.restart(replyTooLong)
	}
}

// wasCurrentWhenSent reports whether the first pass has found only values that are older than the read.
func (d *doubleRead) wasCurrentWhenSent() bool {
	// A session's replica may be behind. Under a new layout, another partition may have answered a part.
	if d.call.Session != nil || d.layout != d.call.actor.layout.Number {
		return false
	}
	for _, part := range d.parts {
		if part.changedAt == 0 || part.changedAt > part.committed || part.Stamp < part.committed {
			return false
		}
		for i := range part.Results {
			if part.Results[i].Version > part.committed {
				return false
			}
		}
	}
	return true
}

// keepResults gives the call the results of the first pass.
func (d *doubleRead) keepResults() {
	c := d.call
	c.Stamp = d.oldestStamp()
	for _, part := range d.parts {
		for i, origin := range part.origins {
			if origin >= 0 {
				c.Results[origin] = part.Results[i]
			}
		}
	}
}

// check begins the second pass.
func (d *doubleRead) check() {
	c := d.call
	c.actor.note(markReadTwice)
	d.checking = true
	for _, part := range d.parts {
		part.ReplyBytes = 0 // versions need no memory
		for i := range part.Ops {
			if o := &part.Ops[i]; o.Kind != store.Begin {
				*o = store.Op{Kind: store.Require, DB: o.DB, Key: o.Key, Version: part.Results[i].Version, Since: part.Stamp}
			}
		}
	}
	c.advanced()
	c.deadline.remove()
	d.send()
}

// unchanged returns how many of the first operations the second pass has confirmed.
func (d *doubleRead) unchanged() int {
	count := len(d.call.Ops)
	for _, part := range d.parts {
		for i, origin := range part.origins {
			if part.Results[i].Code != store.OK {
				count = min(count, max(origin, ^origin))
			}
		}
	}
	return count
}

// end finishes a read whose first operations have valid results. If a key has changed, an ordered run keeps the results
// before that key and sends the other calls again. A single call goes to the coordinator.
func (d *doubleRead) end(unchanged int) {
	c, a := d.call, d.call.actor
	for _, part := range d.parts {
		part.recycle()
	}
	c.fanOut, c.Results = nil, c.Results[:unchanged]
	changed := unchanged < len(c.Ops)
	if changed {
		a.note(markReadChanged)
	}
	aborts := func(r store.Result) bool {
		return r.Code == store.Mismatch || r.Code == store.TooLarge || r.Code == store.OnlyRanges || r.Code == store.Internal
	}
	aborted := c.Ops[0].Kind == store.Begin && slices.ContainsFunc(c.Results, aborts)
	switch {
	case c.outgrowsSeries(c.Results):
		d.restart(limitReached)
	case c.isBatch() || (!changed && !aborted):
		a.finish(c, nil)
	default:
		d.restart(keysChanged)
	}
}
