package check_test

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// A line is one call in a history: a client runs op between two times. An end time of zero means that no answer came.
type line struct {
	client   int
	from, to time.Duration
	op       store.Op
	result   store.Result
	failed   bool
}

func put(value string) store.Op {
	return store.Op{Kind: store.Put, Key: []byte("k"), Value: []byte(value)}
}

func overwrite(at int64, value string) store.Op {
	return store.Op{Kind: store.Overwrite, Key: []byte("k"), Offset: at, Value: []byte(value)}
}

func part(from, until int64) store.Op {
	return store.Op{Kind: store.Range, Key: []byte("k"), Offset: from, Until: until}
}

func add(delta int64) store.Op { return store.Op{Kind: store.Add, Key: []byte("k"), Delta: delta} }

var get = store.Op{Kind: store.Get, Key: []byte("k")}

func saw(value string) store.Result { return store.Result{Code: store.OK, Value: []byte(value)} }

var (
	done   = store.Result{Code: store.OK}
	absent = store.Result{Code: store.Absent}
)

func TestLinearizability(t *testing.T) {
	cases := []struct {
		claim string
		lines []line
		want  check.Verdict
	}{
		{"a read sees the last write", []line{
			{0, 1, 2, put("a"), done, false},
			{1, 3, 4, get, saw("a"), false},
		}, check.Pass},
		{"a read after a write may not miss it", []line{
			{0, 1, 2, put("a"), done, false},
			{1, 3, 4, get, absent, false},
		}, check.Violated},
		{"a lost write may surface late", []line{
			{0, 1, 0, put("a"), done, false},
			{1, 3, 4, get, absent, false},
			{1, 5, 6, get, saw("a"), false},
		}, check.Pass},
		{"a lost write may not unhappen", []line{
			{0, 1, 0, put("a"), done, false},
			{1, 3, 4, get, saw("a"), false},
			{1, 5, 6, get, absent, false},
		}, check.Violated},
		{"a lost read constrains nothing", []line{
			{0, 1, 2, put("a"), done, false},
			{1, 1, 0, get, absent, false},
		}, check.Pass},
		{"a definite failure is never visible", []line{
			{0, 1, 2, put("a"), done, true},
			{1, 3, 4, get, saw("a"), false},
		}, check.Violated},
		{"an append is applied once", []line{
			{0, 1, 2, store.Op{Kind: store.Append, Key: []byte("k"), Value: []byte("x")}, store.Result{Code: store.OK, Number: 1}, false},
			{1, 3, 4, get, saw("xx"), false},
		}, check.Violated},
		{"an increment starts from what is there", []line{
			{0, 1, 2, put("41"), done, false},
			{0, 3, 4, add(1), store.Result{Code: store.OK, Number: 42}, false},
			{1, 5, 6, get, saw("42"), false},
		}, check.Pass},
		{"a sum that is no number any more is refused and changes nothing", []line{
			{0, 1, 2, add(math.MinInt64), store.Result{Code: store.OK, Number: math.MinInt64}, false},
			{0, 3, 4, add(-1), store.Result{Code: store.Overflow}, false},
			{0, 5, 6, add(math.MaxInt64), store.Result{Code: store.OK, Number: -1}, false},
			{1, 7, 8, get, saw("-1"), false},
		}, check.Pass},
		{"a sum that is a number is not refused", []line{
			{0, 1, 2, add(5), store.Result{Code: store.OK, Number: 5}, false},
			{0, 3, 4, add(-1), store.Result{Code: store.Overflow}, false},
		}, check.Violated},
		{"a condition that failed changed nothing", []line{
			{0, 1, 2, put("a"), done, false},
			{0, 3, 4, store.Op{Kind: store.Put, Key: []byte("k"), Value: []byte("b"), If: store.IfAbsent}, store.Result{Code: store.Mismatch}, false},
			{1, 5, 6, get, saw("a"), false},
		}, check.Pass},
		{"a condition may not fail that holds", []line{
			{0, 1, 2, put("a"), done, false},
			{0, 3, 4, store.Op{Kind: store.Put, Key: []byte("k"), Value: []byte("b"), If: store.IfValue, Expected: []byte("a")},
				store.Result{Code: store.Mismatch}, false},
		}, check.Violated},
		{"a part is that of the value", []line{
			{0, 1, 2, put("abcdef"), done, false},
			{1, 3, 4, part(1, -1), store.Result{Code: store.OK, Value: []byte("bcde"), Number: 6}, false},
			{1, 5, 6, part(-9, 2), store.Result{Code: store.OK, Value: []byte("ab"), Number: 6}, false},
			{1, 7, 8, part(5, 3), store.Result{Code: store.OK, Value: []byte{}, Number: 6}, false},
		}, check.Pass},
		{"a part may not come from elsewhere", []line{
			{0, 1, 2, put("abcdef"), done, false},
			{1, 3, 4, part(1, -1), store.Result{Code: store.OK, Value: []byte("abcd"), Number: 6}, false},
		}, check.Violated},
		{"a part may not be one of an older value", []line{
			{0, 1, 2, put("abc"), done, false},
			{0, 3, 4, put("abd"), done, false},
			{1, 5, 6, part(2, 0), store.Result{Code: store.OK, Value: []byte("c"), Number: 3}, false},
		}, check.Violated},
		{"a part tells how long the whole is", []line{
			{0, 1, 2, put("abcdef"), done, false},
			{1, 3, 4, part(0, 2), store.Result{Code: store.OK, Value: []byte("ab"), Number: 2}, false},
		}, check.Violated},
		{"there is no part of what is absent", []line{
			{1, 3, 4, part(0, 2), absent, false},
			{1, 5, 6, part(0, 2), store.Result{Code: store.OK, Value: []byte{}}, false},
		}, check.Violated},
		{"an overwrite replaces, and grows with zeros", []line{
			{0, 1, 2, overwrite(2, "x"), store.Result{Code: store.OK, Number: 3}, false},
			{0, 3, 4, overwrite(0, "ab"), store.Result{Code: store.OK, Number: 3}, false},
			{0, 5, 6, overwrite(2, "cd"), store.Result{Code: store.OK, Number: 4}, false},
			{1, 7, 8, get, saw("abcd"), false},
		}, check.Pass},
		{"an overwrite keeps what is around it", []line{
			{0, 1, 2, put("abcd"), done, false},
			{0, 3, 4, overwrite(1, "x"), store.Result{Code: store.OK, Number: 4}, false},
			{1, 5, 6, get, saw("ax"), false},
		}, check.Violated},
		{"a gap is filled with zeros", []line{
			{0, 1, 2, overwrite(1, "x"), store.Result{Code: store.OK, Number: 2}, false},
			{1, 3, 4, get, saw(" x"), false},
		}, check.Violated},
		{"a read tells the stamp of the write it saw", []line{
			{0, 1, 2, put("a"), store.Result{Code: store.OK, Version: 7}, false},
			{1, 3, 4, get, store.Result{Code: store.OK, Value: []byte("a"), Version: 6}, false},
		}, check.Violated},
	}
	for _, c := range cases {
		if got := tell(c.lines).Check(time.Minute); got.Verdict != c.want {
			t.Errorf("%s: %v, want %v", c.claim, got.Verdict, c.want)
		}
	}
}

