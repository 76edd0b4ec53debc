// Package unconfirmed holds the elements that were popped from one list, and that have not reached their clients for certain.
//
// The elements are kept in an ordinary list, so that a store can save, move and undo them like any other value. Each element
// follows a label with its number and its end of the list. The numbers ascend. The last item holds the counters,
// and then the renewals.
//
// The age of an element is counted in sweeps instead of time. A partition that cannot take confirmations, because it has no
// leader or the key is locked, does not sweep either. So neither such a wait nor a jump of the clock makes elements overdue.
package unconfirmed

import (
	"encoding/binary"
	"sort"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
)

// Sweeps is the number of sweeps that an element survives. The next sweep returns it.
const Sweeps = 4

// Pops are the unconfirmed elements of one key, while a command reads or changes them.
type Pops struct {
	list *collection.List // without the counters
	// next[0] is the number of the next element, and next[i] is what that number was at the i-th last sweep.
	next     [1 + Sweeps]uint64
	renewals string // encoded, because pops only copy them
}

// Edit opens a stored value, which may be nil, under the rules of [collection.Edit]. For a new value, the seed determines the first
// number. It must be random, so that a late or repeated confirmation for an earlier value matches nothing.
func Edit(stored collection.Collection, undo *collection.Undo, seed uint64) Pops {
	list, isList := stored.(*collection.List)
	if !isList || list.Len()%2 == 0 {
		return Pops{list: collection.Edit(new(collection.List), undo), next: [1 + Sweeps]uint64{seed >> 2}}
	}
	var p Pops
	last := list.Len() - 1
	counters, _ := list.At(last)
	for i := range p.next {
		p.next[i] = word(counters, i)
	}
	p.renewals = strings.Clone(counters[min(8*len(p.next), len(counters)):])
	p.list = collection.Edit(list, undo)
	p.list.RemoveRange(last, last+1)
	return p
}

// word returns the i-th number of an item, or zero if the item is too short.
func word(item string, i int) uint64 {
	if len(item) < 8*(i+1) {
		return 0
	}
	return binary.LittleEndian.Uint64(compact.BytesOf(item)[8*i:])
}

// Close returns the value to store, or nil if no element is left. p must not be used afterwards.
func (p *Pops) Close() *collection.List {
	if p.Len() == 0 {
		return nil
	}
	counters := make([]byte, 0, 8*len(p.next)+len(p.renewals))
	for _, number := range p.next {
		counters = binary.LittleEndian.AppendUint64(counters, number)
	}
	p.list.Insert(p.list.Len(), append(counters, p.renewals...))
	return p.list
}

// Len returns the number of elements.
func (p *Pops) Len() int { return p.list.Len() / 2 }

// Next returns the number that the next element gets.
func (p *Pops) Next() uint64 { return p.next[0] }

// Add adds an element that was popped from the head or the tail of its list.
func (p *Pops) Add(e collection.ListElement, fromTail bool) {
	label := p.next[0] << 1
	if fromTail {
		label |= 1
	}
	p.next[0]++
	p.list.Insert(p.list.Len(), binary.LittleEndian.AppendUint64(make([]byte, 0, 8), label))
	push(p.list, e, true)
}

func (p *Pops) label(i int) (number uint64, fromTail bool) {
	item, _ := p.list.At(2 * i)
	label := word(item, 0)
	return label >> 1, label&1 == 1
}

// countBelow returns how many elements have a lower number.
func (p *Pops) countBelow(number uint64) int {
	return sort.Search(p.Len(), func(i int) bool {
		n, _ := p.label(i)
		return n >= number
	})
}

// Confirm removes the elements with count consecutive numbers, as far as they are present.
func (p *Pops) Confirm(first, count uint64) {
	from := p.countBelow(first)
	p.list.RemoveRange(2*from, 2*max(p.countBelow(first+count), from))
}

// overdue returns how many of the first elements are due unless they were renewed.
func (p *Pops) overdue() int { return p.countBelow(p.next[Sweeps]) }

// EndSweep makes all elements older by one sweep.
func (p *Pops) EndSweep() {
	copy(p.next[1:], p.next[:Sweeps])
	p.ageRenewals()
}

// Return undoes the pops of the elements at a range of positions, beginning with the newest pop. It reports which ends of the list
// it has used.
func (p *Pops) Return(from, to int, list *collection.List) (atHead, atTail bool) {
	for i := to - 1; i >= from; i-- {
		_, fromTail := p.label(i)
		push(list, p.list.ElementAt(2*i+1), fromTail)
		atHead, atTail = atHead || !fromTail, atTail || fromTail
	}
	p.Drop(from, to)
	return atHead, atTail
}

// Drop removes the elements at a range of positions.
func (p *Pops) Drop(from, to int) { p.list.RemoveRange(2*from, 2*to) }

// push adds an element at one end of a list. A long element shares its memory instead of being copied.
func push(list *collection.List, e collection.ListElement, atTail bool) {
	const sharedBytes = 2 << 10
	at := 0
	if atTail {
		at = list.Len()
	}
	if text := e.Text(); len(text) < sharedBytes {
		list.Insert(at, compact.BytesOf(text))
	} else {
		list.InsertElement(at, e)
	}
}
