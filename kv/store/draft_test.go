package store

import (
	"bytes"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/eviction"
)

// A draftWriter replaces the value "old" of a key by a value of two and a half units.
type draftWriter struct {
	*cappedStore
	t     *testing.T
	value []byte
	id    uint64
	limit int // the memory limit of its writes, or zero
}

func newDraftWriter(t *testing.T) *draftWriter {
	w := &draftWriter{cappedStore: newCappedStore(Level), t: t}
	w.value = []byte(strings.Repeat("a", DraftUnitBytes) + strings.Repeat("b", DraftUnitBytes) + strings.Repeat("c", DraftUnitBytes/2))
	w.do(Op{Kind: PutExpiring, Key: []byte("k"), Value: []byte("old"), TTL: 1e9})
	return w
}

func (w *draftWriter) command(unit int) []byte {
	from, to := unit*DraftUnitBytes, min((unit+1)*DraftUnitBytes, len(w.value))
	o := WriteDraftOp([]byte("k"), w.id, w.value[from:to], int64(from), int64(len(w.value)))
	return w.encode(Command{Large: true, Ops: []Op{o}})
}

func (w *draftWriter) write(unit int, want Code) {
	w.t.Helper()
	command := w.command(unit)
	if w.limit > 0 {
		command = w.WithMemoryLimit(command, w.limit)
	}
	reply, err := DecodeReply(w.apply(command))
	if err != nil || reply.Verdict != Applied || reply.Results[0].Code != want {
		w.t.Fatalf("unit %d: got %v (%v), want %v", unit, reply, err, want)
	}
	w.id = reply.Results[0].DraftID()
}

func (w *draftWriter) expectValue(want []byte) {
	w.t.Helper()
	if got := w.peek("k").Value.Bytes(); !bytes.Equal(got, want) || w.Len() != 1 {
		w.t.Fatalf("the key has %d bytes, want %d; there are %d keys", len(got), len(want), w.Len())
	}
}

func TestDraftIsInvisibleUntilComplete(t *testing.T) {
	w := newDraftWriter(t)
	for unit := range 3 {
		w.expectValue([]byte("old"))
		if w.MemoryBytes() < unit*DraftUnitBytes || w.SnapshotBytes() < unit*DraftUnitBytes {
			t.Errorf("%d units count as %d bytes in memory, and %d on disk", unit, w.MemoryBytes(), w.SnapshotBytes())
		}
		var pieces [][]byte
		for rest := all(w.Snapshot(), 1<<20); len(rest) > 0; rest = rest[min(len(rest), 5000):] {
			pieces = append(pieces, rest[:min(len(rest), 5000)])
		}
		w.Store = loaded(t, w.Store, pieces...)
		w.write(unit, OK)
	}
	w.expectValue(w.value)
	if w.Due() != 0 || w.drafts.bytes != 0 {
		t.Errorf("something is due at %d, and drafts hold %d bytes", w.Due(), w.drafts.bytes)
	}
}

func TestDraftsOfOneKeyDoNotMix(t *testing.T) {
	first := newDraftWriter(t)
	second := &draftWriter{cappedStore: first.cappedStore, t: t, value: bytes.ToUpper(first.value)}
	for unit := range 2 {
		first.write(unit, OK)
		second.write(unit, OK)
	}
	for _, w := range []*draftWriter{second, first} {
		w.write(2, OK)
		w.expectValue(w.value)
	}
}

func TestDeadDraftIsFreed(t *testing.T) {
	for name, end := range map[string]func(w *draftWriter){
		"dropped": func(w *draftWriter) { w.do(DropDraftOp([]byte("k"), w.id)) },
		"gap":     func(w *draftWriter) { w.write(2, Mismatch) },
		"silent": func(w *draftWriter) {
			if w.Due() > (draftTimeout+1)*millisecond {
				t.Errorf("the draft is due at %d", w.Due())
			}
			w.stamp = w.Due()
			w.apply(nil)
		},
	} {
		w := newDraftWriter(t)
		before := w.MemoryBytes()
		w.write(0, OK)
		end(w)
		if w.MemoryBytes() != before {
			t.Errorf("%s: the store has %d bytes, want %d", name, w.MemoryBytes(), before)
		}
		w.write(1, Mismatch)
		w.expectValue([]byte("old"))
	}
}

func TestDraftMustFitBesideTheOldValue(t *testing.T) {
	for _, policy := range []eviction.Policy{eviction.None, eviction.AllKeysLRU} {
		w := newDraftWriter(t)
		old := bytes.ToUpper(w.value)
		w.do(SetEvictionOp(eviction.Setting{Policy: policy}, eviction.AllParts))
		w.do(Op{Kind: Put, Key: []byte("k"), Value: old})
		w.limit = 3 * len(old) / 2
		w.write(0, OutOfMemory)
		w.expectValue(old)
		w.limit = 5 * len(old) / 2
		for unit := range 3 {
			w.write(unit, OK)
		}
		w.expectValue(w.value)
	}
}

func TestDraftUnderCeiling(t *testing.T) {
	w := newDraftWriter(t)
	w.write(0, OK)
	for unit := 1; unit < 3; unit++ {
		if first, final := w.capped(w.command(unit), 100, false), w.capped(w.command(unit), 100, true); first != "over-ceiling" || final != "disk-full" {
			t.Errorf("unit %d is %s, and then %s", unit, first, final)
		}
		w.expectValue([]byte("old"))
		w.write(unit, OK)
	}
	w.expectValue(w.value)
}

func TestInvalidDraftWrites(t *testing.T) {
	key, b := []byte("k"), []byte("12")
	valid := WriteDraftOp(key, 0, b, 0, 2)
	for name, c := range map[string]Command{
		"uneven":   {Ops: []Op{WriteDraftOp(key, 0, b, 0, 3)}},
		"empty":    {Ops: []Op{WriteDraftOp(key, 0, nil, 0, 3)}},
		"beyond":   {Ops: []Op{WriteDraftOp(key, 0, b, 0, 1)}},
		"negative": {Ops: []Op{WriteDraftOp(key, 0, b, -2, 0)}},
		"too long": {Ops: []Op{WriteDraftOp(key, 0, b, MaxLongBytes, MaxLongBytes+2)}},
		"a part":   {Ops: []Op{valid}, Parts: []uint8{1}},
		"undoable": {Ops: []Op{{Kind: Begin}, valid}},
		"a step":   {Ops: []Op{StepHeader{}.Op(Step), valid}},
	} {
		c.Session = Session{ID: 1, Serial: 1}
		if c.Validate() == nil {
			t.Errorf("%s: it is valid", name)
		}
	}
}
