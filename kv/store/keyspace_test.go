package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
)

func newTypedClient(t *testing.T) *client {
	c := newClient(t)
	c.raise(TypesLevel)
	return c
}

func redisOp(line string) Op { return DoOp(bytes.Fields([]byte(line))) }

var begin = Op{Kind: Begin}

func TestTypedOperationsOnCollections(t *testing.T) {
	c := newTypedClient(t)
	c.do(redisOp("rpush l a"))
	for _, o := range []Op{
		op(Get, "l", ""), op(Length, "l", ""), op(Range, "l", ""), add("l", 1), op(Append, "l", ""), op(Overwrite, "l", ""),
		op(Put, "l", "").old(), op(Delete, "l", "").old(), op(Put, "l", "").when(IfValue, ""),
	} {
		c.expect("wrong-type v1002", o)
	}
	c.expect("ok 1 key", Op{Kind: Scan, Type: "list"})
	c.expect("ok", Op{Kind: Scan, Type: "string"})
	c.expect(`ok v1014; ok "x" v1014`, op(Put, "l", "x"), op(Get, "l", ""))
}

func TestTransaction(t *testing.T) {
	c := newTypedClient(t)
	c.do(op(Put, "s", "x"))
	watch := Op{Kind: Require, Key: []byte("s"), Version: c.stamp}
	c.expect("ok; ok 1 v1002; not-a-number v1002; ok v1003", begin, watch, add("s", 1), op(Put, "s", "y"))
	c.expect("aborted; mismatch v1003; aborted", begin, watch, op(Delete, "s", ""))

	for range 3 {
		c.do(redisOp("rpush q " + strings.Repeat("x", MaxValueBytes)))
	}
	if got := c.do(begin, redisOp("lrange q 0 -1"), op(Delete, "q", "")); !strings.HasPrefix(got, "aborted; too-large") || c.store.Len() != 2 {
		t.Errorf("a reply that does not fit gave %s, and left %d keys", got, c.store.Len())
	}
}

func TestParts(t *testing.T) {
	put, get, remove := op(Put, "k", "v"), op(Get, "k", ""), op(Delete, "k", "")
	absent, long := Op{Kind: Require, Key: []byte("k"), Since: 1}, op(Get, "long", "")
	for name, row := range map[string]struct {
		parts   [][]Op
		want    string
		present bool // whether the key k exists afterwards
	}{
		"in order":       {[][]Op{{get}, {put}, {get}}, "[absent ok ok]", true},
		"transactions":   {[][]Op{{begin, absent, put}, {begin, absent, remove}, {get}}, "[ok ok ok aborted mismatch aborted ok]", true},
		"came and went":  {[][]Op{{put}, {remove}, {begin, absent, put}}, "[ok ok aborted mismatch aborted]", false},
		"a long reply":   {[][]Op{{put, long}, {remove, long}, {remove}}, "[ok ok too-large too-large too-large]", true},
		"much work":      {[][]Op{{put}, {begin, remove, redisOp("lcs long short")}}, "[ok too-large too-large too-large]", true},
		"an empty part":  {[][]Op{{put}, {}}, "[]", false},
		"a begin within": {[][]Op{{put, begin}}, "[]", false},
	} {
		c := newTypedClient(t)
		c.do(op(Put, "long", strings.Repeat("x", partsReplyBytes*2/3)), op(Put, "short", "x"))
		command := Command{Session: Session{ID: 99, Born: c.stamp, Serial: 1}}
		for _, part := range row.parts {
			command.Ops, command.Parts = append(command.Ops, part...), append(command.Parts, uint8(len(part)))
		}
		for repeat := range uint64(2) {
			reply, err := DecodeReply(c.store.Apply(c.stamp+1+repeat, command.AppendTo(nil)))
			var codes []Code
			for _, r := range reply.Results {
				codes = append(codes, r.Code)
			}
			if _, present := c.store.Peek([]byte("k")); err != nil || fmt.Sprint(codes) != row.want || present != row.present {
				t.Errorf("%s: %v, %v; present: %v", name, codes, err, present)
			}
		}
	}
}