// These writes have too many orders to try them all. Another key is linearizable only if its unanswered write takes
// effect.
func TestManyUnansweredWritesWithoutEffect(t *testing.T) {
	if testing.Short() {
		t.Skip("short: searches many orders")
	}
	var lines []line
	for client := range 20 {
		lines = append(lines, line{client + 1, 1, 0, overwrite(int64(client), "x"), done, false})
	}
	lines = append(lines, line{0, 2, 3, get, absent, false})
	putOther := store.Op{Kind: store.Put, Key: []byte("other"), Value: []byte("a")}
	getOther := store.Op{Kind: store.Get, Key: []byte("other")}
	lines = append(lines, line{21, 1, 0, putOther, done, false}, line{0, 4, 5, getOther, saw("a"), false})
	if got := tell(lines).Check(10 * time.Second).Verdict; got != check.Pass {
		t.Errorf("the verdict is %v", got)
	}

	// Only a search of all orders could show that none explains this read.
	lines = append(lines, line{0, 6, 7, get, saw("y"), false})
	if got := tell(lines).Check(200 * time.Millisecond).Verdict; got == check.Pass {
		t.Error("a read of a value that nobody wrote has passed")
	}
}

func tell(lines []line) *check.History {
	batches := make([]batch, len(lines))
	for i, l := range lines {
		batches[i] = batch{l.client, l.from, l.to, []store.Op{l.op}, nil}
		if !l.failed {
			batches[i].results = []store.Result{l.result}
		}
	}
	return tellBatches(batches)
}

