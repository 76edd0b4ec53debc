package store

import (
	"fmt"
	"math"
	"testing"
)

func expiring(key string, ttl int64) Op {
	return Op{Kind: PutExpiring, Key: []byte(key), Value: []byte("1"), TTL: ttl}
}

// at applies an entry whose leader's wall clock shows the given millisecond. The entry's stamp is independent of that
// time.
func (c *client) at(now uint64, ops ...Op) string {
	c.stamp++
	c.serial++
	command := Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: ops}.AppendTo(nil)
	return c.results(c.decode(c.store.Apply(c.stamp, WithTime(command, c.stamp, now*millisecond))))
}

// expectAt runs a read at the given millisecond, and checks its results.
func (c *client) expectAt(now uint64, want string, o Op) {
	c.t.Helper()
	got := "waits"
	if reply, ok := c.store.ReadAt(Command{Ops: []Op{o}}.AppendTo(nil), now*millisecond); ok {
		got = c.results(c.decode(reply))
	}
	if got != want {
		c.t.Errorf("%v at %d gave %s, want %s", o, now, got, want)
	}
}

func TestReadsWaitForExpiry(t *testing.T) {
	for _, read := range []struct {
		op            Op
		before, after string
	}{
		{op(Get, "k", ""), `ok "1" v1002`, "absent"},
		{Op{Kind: Size}, "ok 1", "ok"},
		{Op{Kind: Scan}, "ok 1 key", "ok"},
		{Op{Kind: RandomKey}, `ok "k" 1`, "absent"},
		{redisOp("pttl k"), `ok ":0\r\n" v1002`, `ok ":-2\r\n"`},
	} {
		c := newTypedClient(t)
		c.at(100, expiring("k", 10))
		c.expectAt(110, read.before, read.op)
		c.expectAt(111, "waits", read.op)
		c.expectAt(111, "absent", op(Get, "other", ""))
		c.at(c.store.Due() / millisecond)
		c.expectAt(111, read.after, read.op)
		c.expectAt(105, read.after, read.op)
	}
}

func TestWritesAndExpiry(t *testing.T) {
	for _, write := range []struct {
		op      Op
		expires int64
	}{
		{op(Put, "k", "2"), 0},
		{Op{Kind: Put, Key: []byte("k"), KeepTTL: true}, 110},
		{add("k", 1), 110},
		{op(Append, "k", "2"), 110},
		{op(Overwrite, "k", "2"), 110},
		{expiring("k", 1), 106},
		{expiring("k", 1).when(IfAbsent, ""), 110},
		{expiring("k", math.MaxInt64), 110},
		{Op{Kind: PutExpiring, Key: []byte("k"), ExpiresAt: math.MaxInt64}, math.MaxInt64},
	} {
		c := newTypedClient(t)
		c.at(100, expiring("k", 10))
		c.at(105, write.op)
		if got := c.store.records.Get([]byte("k")).Expires; got != write.expires {
			t.Errorf("after %v it expires at %d, want %d", write.op, got, write.expires)
		}
		loaded(t, c.store, all(c.store.Snapshot(), 7))
	}
}

// More keys expire than an entry removes, and the clock of the next leader is behind.
func TestExpiredKeysDoNotReturn(t *testing.T) {
	c := newTypedClient(t)
	for i := range 2 * hurriedPerEmptyEntry {
		c.at(100, expiring(fmt.Sprint(i), 10))
	}
	c.at(100, expiring("y", 20), expiring("z", 20))
	c.at(1000)
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
	if got, want := c.at(101, add("y", 1)), fmt.Sprint("ok 1 v", c.stamp); got != want || c.store.Due() != 1 {
		t.Errorf("an expired counter gave %s, want %s; more is due at %d", got, want, c.store.Due())
	}
	c.expectAt(101, "absent", op(Get, "z", ""))
	c.expectAt(101, "ok 1 key", Op{Kind: Scan})
	if got := c.at(101, begin, Op{Kind: Require, Key: []byte("z"), Since: 1}); got != "aborted; mismatch" {
		t.Errorf("a watch from before the key was written gave %s", got)
	}
	c.at(102)
	if s := c.store; s.Len() != 1 || s.Due() != 0 || s.clock != 102 {
		t.Errorf("%d keys are left, due at %d, and the clock shows %d", s.Len(), s.Due(), s.clock)
	}
}
