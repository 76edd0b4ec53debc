package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func newDatabaseClient(t *testing.T) *client {
	c := newClient(t)
	c.raise(ApplicationLevel)
	return c
}

func (o Op) in(db uint8) Op {
	o.DB = db
	return o
}

func swapOp(a, b uint8) Op { return Op{Kind: Swap, DB: a, OtherDB: b} }

// contents returns the strings of all databases, as db:key=value.
func (c *client) contents() string {
	var all []string
	for db := range uint8(Databases) {
		r := c.decode(c.store.Read(Command{Ops: []Op{{Kind: Scan, DB: db, WithValues: true}}}.AppendTo(nil))).Results[0]
		for i, key := range r.Keys {
			all = append(all, fmt.Sprintf("%d:%s=%s", db, key, r.Values[i]))
		}
	}
	return strings.Join(all, " ")
}

func TestOperationsOnDatabases(t *testing.T) {
	const before = "0:k=zero 1:k=one 1:m=more"
	for _, row := range []struct {
		op   Op
		want string
	}{
		{op(Put, "k", "new").in(15), before + " 15:k=new"},
		{redisOp("getex k").in(1), before},
		{op(Delete, "k", "").in(1), "0:k=zero 1:m=more"},
		{Op{Kind: Clear, OnlyDB: true}, "1:k=one 1:m=more"},
		{Op{Kind: Clear, OnlyDB: true, DB: 1}, "0:k=zero"},
		{Op{Kind: Clear, DB: 2}, ""},
		{swapOp(0, 1), "0:k=one 0:m=more 1:k=zero"},
		{swapOp(7, 0), "1:k=one 1:m=more 7:k=zero"},
		{swapOp(1, 1), before},
		{redisOp("move k 1"), before},
		{redisOp("move m 0").in(1), "0:k=zero 0:m=more 1:k=one"},
		{redisOp("copy k k db 0 replace").in(1), "0:k=one 1:k=one 1:m=more"},
		{redisOp("copy m n").in(1), before + " 1:n=more"},
		{redisOp("rename m k").in(1), "0:k=zero 1:k=more"},
	} {
		c := newDatabaseClient(t)
		c.do(op(Put, "k", "zero"), op(Put, "k", "one").in(1), op(Put, "m", "more").in(1))
		digest, memory := c.store.databases.digest(0), c.store.MemoryBytes()
		c.do(begin, row.op, op(Put, "k", "undone").in(1), Op{Kind: Require, Key: []byte("none"), Version: 1})
		if got := c.contents(); got != before || c.store.databases.digest(0) != digest || c.store.MemoryBytes() != memory {
			t.Errorf("%v was not undone: %s", row.op, got)
		}
		c.do(row.op)
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 1))
		if got := c.contents(); got != row.want || c.store.Len() != len(strings.Fields(got)) {
			t.Errorf("%v left %d keys: %s, want %s", row.op, c.store.Len(), got, row.want)
		}
	}
}

func TestDatabasesBelowTheirLevel(t *testing.T) {
	c := newClient(t)
	c.raise(SessionLevel)
	c.do(op(Put, "k", ""))
	for i, o := range []Op{op(Put, "k", "").in(1), redisOp("rpush l a").in(1), redisOp("move k 1"), swapOp(0, 0)} {
		command := Command{Session: Session{ID: uint64(2 + i), Serial: 1}, Ops: []Op{o}}
		if got := c.apply(command).Verdict; got != Invalid || !c.store.Premature(command.AppendTo(nil)) {
			t.Errorf("%v is %v", o, got)
		}
	}
	if got := c.do(redisOp("copy k k db 1")); !strings.HasPrefix(got, `failed "-ERR DB index`) {
		t.Errorf("COPY to database 1 gave %s", got)
	}
	c.do(Op{Kind: Clear, OnlyDB: true})
	if c.store.Len() != 0 {
		t.Error("FLUSHDB left keys")
	}
	for _, o := range []Op{op(Get, "k", "").in(Databases), swapOp(0, Databases)} {
		if o.Validate() == nil {
			t.Errorf("%v is valid", o)
		}
	}
}

