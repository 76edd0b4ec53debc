package check_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

var searchedCalls = flag.Int("calls", 4, "number of calls in the histories that test the check of sequential consistency")

// A smallCall reads or writes the key x or y, which lie in different partitions. The empty value is an absent key.
type smallCall struct {
	session int
	key     byte
	write   bool
	value   string
	stamp   raft.Stamp // set only for a write
}

// A smallHistory lists the calls of each session, one session after the other.
type smallHistory []smallCall

func (c smallCall) String() string {
	if c.write {
		return fmt.Sprintf("%d: %c = %q at %d", c.session, c.key, c.value, c.stamp)
	}
	return fmt.Sprintf("%d: %c is %q", c.session, c.key, c.value)
}

// The check must accept a history with some stamps if and only if the definition of sequential consistency does:
// an exhaustive search finds an interleaving of the sessions that explains every read.
func TestSequentialAgreesWithExhaustiveSearch(t *testing.T) {
	if testing.Short() {
		t.Skip("short: searches many orders")
	}
	consistent, inconsistent := 0, 0
	eachHistory(nil, *searchedCalls, func(h smallHistory) {
		want, accepted := h.interleaves(map[byte]string{}), false
		h.eachStamping(0, func() {
			if want {
				accepted = accepted || h.passes(false)
			} else if h.passes(false) || h.passes(true) {
				t.Fatalf("the check accepts %v, which has no order", h)
			}
		})
		switch {
		case !want:
			inconsistent++
		case accepted:
			consistent++
		default:
			t.Fatalf("the check rejects %v with all stamps, but it has an order", h)
		}
	})
	t.Logf("%d histories have an order, and %d have none", consistent, inconsistent)
	if min(consistent, inconsistent) < 100 {
		t.Error("too few histories of one kind")
	}
}

// eachHistory visits all histories with the given number of calls that begin with h. The nth call writes the value n,
// and a read may return any such value.
func eachHistory(h smallHistory, calls int, visit func(smallHistory)) {
	if len(h) == calls {
		unwritten := func(c smallCall) bool {
			return !c.write && c.value != "" && !slices.ContainsFunc(h, func(w smallCall) bool { return w.write && w.key == c.key && w.value == c.value })
		}
		if !slices.ContainsFunc(h, unwritten) && slices.ContainsFunc(h, func(c smallCall) bool { return !c.write }) {
			visit(h)
		}
		return
	}
	sessions, keys := []int{0}, []byte("x") // all choices for the first call are symmetric
	if len(h) > 0 {
		last := h[len(h)-1].session
		sessions, keys = []int{last, last + 1}, []byte("xy")
	}
	for _, session := range sessions {
		for _, key := range keys {
			for n := range calls + 1 {
				value := ""
				if n < calls {
					value = strconv.Itoa(n)
				}
				if n != len(h) {
					eachHistory(append(h, smallCall{session: session, key: key, value: value}), calls, visit)
				}
				if n == len(h) || n == calls {
					eachHistory(append(h, smallCall{session: session, key: key, value: value, write: true}), calls, visit)
				}
			}
		}
	}
}

// interleaves tries each session's first call as the next one.
func (h smallHistory) interleaves(state map[byte]string) bool {
	for i, c := range h {
		if (i > 0 && h[i-1].session == c.session) || (!c.write && state[c.key] != c.value) {
			continue
		}
		after := maps.Clone(state)
		after[c.key] = c.value
		if slices.Delete(slices.Clone(h), i, i+1).interleaves(after) {
			return true
		}
	}
	return len(h) == 0
}

// eachStamping visits every assignment of stamps to the writes, starting at call i. Only writes in different partitions
// may share a stamp.
func (h smallHistory) eachStamping(i int, visit func()) {
	switch {
	case i == len(h):
		visit()
	case !h[i].write:
		h.eachStamping(i+1, visit)
	default:
		for n := range len(h.log()) {
			stamp := raft.Stamp(n + 1)
			if !slices.ContainsFunc(h[:i], func(c smallCall) bool { return c.key == h[i].key && c.stamp == stamp }) {
				h[i].stamp = stamp
				h.eachStamping(i+1, visit)
			}
		}
	}
}

// log returns the writes in the order of their stamps.
func (h smallHistory) log() smallHistory {
	writes := slices.DeleteFunc(slices.Clone(h), func(c smallCall) bool { return !c.write })
	slices.SortStableFunc(writes, func(a, b smallCall) int { return int(a.stamp) - int(b.stamp) })
	return writes
}

// passes feeds the history to the check, and reports whether it is accepted. The entries are either all applied first
// or, if lazily is set, only when a result needs them.
func (h smallHistory) passes(lazily bool) bool {
	passes := true
	q := check.NewSequential(func() time.Duration { return 0 }, func(check.Violation) { passes = false })
	q.Track([]store.Op{{Kind: store.Get, Key: []byte("x")}, {Kind: store.Get, Key: []byte("y")}})
	log, applied, state := h.log(), map[byte]raft.Stamp{}, map[byte]string{}
	applyUpTo := func(key byte, stamp raft.Stamp) {
		for _, w := range log {
			if w.key != key || w.stamp <= applied[key] || w.stamp > stamp {
				continue
			}
			ops, results := h.answer(w)
			if w.value == "" && state[key] != "" {
				results[0].Number = 1
			}
			q.EntryApplied(check.Group(key), raft.Entry{Stamp: w.stamp}, ops, results)
			applied[key], state[key] = w.stamp, w.value
		}
	}
	applyAll := func() {
		applyUpTo('x', raft.MaxStamp)
		applyUpTo('y', raft.MaxStamp)
	}
	if !lazily {
		applyAll()
	}
	var session *check.Session
	for i, c := range h {
		if i == 0 || h[i-1].session != c.session {
			session = q.NewSession("a session", check.SessionOptions{})
		}
		ops, results := h.answer(c)
		call := session.Begin(check.Group(c.key), ops)
		applyUpTo(c.key, max(c.stamp, raft.Stamp(results[0].Version)))
		if c.write {
			call.Wrote(c.stamp, results)
		} else {
			call.Read(results, 0)
		}
	}
	applyAll()
	q.Finish()
	return passes
}

// answer returns a call as an operation and its result.
func (h smallHistory) answer(c smallCall) ([]store.Op, []store.Result) {
	op, result := store.Op{Kind: store.Get, Key: []byte{c.key}}, store.Result{Code: store.OK}
	switch {
	case c.write && c.value == "":
		op.Kind = store.Delete
	case c.write:
		op.Kind, op.Value, result.Version = store.Put, []byte(c.value), uint64(c.stamp)
	case c.value == "":
		result.Code = store.Absent
	default:
		writer, _ := strconv.Atoi(c.value)
		result.Value, result.Version = []byte(c.value), uint64(h[writer].stamp)
	}
	return []store.Op{op}, []store.Result{result}
}
