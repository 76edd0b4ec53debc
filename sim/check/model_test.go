package check_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// A batch is one call in a history, whose operations take effect atomically.
type batch struct {
	client   int
	from, to time.Duration // to is zero if no answer came
	ops      []store.Op
	results  []store.Result // nil if the call definitely failed
}

func putAt(key, value string) store.Op {
	return store.Op{Kind: store.Put, Key: []byte(key), Value: []byte(value)}
}

func getAt(key string) store.Op { return store.Op{Kind: store.Get, Key: []byte(key)} }

// scan asks for all keys with the tag t.
var scan = store.Op{Kind: store.Scan, Key: []byte("{t}"), End: []byte("{t}~"), WithValues: true}

// page returns the result of a scan. The argument found alternates between keys and values.
func page(next string, found ...string) store.Result {
	r := store.Result{Code: store.OK}
	for i := 0; i < len(found); i += 2 {
		r.Keys, r.Values = append(r.Keys, []byte(found[i])), append(r.Values, []byte(found[i+1]))
	}
	if next != "" {
		r.Next = []byte(next)
	}
	return r
}

// both puts two keys at once.
func both(client int, from, to time.Duration, value string) batch {
	return batch{client, from, to, []store.Op{putAt("{t}a", value), putAt("{t}b", value)}, []store.Result{done, done}}
}

// reads reads two keys at once.
func reads(client int, from, to time.Duration, a, b store.Result) batch {
	return batch{client, from, to, []store.Op{getAt("{t}a"), getAt("{t}b")}, []store.Result{a, b}}
}

// scans scans all keys.
func scans(client int, from, to time.Duration, found store.Result) batch {
	return batch{client, from, to, []store.Op{scan}, []store.Result{found}}
}

