package check

import (
	"slices"
	"sort"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A timeline has every state that the keys of one partition have had. It is built by replaying the committed
// log on the model, so it shares no code with the store.
type timeline struct {
	keys     keyHistories // shared by all partitions
	now      func() time.Duration
	keysMove bool     // see [Sequential.KeysMove]
	names    []string // the keys that belong to this partition
	expiring []string // the keys that currently have a TTL, or a field with a TTL
	entries  []appliedEntry
	round    roundState

	clock     time.Duration // the time of the log, since the Unix epoch
	lingering int           // expired keys that the store has yet to remove
}

// keyHistories has the states of each key in the order of their stamps. A key is absent before the first.
type keyHistories map[string][]keyState

// A keyState is the state of a key from a stamp until its next change.
type keyState struct {
	stamp     raft.Stamp
	cell      cell
	committed time.Duration // the simulated time at which the change was committed
	expired   bool          // the key has reached its deadline
}

// An appliedEntry records an entry's stamp, and when the entry was first applied.
type appliedEntry struct {
	stamp raft.Stamp
	at    time.Duration
}

// noChange is later than every stamp.
const noChange = ^raft.Stamp(0)

// stampBefore returns the stamp of the newest entry that was applied before a moment of the run, or zero.
func (t *timeline) stampBefore(at time.Duration) raft.Stamp {
	if n := sort.Search(len(t.entries), func(i int) bool { return t.entries[i].at >= at }); n > 0 {
		return t.entries[n-1].stamp
	}
	return 0
}

// newest returns the stamp of the last entry, or zero.
func (t *timeline) newest() raft.Stamp { return t.stampBefore(never) }

// stateAt returns the states of keys after all entries up to a stamp, and the stamp of their next change.
func (h keyHistories) stateAt(keys []string, at raft.Stamp) (state cells, next raft.Stamp) {
	state, next = make(cells, len(keys)), noChange
	for i, key := range keys {
		all := h[key]
		n := sort.Search(len(all), func(i int) bool { return all[i].stamp > at })
		if n > 0 {
			state[i] = all[n-1].cell
		}
		if n < len(all) {
			next = min(next, all[n].stamp)
		}
	}
	return state, next
}

// set notes the state of a key after the entry with a stamp.
func (t *timeline) set(key string, stamp raft.Stamp, c cell) {
	if c.present() && c.version == 0 {
		c.version = uint64(stamp)
	}
	if t.keys[key] == nil {
		t.names = append(t.names, key)
	}
	t.keys[key] = append(t.keys[key], keyState{stamp: stamp, cell: c, committed: t.now()})
	t.expiring = slices.DeleteFunc(t.expiring, func(other string) bool { return other == key })
	if c.expires() || slices.ContainsFunc(c.elements, element.expires) {
		t.expiring = append(t.expiring, key)
	}
}

// write replays an operation that has taken effect, and reports whether the model gives the same result.
func (t *timeline) write(stamp raft.Stamp, op store.Op, result store.Result, keys []string) bool {
	c := answeredCall([]store.Op{op}, []store.Result{result}, keys, span{t.clock, t.clock})
	c.keysMove = t.keysMove
	return t.keys.replay(stamp, c, func(key string, state cell) { t.set(key, stamp, state) })
}

// replay runs a call in the model, and reports each key that it changes. It returns whether the results agree.
func (h keyHistories) replay(stamp raft.Stamp, c *call, changed func(key string, state cell)) bool {
	before, _ := h.stateAt(c.keys, stamp)
	var after states
	c.applyFrom(0, before, &after)
	if len(after) == 0 {
		return false
	}
	for i, key := range c.keys {
		if now := after[0].at(i); !now.equal(before[i]) {
			changed(key, now)
		}
	}
	return true
}

// The number of expired keys that a store removes with each entry, in addition to one per operation, and the number
// that it removes with an empty entry.
const removedPerEntry, removedPerEmptyEntry = 64, 4096

// keysPerField is the number of keys that an expired hash field counts as, toward those limits.
const keysPerField = 4

// advanceClock expires keys by the time of an entry that has the given number of operations. The log's clock moves back
// only after the store has removed all expired keys.
func (t *timeline) advanceClock(e raft.Entry, operations int) {
	now := timeOfEntry(e)
	t.clock = max(t.clock, now)
	heldUp := t.expire(e.Stamp, t.clock, func(key string) bool {
		_, isWritten := t.round.written[key]
		return !isWritten
	})
	for _, stored := range t.round.written { // any order: one is enough
		_, isGone, fields := stored.expiredBy(t.clock)
		heldUp = heldUp || (stored.present() && isGone) || fields > 0
	}
	removed := removedPerEntry + operations
	if operations == 0 {
		removed = removedPerEmptyEntry
	}
	if t.lingering < removed && !heldUp {
		t.clock = now
	}
	t.lingering = max(t.lingering-removed, 0)
}

// expire removes the data of the chosen keys that has expired by the wall-clock time now. It reports whether a lock
// prevented any removal.
func (t *timeline) expire(stamp raft.Stamp, now time.Duration, chosen func(key string) bool) (heldUp bool) {
	for _, key := range slices.Clone(t.expiring) {
		old := t.keys[key][len(t.keys[key])-1].cell
		rest, gone, fields := old.expiredBy(now)
		switch {
		case (!gone && fields == 0) || !chosen(key):
		case t.round.isLocked(key):
			heldUp = true
		case gone:
			t.set(key, stamp, cell{})
			t.keys[key][len(t.keys[key])-1].expired = true
			t.lingering++
		default:
			t.set(key, stamp, rest)
			t.lingering += keysPerField * fields
		}
	}
	return heldUp
}

// expiredBy returns a cell without the fields that have expired by a wall-clock time, whether the whole key has expired, and the
// number of those fields.
func (c cell) expiredBy(now time.Duration) (rest cell, isGone bool, fields int) {
	rest = c.withoutFieldsBefore(span{now, now})
	return rest, !rest.present() || (c.expires() && c.expiry.to < now), len(c.elements) - len(rest.elements)
}

// timeOfEntry returns the leader's wall clock in whole milliseconds. It is the stamp, unless the command has
// a field for it.
func timeOfEntry(e raft.Entry) time.Duration {
	const timeField = 4
	at := uint64(e.Stamp)
	for r := field.NewReader(e.Data); r.Next(); {
		if r.Number == timeField {
			at = r.Fixed64()
		}
	}
	return time.Duration(at).Truncate(time.Millisecond)
}

// answeredCall returns a call for the model. Keys must be sorted.
func answeredCall(ops []store.Op, results []store.Result, keys []string, during span) *call {
	return &call{ops: ops, results: results, keys: keys, during: during, returned: 1}
}

// sortedKeys returns the distinct cells of operations.
func sortedKeys(ops []store.Op) (keys []string) {
	for i := range ops {
		keys = append(keys, cellNames(&ops[i])...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
