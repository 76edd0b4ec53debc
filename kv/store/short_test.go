package store

import (
	"strconv"
	"strings"
	"testing"
)

func TestShortReads(t *testing.T) {
	c := newTypedClient(t)
	c.at(100, op(Put, "k", "value"), op(Put, "long", strings.Repeat("v", MaxShortBytes+1)), expiring("brief", 10),
		redisOp("hset h f 1"), manyArgs("rpush list #", 20_000, strconv.Itoa))
	half := Op{Kind: Range, Key: []byte("long"), Until: MaxShortBytes/2 + 1}
	var r ShortRead
	for _, test := range []struct {
		now   uint64
		short bool
		ops   []Op
	}{
		{105, true, []Op{op(Get, "k", ""), op(Get, "absent", ""), op(Get, "h", ""), op(Length, "long", ""), half}},
		{105, true, []Op{redisOp("hgetall h"), redisOp("lrange list 0 9"), redisOp("llen k"), redisOp("pttl brief")}},
		{111, true, []Op{op(Get, "k", "")}},
		{111, false, []Op{op(Get, "brief", "")}},
		{111, false, []Op{redisOp("pttl brief")}},
		{105, false, []Op{op(Get, "long", "")}},
		{105, false, []Op{half, half}},
		{105, false, []Op{redisOp("lrange list 0 -1")}},
		{105, false, []Op{redisOp("lpos list absent")}},
		{105, false, []Op{op(Get, strings.Repeat("k", MaxKeyBytes+1), "")}},
		{105, false, []Op{op(Put, "k", "other")}},
		{105, false, []Op{redisOp("lpop list")}},
		{105, false, []Op{{Kind: Size}}},
		{105, false, nil},
	} {
		digest := c.store.Digest()
		r.Ops = test.ops
		if ok := c.store.ReadShort(&r, test.now*millisecond); ok != test.short || c.store.Digest() != digest {
			t.Errorf("%.80v at %d: answered is %v, or the store has changed", test.ops, test.now, ok)
		}
		if !test.short {
			continue
		}
		encoded, _ := c.store.ReadAt(Command{Ops: test.ops}.AppendTo(nil), test.now*millisecond)
		c.read(redisOp("lrange list 100 200")) // the results must survive other uses of the store
		if got, want := c.results(Reply{Verdict: Applied, Results: r.Results}), c.results(c.decode(encoded)); got != want {
			t.Errorf("%v gave %.200s, want %.200s", test.ops, got, want)
		}
	}
}

func TestShortReadsAllocateNothing(t *testing.T) {
	c := newTypedClient(t)
	c.at(100, op(Put, "k", "value"))
	r := ShortRead{Ops: []Op{op(Get, "k", "")}}
	if n := testing.AllocsPerRun(100, func() { c.store.ReadShort(&r, 0) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
