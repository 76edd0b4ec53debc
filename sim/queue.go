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

// An item is an event that is scheduled for a time. Its details are in a table: kind selects the table, and slot the
// element.
type item struct {
	at   time.Duration
	seq  uint64
	slot uint32
	kind itemKind
}

// before orders items by time, and items with the same time by insertion order.
func (a item) before(b item) bool {
	return a.at < b.at || (a.at == b.at && a.seq < b.seq)
}

// A queue is a priority queue that returns the earliest item first. Most items are steps of nodes, which are due next
// or very soon. They stay in a short sorted list in front of the heap, which saves sifting them up and down again. The
// heap stores values and has four children per node, so it is shallower than a binary heap, and siblings share one or
// two cache lines.
type queue struct {
	near  [nearMax]item // sorted latest first; all are earlier than every item of the heap
	held  int           // the number of items in near
	items []item        // the heap
}

// nearMax is how many items the list in front of the heap holds.
const nearMax = 16

func (q *queue) len() int { return q.held + len(q.items) }

// soonest returns the time of the earliest item. The queue must not be empty.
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

// heap inserts an item into the heap.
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

// up sifts an item up from position i.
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

// down sifts an item down from position i.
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

// A table stores values in reusable slots, so that the queue's items stay small and need no allocation. A pointer into
// the table is valid until the next call of take.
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

// A bytesArena allocates small slices from larger blocks. It is meant for packets, which are short and mostly short-lived.
type bytesArena struct {
	block []byte // the unused part of the current block
}

const (
	blockBytes = 8 << 10
	smallBytes = 1 << 10
)

// spare returns an empty slice to append to. The caller must pass the result to keep before it calls spare again.
func (a *bytesArena) spare() []byte {
	if cap(a.block) < smallBytes {
		a.block = make([]byte, 0, blockBytes)
	}
	return a.block
}

// keep reserves the bytes that were appended to the result of spare, so that nothing else shares them.
func (a *bytesArena) keep(b []byte) []byte {
	if len(b) <= cap(a.block) { // otherwise append has moved the bytes to a new allocation
		a.block = a.block[len(b):len(b)]
	}
	return b[:len(b):len(b)]
}
