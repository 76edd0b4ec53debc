package table

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// The test applies random changes to a value and to a plain byte slice. Frozen copies and earlier reads must never change.
func TestValueMatchesBytes(t *testing.T) {
	type copied struct {
		read func() []byte
		want []byte
	}
	for seed := range uint64(20) {
		chance := rand.New(rand.NewPCG(seed, 2))
		size := func() int { return []int{0, 1, 7, ChunkBytes - 1, ChunkBytes, ChunkBytes + 1}[chance.IntN(6)] }
		var v Value
		var want []byte
		var kept []copied
		for range 30 {
			b := bytes.Repeat([]byte{byte(chance.Uint32())}, size())
			at := min(len(want), chance.IntN(3)*ChunkBytes+chance.IntN(2)) + size()*chance.IntN(2)
			switch chance.IntN(4) {
			case 0:
				v.append(b, chance.IntN(2)*chance.IntN(ChunkBytes))
				want = append(bytes.Clone(want), b...)
			case 1:
				v.overwrite(at, b)
				want = append(bytes.Clone(want), make([]byte, max(at+len(b)-len(want), 0))...)
				copy(want[at:], b)
			case 2:
				frozen := v.frozen()
				kept = append(kept, copied{frozen.Bytes, bytes.Clone(want)})
			case 3:
				from := chance.IntN(len(want) + 1)
				to := from + chance.IntN(len(want)-from+1)
				part := v.Slice(from, to, nil)
				if part == nil || !bytes.Equal(part, want[from:to]) {
					t.Fatalf("seed %d: [%d:%d] of %d bytes is wrong", seed, from, to, len(want))
				}
				kept = append(kept, copied{func() []byte { return part }, bytes.Clone(part)})
			}
			checkValue(t, &v, want)
		}
		for _, k := range kept {
			if !bytes.Equal(k.read(), k.want) {
				t.Fatalf("seed %d: a change reached what was read before", seed)
			}
		}
	}
}

// checkValue checks the bytes of a value, and also how they are divided into chunks, because a store's digest depends on that.
func checkValue(t *testing.T, v *Value, want []byte) {
	t.Helper()
	if v.Len() != len(want) || !v.Equal(want) {
		t.Fatalf("%d bytes, want %d others", v.Len(), len(want))
	}
	if len(want) > 0 {
		other := bytes.Clone(want)
		other[len(other)/2]++
		if v.Equal(other) || v.Equal(want[1:]) {
			t.Fatal("equal to other bytes")
		}
	}
	whole := NewValue(want, nil)
	if !slices.EqualFunc(whole.AppendChunks(nil), v.AppendChunks(nil), bytes.Equal) {
		t.Fatal("the chunks depend on how the value was built")
	}
	if v.last.Len() == 0 && len(want) > 0 {
		t.Fatal("the last chunk is empty")
	}
	for i := range v.ChunkCount() {
		if len(v.Chunk(i)) != ChunkBytes {
			t.Fatalf("chunk %d has %d bytes", i, len(v.Chunk(i)))
		}
	}
}

// A batch of single bytes must not cost a copy of the value each.
func TestAppendByteByByte(t *testing.T) {
	before := allocated()
	var v Value
	for range 4 * ChunkBytes {
		v.append([]byte("x"), 0)
	}
	if got := allocated() - before; got > 16*ChunkBytes {
		t.Errorf("%d bytes for a value of %d", got, v.Len())
	}
}

func TestPutAllocatesItsValue(t *testing.T) {
	for _, size := range []int{0, 1, 100, ChunkBytes, ChunkBytes + 1} {
		if v := NewValue(make([]byte, size), nil); cap(v.last.Slice()) > max(v.last.Len(), 1) {
			t.Errorf("%d bytes in a capacity of %d", v.last.Len(), cap(v.last.Slice()))
		}
	}
}

// allocated returns how many bytes the process has ever allocated.
func allocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}
