package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/table"
)

// Writes in place must not show in a rollback, a copy, an earlier result or a snapshot.
func TestWritesInPlaceAreInvisible(t *testing.T) {
	for seed := range uint64(24) {
		r, c := rand.New(rand.NewPCG(seed, 0)), newPacingClient(t)
		length := []int{leastPatchedBytes, table.ChunkBytes, 2*table.ChunkBytes + 5}[seed%3]
		model := map[string][]byte{"a": bytes.Repeat([]byte("a"), length), "b": bytes.Repeat([]byte("b"), length)}
		c.do(op(Put, "a", string(model["a"])), op(Put, "b", string(model["b"])))
		for range 30 {
			changeStrings(t, c, r, model)
			digest, snapshot := c.store.Digest(), c.store.Snapshot()
			start, _ := snapshot.Next(1 + r.IntN(2*length))
			changeStrings(t, c, r, model)
			if restored(t, append(start, all(snapshot, 1<<20)...)).Digest() != digest {
				t.Fatalf("seed %d: later writes have changed a snapshot", seed)
			}
		}
	}
}

// changeStrings runs transactions, some of which are undone, and compares the store with a model.
func changeStrings(t *testing.T, c *client, r *rand.Rand, model map[string][]byte) {
	for range 4 {
		read := ShortRead{Ops: []Op{{Kind: Range, Key: []byte("a"), Until: 16}}}
		wantRead := string(model["a"][:16])
		c.store.ReadShort(&read, 0)
		ops, next := []Op{begin}, map[string][]byte{"a": bytes.Clone(model["a"]), "b": bytes.Clone(model["b"])}
		for range 1 + r.IntN(5) {
			key := []string{"a", "a", "b"}[r.IntN(3)]
			text := fmt.Sprint(r.IntN(1000))
			switch r.IntN(12) {
			case 0:
				ops, next["b"] = append(ops, redisOp("copy a b replace")), bytes.Clone(next["a"])
			case 1:
				ops, next[key] = append(ops, op(Append, key, text)), append(next[key], text...)
			case 2:
				ops = append(ops, redisOp("expire "+key+" 1000"))
			default:
				at := min(max(r.IntN(3)*table.ChunkBytes+r.IntN(12)-4, 0), len(next[key])-len(text))
				copy(next[key][at:], text)
				ops = append(ops, Op{Kind: Overwrite, Key: []byte(key), Offset: int64(at), Value: []byte(text)})
			}
		}
		if r.IntN(3) == 0 {
			ops = append(ops, op(Delete, "a", ""), Op{Kind: Require, Key: []byte("absent"), Version: 1})
		} else {
			model["a"], model["b"] = next["a"], next["b"]
		}
		c.do(ops...)
		for key, want := range model {
			if !c.store.records.Get([]byte(key)).Value.Equal(want) {
				t.Fatalf("%s is wrong after %v", key, ops)
			}
		}
		if got := string(read.Results[0].Value); got != wantRead {
			t.Fatalf("an earlier result has changed from %q to %q", wantRead, got)
		}
	}
}

func TestRepeatedWritesCopyNoChunk(t *testing.T) {
	c := newPacingClient(t)
	c.do(redisOp("setbit k 1000000 1"), redisOp("setbit k 0 1"))
	chunk := c.store.records.Get([]byte("k")).Value.Chunk(0)
	c.do(redisOp("setbit k 1 1"))
	if chunk[0] != 0b1100_0000 {
		t.Errorf("the chunk begins with %08b, so it was copied", chunk[0])
	}
}
