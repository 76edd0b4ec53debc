package router

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A streamOrder keeps the calls of a stream that share a key in the order of their submission. Each key has a queue,
// and a call has a position in the queue of each of its keys. A call may be sent when it is first in all its queues, or
// in one batch with the calls before it. Keys are identified by a hash, so a collision only makes calls wait without
// need.
type streamOrder struct {
	ends map[streamKey]*position // the last position of each queue
	// unordered counts the calls that have Ordered, but were submitted before the cluster supported it. While there are
	// any, ordered calls also stand in the queues of their keys.
	unordered int
	hashes    []uint64 // scratch space for add
}

// A streamPlace is where a call stands among the other calls of its stream.
type streamPlace struct {
	positions    []position  // one in each of its queues
	fewPositions [2]position // backs positions, which saves most calls an allocation
	blockedBy    int         // how many of those queues hold an earlier call
}

// A streamKey names the queue of the calls of one stream on one key.
type streamKey struct {
	stream uint64
	key    uint64 // its hash
}

// A position is the place of one call in one queue.
type position struct {
	key        streamKey
	call       *Call
	prev, next *position
}

// An orderScope says which queues a call joins besides the queues of its keys.
type orderScope uint8

const (
	byKey    orderScope = iota // none
	byTag                      // one for each hash tag, as if that were a key
	byStream                   // also one for all keys of the partition; only the tags remain if the partition count changes
)

// messageQueue, plus a partition's number, stands for a key that all messages of that partition share.
const messageQueue = 1

// orderScope returns the scope of c. Below [store.TypesLevel], calls that wait for each other cannot share a command, so a
// wide scope would cost each call a round trip.
func (a *Actor) orderScope(c *Call) orderScope {
	switch {
	case !c.Pipelined || a.maps.current.Level < store.TypesLevel:
		return byKey
	case !a.hasOnePartition() && !c.ByPartition:
		return byTag
	}
	return byStream
}

// add puts c at the end of its queues. Afterwards c.blockedBy counts the queues that hold an earlier call.
func (o *streamOrder) add(c *Call, scope orderScope) {
	if o.ends == nil {
		o.ends = map[streamKey]*position{}
	}
	o.hashes = o.hashes[:0]
	ordered := c.actor.keepsOrder(c)
	if ordered {
		o.hashes = append(o.hashes, wholeStream)
	}
	byKeys := !ordered || o.unordered > 0
	for i := 0; i < len(c.Ops) && byKeys; i++ {
		if c.Ops[i].Publishes() {
			o.hashes = append(o.hashes, messageQueue+uint64(c.partition.number))
		}
		for key := range c.Ops[i].Keys() {
			o.hashes = append(o.hashes, hash(key))
			if tag := ring.Tag(key); scope >= byTag && len(tag) < len(key) {
				o.hashes = append(o.hashes, hash(tag))
			}
			if scope == byStream && c.home == c.actor.coordinator {
				o.hashes = append(o.hashes, uint64(c.actor.partitionOf(key)))
			}
		}
	}
	if scope == byStream && byKeys {
		o.hashes = append(o.hashes, uint64(c.partition.number))
	}
	c.positions = slices.Grow(c.fewPositions[:0], len(o.hashes)) // it must not grow later, because queues point into it
	for _, h := range o.hashes {
		o.addKey(c, streamKey{c.Stream, h})
	}
	if c.isUnordered() {
		o.unordered++
	}
}

// isUnordered reports whether c has Ordered, but stands only in the queues of its keys.
func (c *Call) isUnordered() bool {
	return c.Ordered && len(c.positions) > 0 && c.positions[0].key.key != wholeStream
}

func (o *streamOrder) addKey(c *Call, k streamKey) {
	end := o.ends[k]
	if end != nil && end.call == c {
		return // a call does not wait for itself
	}
	c.positions = append(c.positions, position{key: k, call: c, prev: end})
	p := &c.positions[len(c.positions)-1]
	if end != nil {
		end.next = p
		c.blockedBy++
	}
	o.ends[k] = p
}

// remove takes c out of its queues and appends to free the calls that may be sent now.
func (o *streamOrder) remove(c *Call, free []*Call) []*Call {
	for i := range c.positions {
		p := &c.positions[i]
		o.unlink(p)
		if p.prev != nil || p.next == nil {
			continue
		}
		behind := p.next.call
		behind.blockedBy--
		if behind.blockedBy == 0 {
			free = append(free, behind)
		}
	}
	if c.isUnordered() {
		o.unordered--
	}
	c.positions = nil
	return free
}

// replace gives the positions of c to another call.
func (o *streamOrder) replace(c, other *Call) {
	other.positions, c.positions = slices.Clone(c.positions), nil
	other.blockedBy, other.Ordered = c.blockedBy, c.Ordered
	for i := range other.positions {
		p := &other.positions[i]
		if p.prev != nil {
			p.prev.next = p
		}
		p.call = other
		if p.next != nil {
			p.next.prev = p
		} else {
			o.ends[p.key] = p
		}
	}
}

// replaceHead gives the only position of c, which is the first of its queue, to several calls in their order.
func (o *streamOrder) replaceHead(c *Call, calls []*Call) {
	head := calls[len(calls)-1]
	o.replace(c, head)
	o.insertBefore(head, calls[:len(calls)-1])
}

// insertBefore puts calls, in their order, ahead of a call that is the first of all its queues. They join only one of these
// queues, because the call behind them holds up the others.
func (o *streamOrder) insertBefore(head *Call, calls []*Call) {
	for _, earlier := range slices.Backward(calls) {
		next := &head.positions[0]
		earlier.positions = append(earlier.fewPositions[:0], position{key: next.key, call: earlier, next: next})
		next.prev = &earlier.positions[0]
		head.blockedBy++
		head = earlier
	}
}

// outlastedBy returns a call or batch that a pipelined call waits for and that has a later deadline, or nil.
func (c *Call) outlastedBy() *Call {
	for _, at := range c.positions {
		for p := at.prev; p != nil && c.Pipelined; p = p.prev {
			ahead := p.call
			if ahead.batch != nil {
				ahead = &ahead.batch.Call
			}
			if ahead.deadline.tick > c.deadline.tick {
				return ahead
			}
		}
	}
	return nil
}

// unlink links the neighbours of p with each other.
func (o *streamOrder) unlink(p *position) {
	if p.prev != nil {
		p.prev.next = p.next
	}
	switch {
	case p.next != nil:
		p.next.prev = p.prev
	case p.prev != nil:
		o.ends[p.key] = p.prev
	default:
		delete(o.ends, p.key)
	}
}

// hash is FNV-1a, which is the same in every run.
func hash(key []byte) uint64 {
	h := uint64(14695981039346656037)
	for _, b := range key {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return h
}
