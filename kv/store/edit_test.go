package store

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// run applies operations that must be accepted.
func (c *client) run(ops ...Op) Reply {
	c.serial++
	reply := c.apply(Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: ops})
	if reply.Verdict != Applied {
		c.t.Fatalf("%.300v: %v", ops, reply.Verdict)
	}
	return reply
}

func TestWriteToLongListDoesNotCopyBranches(t *testing.T) {
	c := newTypedClient(t)
	c.do(redisOp("rpush l" + strings.Repeat(" 0123456789", 50_000)))
	const writes, branchBytes = 1000, 768
	for _, batch := range []int{1, 100} {
		ops, before := slices.Repeat([]Op{redisOp("lset l 25000 9876543210")}, batch), allocated()
		for range writes / batch {
			c.run(ops...)
		}
		if each := (allocated() - before) / writes; each > 3*branchBytes {
			t.Errorf("in batches of %d, each write allocates %d bytes", batch, each)
		}
	}
}

// A scratch store takes values from another store without copying them. Neither store may see the other's writes.
func TestScratchStoreIsIndependent(t *testing.T) {
	fill := []Op{op(Put, "s", "123"), op(Append, "s", "4"), redisOp("rpush l" + strings.Repeat(" 0123456789", 1000))}
	writes := func(text string) []Op { return []Op{op(Append, "s", text), redisOp("lset l 500 " + text)} }
	real, scratch := newTypedClient(t), newTypedClient(t)
	real.do(fill...)
	real.store.records.Ascend("", func(r *table.Record) bool {
		scratch.store.set([]byte(r.Key), nil, r.Value.Clone(), 0)
		return true
	})
	scratch.do(writes("a")...)
	real.do(append(writes("b"), redisOp("lset l 0 b"))...)
	reads := []Op{op(Get, "s", ""), redisOp("lindex l 500"), redisOp("lindex l 0")}
	for c, want := range map[*client][]string{real: {"1234b", "b", "b"}, scratch: {"1234a", "a", "0123456789"}} { // any order
		for i, r := range c.run(reads...).Results {
			if words := strings.Fields(string(r.Value)); words[len(words)-1] != want[i] {
				t.Errorf("%v returns %q, want %q", reads[i], r.Value, want[i])
			}
		}
	}
}
