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

// A requestEntry names what awaits a response. Exactly one of its pointers is set while the entry is in use.
type requestEntry struct {
	generation uint64
	aliases    uint64 // how many of the following generations also name this entry
	call       *Call
	search     *partition
	admin      *AdminCall
	ticket     *ticket
	renewal    *partition
	probe      *nodeState
	poller     *poller // awaits notices
}

// The lowest indexBits bits of an ID are the index of its entry. The other bits are the generation of that entry.
const indexBits = 24

// The compiler checks that there are enough IDs for all entries.
const _ uint = 1<<indexBits - maxTickets - maxCalls - 2*(maxAdminCalls+1) - 2*ring.Slots

// add stores e and returns its ID.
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

// alias returns the nth further ID of the entry that id names. It lets a response show which request it answers.
func (t *requestTable) alias(id, n uint64) uint64 {
	e := &t.entries[id&(1<<indexBits-1)]
	e.aliases = max(e.aliases, n)
	return id + n<<indexBits
}

// aliasNumber is the inverse of [requestTable.alias].
func aliasNumber(id, alias uint64) uint64 { return (alias - id) >> indexBits }

// find returns the entry of an ID or alias, or an empty entry if the ID was removed.
func (t *requestTable) find(id uint64) requestEntry {
	i := id & (1<<indexBits - 1)
	if i >= uint64(len(t.entries)) || aliasNumber(t.entries[i].generation<<indexBits, id) > t.entries[i].aliases {
		return requestEntry{}
	}
	return t.entries[i]
}

// remove retires an ID and its aliases.
func (t *requestTable) remove(id uint64) {
	i := id & (1<<indexBits - 1)
	t.entries[i] = requestEntry{generation: t.entries[i].generation + t.entries[i].aliases + 1}
	t.free = append(t.free, uint32(i))
}