func TestWatchedKeyThatCameAndWent(t *testing.T) {
	var many []Op
	for i := range removals.Buckets {
		many = append(many, op(Put, fmt.Sprint(i), ""))
	}
	put, flush := op(Put, "k", ""), Op{Kind: Clear}
	for name, row := range map[string]struct {
		between []Op
		want    string
	}{
		"deleted":       {[]Op{put, op(Delete, "k", "")}, "mismatch"},
		"popped":        {[]Op{redisOp("rpush k a"), redisOp("lpop k")}, "mismatch"},
		"expired":       {[]Op{{Kind: PutExpiring, Key: []byte("k"), ExpiresAt: 1}}, "mismatch"},
		"flushed":       {[]Op{put, flush}, "mismatch"},
		"flushed many":  {append(many, put, flush), "mismatch"},
		"another key":   {[]Op{op(Put, "other", ""), op(Delete, "other", "")}, "ok"},
		"another flush": {[]Op{op(Put, "other", ""), flush}, "ok"},
	} {
		c := newTypedClient(t)
		c.at(5, put, op(Delete, "k", ""))
		watch := Op{Kind: Require, Key: []byte("k"), Since: c.stamp}
		for _, o := range row.between {
			c.at(5, o)
		}
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
		if read, logged := c.read(watch), c.at(5, watch); read != row.want || logged != row.want {
			t.Errorf("%s: %s in a read and %s in the log, want %s", name, read, logged, row.want)
		}
	}
}

func TestCopiesOfStringsAreIndependent(t *testing.T) {
	c := newTypedClient(t)
	c.do(op(Put, "a", "123"), op(Append, "a", "4"), redisOp("copy a b"), op(Append, "a", "a"), op(Append, "b", "b"))
	c.expect(`ok "1234a" v1002; ok "1234b" v1002`, op(Get, "a", ""), op(Get, "b", ""))
}

func TestPanicIsUndone(t *testing.T) {
	c := newTypedClient(t)
	c.store.Observe(func(string) { panic("a bug") })
	const internal = `internal "-ERR not done: internal "…(86)`
	c.expect("aborted; aborted; "+internal, begin, op(Put, "a", ""), redisOp("rpush l x"))
	c.expect(internal+"; ok v1003; ok 1", redisOp("rpush l x"), op(Put, "b", ""), Op{Kind: Size})
	if err := c.store.Bug(); err == nil || err.Error() != "rpush with 2 arguments: a bug" || c.store.Bug() != nil {
		t.Errorf("the bug is told as %v, or twice", err)
	}
}

func TestLongPopIsRememberedOrNotDone(t *testing.T) {
	c := newTypedClient(t)
	job := strings.Repeat(" "+strings.Repeat("x", 2*MaxRememberedReply), 2)
	c.do(redisOp("rpush q" + job))
	pop := Command{Session: Session{ID: 2, Born: 1, Serial: 1}, Ops: []Op{redisOp("lpop q")}}
	first := c.results(c.apply(pop))
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
	if again := c.results(c.apply(pop)); again != first || !strings.HasPrefix(first, "ok") {
		t.Errorf("a pop gave %s, and repeated %s", first, again)
	}
	c.store.sessions.bytes += MaxRememberedBytes / 2
	if got := c.do(redisOp("lpop q")); !strings.HasPrefix(got, `too-large "-OVERLOADED`) || c.store.Len() != 1 {
		t.Errorf("without memory to remember it, a pop gave %s and left %d keys", got, c.store.Len())
	}
}

func TestWithoutGrowth(t *testing.T) {
	c := newTypedClient(t)
	c.do(op(Put, "a", "1"), redisOp("rpush l x"))
	for i, step := range []struct {
		ops  []Op
		want string
	}{
		{nil, `ok v1002; ok ":1\r\n"`}, // the same command again
		{[]Op{begin, op(Delete, "a", "")}, "aborted; aborted; out-of-memory; aborted"},
		{[]Op{op(Delete, "a", ""), redisOp("lpop l")}, `ok 1; ok "$1\r\nx\r\n"; out-of-memory; out-of-memory`},
	} {
		c.stamp++
		ops := append(step.ops, op(Put, "a", "growth"), redisOp("rpush l growth"))
		logged := c.store.WithoutGrowth(Command{Session: Session{1, 1, uint64(i + 1), 0}, Ops: ops}.AppendTo(nil))
		if got := c.results(c.decode(c.store.Apply(c.stamp, logged))); got != step.want || bytes.Contains(logged, []byte("growth")) {
			t.Errorf("%q gave %s, want %s", logged, got, step.want)
		}
	}
	if n := c.store.MemoryBytes(); n != 0 {
		t.Errorf("an empty store takes %d bytes", n)
	}
}