func TestLinearizabilityOfSeveralKeys(t *testing.T) {
	limited := scan
	limited.Limit = 1
	matching := scan
	matching.Match = []byte("*b")
	version := store.Op{Kind: store.Put, Key: []byte("{t}a"), Value: []byte("z"), If: store.IfVersion, Version: 7}
	cases := []struct {
		claim string
		lines []batch
		want  check.Verdict
	}{
		{"what is written together is read together", []batch{
			both(0, 1, 2, "x"),
			reads(1, 3, 4, saw("x"), saw("x")),
		}, check.Pass},
		{"of what is written together no half is seen", []batch{
			both(0, 1, 4, "x"),
			reads(1, 2, 3, saw("x"), absent),
		}, check.Violated},
		{"two reads may see one half each of what is under way", []batch{
			both(0, 1, 6, "x"),
			{1, 2, 3, []store.Op{getAt("{t}b")}, []store.Result{absent}},
			{1, 4, 5, []store.Op{getAt("{t}a")}, []store.Result{saw("x")}},
		}, check.Pass},
		{"one half of a lost command may not surface alone", []batch{
			both(0, 1, 0, "x"),
			{1, 3, 4, []store.Op{getAt("{t}a")}, []store.Result{saw("x")}},
			{1, 5, 6, []store.Op{getAt("{t}b")}, []store.Result{absent}},
		}, check.Violated},
		{"all of a lost command may surface late", []batch{
			both(0, 1, 0, "x"),
			reads(1, 3, 4, absent, absent),
			reads(1, 5, 6, saw("x"), saw("x")),
		}, check.Pass},
		{"operations of a command see those before them", []batch{
			{0, 1, 2, []store.Op{putAt("{t}a", "x"), getAt("{t}a"), putAt("{t}a", "y")}, []store.Result{done, saw("x"), done}},
			{1, 3, 4, []store.Op{getAt("{t}a")}, []store.Result{saw("y")}},
		}, check.Pass},
		{"operations of a command do not see those after them", []batch{
			{0, 1, 2, []store.Op{getAt("{t}a"), putAt("{t}a", "x")}, []store.Result{saw("x"), done}},
		}, check.Violated},
		{"there is an answer to each operation", []batch{
			{0, 1, 2, []store.Op{getAt("{t}a"), getAt("{t}b")}, []store.Result{absent}},
		}, check.Violated},
		{"a scan finds what is there", []batch{
			both(0, 1, 2, "x"),
			scans(1, 3, 4, page("", "{t}a", "x", "{t}b", "x")),
		}, check.Pass},
		{"a scan finds nothing where nothing is", []batch{
			scans(1, 1, 2, page("")),
			both(0, 3, 4, "x"),
		}, check.Pass},
		{"a scan may not miss a key", []batch{
			both(0, 1, 2, "x"),
			scans(1, 3, 4, page("", "{t}a", "x")),
		}, check.Violated},
		{"a scan may not find what is gone", []batch{
			both(0, 1, 2, "x"),
			{0, 3, 4, []store.Op{{Kind: store.Delete, Key: []byte("{t}b")}}, []store.Result{{Code: store.OK, Number: 1}}},
			scans(1, 5, 6, page("", "{t}a", "x", "{t}b", "x")),
		}, check.Violated},
		{"a scan finds the values of one moment", []batch{
			both(0, 1, 2, "x"),
			both(0, 3, 6, "y"),
			scans(1, 4, 5, page("", "{t}a", "y", "{t}b", "x")),
		}, check.Violated},
		{"a scan may end early if it says where to go on", []batch{
			both(0, 1, 2, "x"),
			{1, 3, 4, []store.Op{limited}, []store.Result{page("{t}b", "{t}a", "x")}},
		}, check.Pass},
		{"a scan tells no more than it was asked for", []batch{
			both(0, 1, 2, "x"),
			{1, 3, 4, []store.Op{limited}, []store.Result{page("", "{t}a", "x", "{t}b", "x")}},
		}, check.Violated},
		{"a scan does not go on behind a key that it left out", []batch{
			both(0, 1, 2, "x"),
			{0, 3, 4, []store.Op{putAt("{t}c", "y")}, []store.Result{done}},
			scans(1, 5, 6, page("{t}c", "{t}a", "x")),
		}, check.Violated},
		{"a scan gets on", []batch{
			scans(1, 5, 6, page("{t}")),
			both(0, 7, 8, "x"),
		}, check.Violated},
		{"a scan finds what matches", []batch{
			both(0, 1, 2, "x"),
			{1, 3, 4, []store.Op{matching}, []store.Result{page("", "{t}b", "x")}},
		}, check.Pass},
		{"a scan finds nothing that does not match", []batch{
			both(0, 1, 2, "x"),
			{1, 3, 4, []store.Op{matching}, []store.Result{page("", "{t}a", "x", "{t}b", "x")}},
		}, check.Violated},
		{"a write may depend on a version", []batch{
			{0, 1, 2, []store.Op{putAt("{t}a", "x")}, []store.Result{{Code: store.OK, Version: 7}}},
			{0, 3, 4, []store.Op{version}, []store.Result{{Code: store.OK, Version: 8}}},
			reads(1, 5, 6, store.Result{Code: store.OK, Value: []byte("z"), Version: 8}, absent),
		}, check.Pass},
		{"a write may not depend on a version that is over", []batch{
			{0, 1, 2, []store.Op{putAt("{t}a", "x")}, []store.Result{{Code: store.OK, Version: 7}}},
			{0, 3, 4, []store.Op{putAt("{t}a", "y")}, []store.Result{{Code: store.OK, Version: 8}}},
			{0, 5, 6, []store.Op{version}, []store.Result{{Code: store.OK, Version: 9}}},
		}, check.Violated},
	}
	for _, c := range cases {
		if got := tellBatches(c.lines).Check(time.Minute); got.Verdict != c.want {
			t.Errorf("%s: %v, want %v", c.claim, got.Verdict, c.want)
		} else if got.Verdict == check.Violated && got.Key != "{t}" {
			t.Errorf("%s: the culprit is %q", c.claim, got.Key)
		}
	}
}

// tellBatches builds a history by replaying the batches in time order.
func tellBatches(lines []batch) *check.History {
	h := &check.History{}
	processes := map[int]*check.Process{}
	for moment := time.Duration(1); moment < 10; moment++ {
		for _, l := range lines {
			if processes[l.client] == nil {
				processes[l.client] = h.NewProcess()
			}
			p := processes[l.client]
			if l.from == moment {
				p.Invoke(moment, l.ops...)
			}
			switch {
			case l.to == 0 && l.from == moment:
				p.OutcomeUnknown()
			case l.to == moment && l.results == nil:
				p.Fail()
			case l.to == moment:
				p.Answer(moment, l.results...)
			}
		}
	}
	return h
}

func TestDomain(t *testing.T) {
	for key, want := range map[string]string{ // any order: the iterations are independent
		"k": "k", "{t}a": "{t}", "x{t}b": "{t}", "{}a": "{}a", "{a": "{a", "a}{b}": "{b}", "": "",
	} {
		if got := check.Domain([]byte(key)); got != want {
			t.Errorf("%q is judged with %q, want %q", key, got, want)
		}
	}
}
