package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/table"
)

// collectionWrites are all kinds of writes to collections. K and O are keys of the command's type, M is a member,
// N a small number, and MANY repeats the words after it.
var collectionWrites = map[string][]string{
	"list": {
		"rpush K MANY M", "lpush K M", "lpop K", "rpop K N", "lmove K O left right", "lmove K K right left", "blpop K O 0",
		"lmpop 2 K O right count N", "lset K N M", "ltrim K N -N", "lrem K 0 M", "linsert K before M M", "sort K alpha store O",
	},
	"hash": {"hset K MANY M N", "hset K M M", "hsetnx K M N", "hdel K M M", "hincrby K M N", "hincrbyfloat K M N"},
	"record": { // hashes that are small most of the time
		"hset K N M N N", "hset K MANY N N", "hdel K N N N", "hincrby K N N", "hgetdel K fields 2 N N", "hpexpire K 100000 fields 1 N",
		"hpersist K fields 1 N", "hsetex K fields 1 N M", "del K",
	},
	"set": {"sadd K MANY M", "sadd K M", "srem K M M", "spop K", "spop K N", "smove K O M", "smove K K M", "sunionstore K K O"},
	"stream": {
		"xadd K * MANY M M", "xadd K maxlen 2N * M M", "xtrim K maxlen N", "xgroup create K g 0 mkstream", "xgroup setid K g 0",
		"xreadgroup group g N count N streams K O > >", "xautoclaim K g N 0 0", "xgroup delconsumer K g N", "xgroup destroy K N",
	},
	"zset": {
		"zadd K MANY N M", "zadd K gt ch N M", "zincrby K N M", "zrem K M M", "zpopmin K", "zpopmax K N", "zpopmin K 70",
		"bzpopmin K O 0", "zmpop 2 K O max count N", "zremrangebyrank K N N", "zremrangebyscore K N N", "zrangestore K O 0 -N",
	},
}

var keyWrites = []string{"copy K O replace", "rename K O", "pexpire K 100000"}

func drawCollectionWrite(r *rand.Rand, typ string) Op {
	choices := collectionWrites[typ]
	if r.IntN(8) == 0 {
		choices = keyWrites
	} else if r.IntN(4) == 0 {
		choices = choices[:1]
	}
	head, repeated, _ := strings.Cut(choices[r.IntN(len(choices))], "MANY")
	words, key := strings.Fields(head+strings.Repeat(repeated, 1+r.IntN(120))), r.IntN(2)
	for i, w := range words {
		words[i] = strings.NewReplacer("K", fmt.Sprint(key), "O", fmt.Sprint(1-key), "N", fmt.Sprint(1+r.IntN(20)),
			"M", fmt.Sprintf("%060d", r.IntN(500))).Replace(w)
	}
	return redisOp(strings.Join(words, " "))
}

// A store that changes collections in place answers like one whose collections are frozen before each command, also
// when commands fail halfway, transactions abort, and snapshots are under way.
func TestEditsInPlace(t *testing.T) {
	steps := 500
	if testing.Short() {
		steps = 100
	}
	for _, typ := range []string{"list", "hash", "record", "set", "zset", "stream"} {
		t.Run(typ, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, uint64(len(typ))))
			c, twin := newTypedClient(t), newTypedClient(t)
			if typ == "stream" || typ == "record" {
				c.raise(Level)
				twin.raise(Level)
			}
			var snapshot *Snapshot
			var want, got []byte
			for step := range steps {
				if snapshot == nil && r.IntN(20) == 0 {
					want, got, snapshot = all(twin.store.Snapshot(), 1<<20), nil, c.store.Snapshot()
				}
				ops := []Op{drawCollectionWrite(r, typ)}
				failing := r.IntN(8) == 0
				if r.IntN(3) == 0 {
					ops = []Op{begin, ops[0], drawCollectionWrite(r, typ), drawCollectionWrite(r, typ)}
					if r.IntN(2) == 0 {
						ops = append(ops, Op{Kind: Require, Version: 1})
					}
				}
				// The observer runs between the commands of a transaction, too.
				twin.store.Observe(func(key string) {
					twin.store.records.Get([]byte(key)).Value.FreezeCollection()
					panicIf(failing)
				})
				c.store.Observe(func(string) { panicIf(failing) })
				a, b := c.run(ops...), twin.run(ops...)
				if !bytes.Equal(a.AppendTo(nil), b.AppendTo(nil)) || c.store.Digest() != twin.store.Digest() {
					t.Fatalf("step %d: the stores differ after %.300v", step, ops)
				}
				if bug := c.store.Bug(); bug != nil && !failing {
					t.Fatal(bug)
				}
				if snapshot != nil {
					piece, more := snapshot.Next(len(want)/5 + 1)
					got = append(got, piece...)
					if !more {
						snapshot = nil
						if !bytes.Equal(got, want) {
							t.Fatalf("step %d: a snapshot has changed while it was written", step)
						}
					}
				}
			}
		})
	}
}

// run applies operations that must be accepted.
func (c *client) run(ops ...Op) Reply {
	c.serial++
	reply := c.apply(Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: ops})
	if reply.Verdict != Applied {
		c.t.Fatalf("%.300v: %v", ops, reply.Verdict)
	}
	return reply
}

func panicIf(failing bool) {
	if failing {
		panic("a planned failure")
	}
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
