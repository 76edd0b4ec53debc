package sim

import (
	"slices"
	"time"
)

// An itemKind is what the world does when an item is due.
type itemKind uint8

const (
	packetArrives itemKind = iota + 1
	timerFires
	nodeSteps
	callbackRuns
)

// An item says that something happens at a time. Slot tells where the rest of it
// is kept; the kind tells in which table.
type item struct {
	at   time.Duration
	seq  uint64
	slot uint32
	kind itemKind
}

// before orders items by time, and those of one time by when they were put in.
func (a item) before(b item) bool {
	return a.at < b.at || (a.at == b.at && a.seq < b.seq)
}

// A queue holds items, of which the earliest comes out. Most of what is put in is a
// step of a node, which comes next or nearly so: it stays in a short list in front of
// a heap, which it would have to climb and to leave again. The heap is one of values
// with four children each: shallower than a binary heap, and four items share a cache
// line or two.
type queue struct {
	near  [nearMax]item // each before all of items, the latest first
	held  int           // how many there are in near
	items []item        // the heap
}

// nearMax is how many items the list in front of the heap holds.
const nearMax = 16

func (q *queue) len() int { return q.held + len(q.items) }

// soonest is the time of the earliest item; there must be one.
func (q *queue) soonest() time.Duration {
	if q.held > 0 {
		return q.near[q.held-1].at
	}
	return q.items[0].at
}

func (q *queue) push(it item) {
	if len(q.items) > 0 && !it.before(q.items[0]) {
		q.heap(it)
		return
	}
	if q.held == nearMax {
		if !it.before(q.near[0]) {
			q.heap(it)
			return
		}
		q.heap(q.near[0])
		copy(q.near[:], q.near[1:])
		q.held--
	}
	i := q.held
	for ; i > 0 && q.near[i-1].before(it); i-- {
		q.near[i] = q.near[i-1]
	}
	q.near[i] = it
	q.held++
}

// heap puts it into the heap.
func (q *queue) heap(it item) {
	q.items = append(q.items, it)
	q.up(len(q.items)-1, it)
}

func (q *queue) pop() item {
	if q.held > 0 {
		q.held--
		return q.near[q.held]
	}
	top, last := q.items[0], len(q.items)-1
	it := q.items[last]
	q.items = q.items[:last]
	if last > 0 {
		q.down(0, it)
	}
	return top
}

// keep drops every item for which keep is false.
func (q *queue) keep(keep func(item) bool) {
	q.held = len(slices.DeleteFunc(q.near[:q.held], func(it item) bool { return !keep(it) }))
	kept := q.items[:0]
	for _, it := range q.items {
		if keep(it) {
			kept = append(kept, it)
		}
	}
	q.items = kept
	for i := len(kept)/4 + 1; i >= 0; i-- {
		if i < len(kept) {
			q.down(i, kept[i])
		}
	}
}

// up puts it at i or above.
func (q *queue) up(i int, it item) {
	for i > 0 {
		parent := (i - 1) / 4
		if !it.before(q.items[parent]) {
			break
		}
		q.items[i] = q.items[parent]
		i = parent
	}
	q.items[i] = it
}

// down puts it at i or below.
func (q *queue) down(i int, it item) {
	for {
		child := q.earliestChild(i)
		if child < 0 || !q.items[child].before(it) {
			break
		}
		q.items[i] = q.items[child]
		i = child
	}
	q.items[i] = it
}

func (q *queue) earliestChild(i int) int {
	first := 4*i + 1
	if first >= len(q.items) {
		return -1
	}
	best := first
	for c := first + 1; c < len(q.items) && c < first+4; c++ {
		if q.items[c].before(q.items[best]) {
			best = c
		}
	}
	return best
}

// A table keeps values in slots that are used again, so that the queue's items
// stay small and nothing is allocated for each item. A pointer into it is good
// until the next take.
type table[T any] struct {
	slots []T
	free  []uint32
}

func (t *table[T]) take() (uint32, *T) {
	if last := len(t.free) - 1; last >= 0 {
		slot := t.free[last]
		t.free = t.free[:last]
		return slot, &t.slots[slot]
	}
	var zero T
	t.slots = append(t.slots, zero)
	slot := uint32(len(t.slots) - 1)
	return slot, &t.slots[slot]
}

func (t *table[T]) at(slot uint32) *T { return &t.slots[slot] }

func (t *table[T]) put(slot uint32) {
	var zero T
	t.slots[slot] = zero
	t.free = append(t.free, slot)
}

// A bytesArena hands out small slices of larger blocks: what travels is short,
// and most of it is garbage soon.
type bytesArena struct {
	block []byte // what is left of it
}

const (
	blockBytes = 8 << 10
	smallBytes = 1 << 10
)

// room returns an empty slice to append to. What was appended is to be kept before
// more room is asked for.
func (a *bytesArena) room() []byte {
	if cap(a.block) < smallBytes {
		a.block = make([]byte, 0, blockBytes)
	}
	return a.block
}

// keep takes what was appended to room out of the arena, so that nothing else shares it.
func (a *bytesArena) keep(b []byte) []byte {
	if len(b) <= cap(a.block) { // else appending moved it into memory of its own
		a.block = a.block[len(b):len(b)]
	}
	return b[:len(b):len(b)]
}