func TestWatchAcrossDatabases(t *testing.T) {
	put, remove := op(Put, "k", ""), op(Delete, "k", "")
	for name, row := range map[string]struct {
		present bool // the key exists in databases 0 and 1, with the same version
		between []Op
		holds   bool
	}{
		"written elsewhere":       {true, []Op{put}, true},
		"flushed elsewhere":       {true, []Op{{Kind: Clear, OnlyDB: true}}, true},
		"others swapped":          {true, []Op{swapOp(0, 2)}, true},
		"swapped":                 {true, []Op{swapOp(0, 1)}, false},
		"moved":                   {true, []Op{redisOp("move k 2").in(1)}, false},
		"came and went":           {false, []Op{put.in(1), remove.in(1)}, false},
		"came and went elsewhere": {false, []Op{put, remove}, true},
		"swapped in and out":      {false, []Op{put, swapOp(0, 1), swapOp(0, 1)}, false},
	} {
		c := newDatabaseClient(t)
		watch := Op{Kind: Require, DB: 1, Key: []byte("k"), Since: c.stamp}
		if row.present {
			c.do(put, put.in(1))
			watch.Version, watch.Since = c.stamp, c.stamp
		}
		for _, o := range row.between {
			c.do(o)
		}
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
		if got := c.do(watch); strings.HasPrefix(got, "ok") != row.holds {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// A session that has read a swapped key must not read from before the swap afterwards.
func TestReadObservesSwap(t *testing.T) {
	c := newDatabaseClient(t)
	c.do(op(Put, "k", "v"))
	c.do(swapOp(0, 1))
	swapped := c.stamp
	c.do(op(Put, "other", ""))
	if got := c.read(op(Get, "k", "").in(1)); c.store.Observed() != swapped || got != fmt.Sprintf(`ok "v" v%d`, swapped) {
		t.Errorf("%s, observed at %d; the swap was at %d", got, c.store.Observed(), swapped)
	}
}

func TestKeysExpireInAllDatabases(t *testing.T) {
	c := newDatabaseClient(t)
	expiring := func(db uint8, at int64) Op { return Op{Kind: PutExpiring, DB: db, Key: []byte("k"), ExpiresAt: at} }
	c.at(5, expiring(0, 30), expiring(3, 10), expiring(15, 20), redisOp("move k 4").in(3))
	for left, at := range slices.Backward([]int64{31, 21, 11}) {
		if due := c.store.Due(); due != uint64(at)*millisecond {
			t.Fatalf("due at %d, want %d ms", due, at)
		}
		c.stamp = c.store.Due()
		c.do(op(Delete, "other", ""))
		if c.store.Len() != left {
			t.Fatalf("%d keys at %d ms, want %d", c.store.Len(), at, left)
		}
	}
}

func TestQualifiedKeys(t *testing.T) {
	c := newDatabaseClient(t)
	var observed []string
	c.store.Observe(func(key string) { observed = append(observed, key) })
	for _, key := range []string{"", "k", qualifier, QualifiedKey(1, "k")} {
		for db := range uint8(3) {
			name := QualifiedKey(db, key)
			_, before := c.store.Peek([]byte(name))
			c.do(DoOp([][]byte{[]byte("rpush"), []byte(key), nil}).in(db))
			_, after := c.store.Peek([]byte(name))
			if gotDB, gotKey := SplitKey(name); gotDB != db || gotKey != key || before || !after || observed[len(observed)-1] != name {
				t.Errorf("%q in database %d is %q in %d; present before: %v, after: %v", key, db, gotKey, gotDB, before, after)
			}
		}
	}
	if QualifiedKey(0, "k") != "k" {
		t.Error("earlier releases cannot understand a key of database 0")
	}
}
