package router

import "github.com/understudy-kv/understudy/ring"

// A requestTable maps the ID of a request to whatever awaits its response. IDs are never reused, so a late response
// finds nothing.
type requestTable struct {
	entries []requestEntry
	free    []uint32
	// first is the initial generation of each entry. It is random, so that responses to an earlier process of this
	// client find nothing either.
	first uint64
}

// A requestEntry holds one call or ticket, or the partition of a search for a leader or of renewals.
type requestEntry struct {
	generation uint64
	call       *Call
	search     *partition
	admin      *AdminCall
	ticket     *ticket
	renewal    *partition
}

// indexBits is how many of the lower bits of a number are the index of the entry. Above
// them is the generation.
const indexBits = 24

// The compiler checks that there are enough IDs for all entries.
const _ uint = 1<<indexBits - maxTickets - maxCalls - 2*(maxAdminCalls+1) - 2*ring.Slots

// add keeps e and returns its number.
func (t *requestTable) add(e requestEntry) uint64 {
	if len(t.free) == 0 {
		t.entries = append(t.entries, requestEntry{generation: t.first})
		t.free = append(t.free, uint32(len(t.entries)-1))
	}
	i := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	e.generation = t.entries[i].generation
	t.entries[i] = e
	return e.generation<<indexBits | uint64(i)
}

// find returns the entry of a number, an empty one after it was removed.
func (t *requestTable) find(number uint64) requestEntry {
	i := number & (1<<indexBits - 1)
	if i >= uint64(len(t.entries)) || t.entries[i].generation<<indexBits != number&^(1<<indexBits-1) {
		return requestEntry{}
	}
	return t.entries[i]
}

// remove retires a number.
func (t *requestTable) remove(number uint64) {
	i := number & (1<<indexBits - 1)
	t.entries[i] = requestEntry{generation: t.entries[i].generation + 1}
	t.free = append(t.free, uint32(i))
}