func TestHistoryResultNamesTheKey(t *testing.T) {
	elsewhere := store.Op{Kind: store.Put, Key: []byte("sound"), Value: []byte("b")}
	h := tell([]line{
		{0, 1, 2, elsewhere, done, false},
		{0, 3, 4, put("a"), done, false},
		{1, 5, 6, get, absent, false},
	})
	j := h.Check(time.Minute)
	if j.Key != "k" {
		t.Errorf("culprit %q, want k", j.Key)
	}
	var page bytes.Buffer
	if err := j.Visualize(&page, []check.Annotation{{Tag: "faults", From: 1, To: 3, Text: "crash of node 2"}}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(page.String(), "crash of node 2") {
		t.Error("the page does not show the fault")
	}
	if strings.Contains(page.String(), "sound") {
		t.Error("the page shows operations on a key that has an order")
	}
}

func TestUnexplained(t *testing.T) {
	j := tell([]line{
		{0, 1, 2, put("a"), done, false},
		{1, 3, 5, get, saw("a"), false},
		{0, 4, 6, get, absent, false},
		{1, 7, 8, get, saw("c"), false},
	}).Check(time.Minute)
	m, found := j.Unexplained()
	if want := `ends with put "k" "a": ok, then get "k": ok "a" and leaves the key "a"; it cannot include get "k", called at 0.000 s, which returned absent`; !found || !strings.Contains(m.String(), want) {
		t.Errorf("%v: %v\nwant %s", found, m, want)
	}
	if m, found := tell([]line{{0, 1, 2, put("a"), done, false}}).Check(time.Minute).Unexplained(); found {
		t.Errorf("an order was found, and yet there is no place for %v", m)
	}
	first, _ := tell([]line{{0, 1, 2, get, saw("a"), false}}).Check(time.Minute).Unexplained()
	if text := first.String(); !strings.Contains(text, "ends with nothing and leaves the key absent") {
		t.Errorf("of an answer that cannot be the first is told: %s", text)
	}
}

func TestUnexplainedNamesMissedWrite(t *testing.T) {
	for value, missed := range map[string]string{"a": `put "k" "b"`, "b": `put "k" "c"`, "never": ""} {
		u, _ := tell([]line{
			{0, 1, 2, put("a"), done, false},
			{0, 3, 4, put("b"), done, false},
			{0, 5, 6, put("c"), done, false},
			{1, 7, 8, get, saw(value), false},
		}).Check(time.Minute).Unexplained()
		if u.Missed != missed {
			t.Errorf("a read of %q missed %q, want %q", value, u.Missed, missed)
		}
	}
}

func TestPipelineKeepsOrder(t *testing.T) {
	for want, result := range map[check.Verdict]store.Result{check.Pass: saw("a"), check.Violated: absent} {
		var h check.History
		writer, reader := h.NewProcess(), h.NewProcess()
		writer.Invoke(1, put("a"))
		reader.Invoke(1, get)
		reader.Follow(writer)
		writer.Answer(5, done)
		reader.Answer(5, result)
		if got := h.Check(time.Minute).Verdict; got != want {
			t.Errorf("a read behind a write returned %v: %v", result, got)
		}
	}
}

func TestOnlyALaterSwapExcusesAnUnsureWatch(t *testing.T) {
	const stamp = 7
	db, key := check.Databases[1], []byte("a")
	for steps, want := range map[string]check.Verdict{ // any order: the iterations are independent
		"watch exec":      check.Violated,
		"swap watch exec": check.Violated,
		"watch swap exec": check.Pass,
	} {
		h := &check.History{Partitions: 1, ExactWatches: true}
		p := h.NewProcess()
		for i, step := range strings.Fields(steps) {
			now := time.Duration(i+1) * time.Second
			switch step {
			case "watch":
				p.Invoke(now, store.Op{Kind: store.Get, DB: db, Key: key})
				p.Watched(stamp)
				p.Answer(now, store.Result{Code: store.Absent})
			case "swap":
				p.Invoke(now, store.Op{Kind: store.Swap, DB: db, OtherDB: check.Databases[2]})
				p.Answer(now, store.Result{Code: store.OK})
			case "exec":
				p.Invoke(now, store.Op{Kind: store.Begin, Key: key}, store.Op{Kind: store.Require, DB: db, Key: key, Since: stamp})
				p.Answer(now, store.Result{Code: store.Aborted}, store.Result{Code: store.Mismatch})
			}
		}
		if got := h.Check(time.Minute).Verdict; got != want {
			t.Errorf("%s: got %v, want %v", steps, got, want)
		}
	}
}
