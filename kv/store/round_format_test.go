package store

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"testing"
)

// These bytes are in logs and snapshots, as docs/internals/wire.md and storage-format.md describe. They may never change.

// eightBytes encodes small numbers as eight bytes each.
func eightBytes(numbers ...byte) (b []byte) {
	for _, n := range numbers {
		b = append(b, n, 0, 0, 0, 0, 0, 0, 0)
	}
	return b
}

func TestEncodingOfRounds(t *testing.T) {
	header := StepHeader{ID: StepID{1, 2, 3}, Committed: StepID{4, 5, 6}, Time: 7, Seed: 8}
	decision := Decision{Epoch: 1, Steps: []CommittedStep{{2, StepID{3, 4, 5}}}, Answers: []Answer{{Session: Session{6, 7, 9, 8}, Reply: []byte{8, 1}}}}
	forced := redisOp("del k")
	forced.Forced = true
	for _, c := range []struct {
		op   Op
		want [][]byte
	}{
		{OpenEpochOp(2), [][]byte{{1 << 3, 27, 7<<3 | 1}, eightBytes(2)}},
		{decision.Op(), [][]byte{
			{1 << 3, 28},
			{0x82, 1, 40}, eightBytes(6, 7, 9, 8, 1), {0x82, 1, 2, 8, 1}, // args: a session, and one part of its reply
			{3<<3 | 2, 32}, eightBytes(2, 3, 4, 5), // value: a partition and its step
			{7<<3 | 1}, eightBytes(1), // version: the epoch
		}},
		{header.Op(Step), [][]byte{{1 << 3, 29, 3<<3 | 2, 64}, eightBytes(1, 2, 3, 4, 5, 6, 7, 8)}},
		{header.Op(Try), [][]byte{{1 << 3, 30, 3<<3 | 2, 64}, eightBytes(1, 2, 3, 4, 5, 6, 7, 8)}},
		{op(Export, "k", ""), [][]byte{{1 << 3, 31, 2<<3 | 2, 1, 'k'}}},
		{importOp(0, []byte("k"), []byte{0, 0, 'v'}), [][]byte{{1 << 3, 32, 0x82, 1, 3, 0, 0, 'v', 2<<3 | 2, 1, 'k'}}},
		{forced, [][]byte{{1 << 3, 13, 0xc0, 2, 1, 0x82, 1, 3, 'd', 'e', 'l', 0x82, 1, 1, 'k'}}},
	} {
		if got, want := c.op.appendTo(nil), slices.Concat(c.want...); !bytes.Equal(got, want) {
			t.Errorf("%v is encoded as\n%v, want\n%v", c.op.Kind, got, want)
		}
		if back, err := DecodeCommand(Command{Ops: []Op{c.op}}.AppendTo(nil)); err != nil || !back.Ops[0].Equal(&c.op) {
			t.Errorf("%v came back as %v, %v", c.op.Kind, back, err)
		}
	}
	if got, ok := new(decision.Op()).Decision(); !ok || !reflect.DeepEqual(got, decision) {
		t.Errorf("the decision came back as %+v", got)
	}
	if Locked != 9 || PiecesLost != 10 {
		t.Errorf("the verdicts have the numbers %d and %d", Locked, PiecesLost)
	}
}

func TestEncodingOfExportedValues(t *testing.T) {
	c := newClient(t)
	c.raise(KeyspaceLevel)
	c.do(Op{Kind: PutExpiring, Key: []byte("s"), Value: []byte("text"), ExpiresAt: 300}, redisOp("rpush l a bc"))
	for key, want := range map[string][]byte{
		"s": {0xac, 2, 0, 't', 'e', 'x', 't'},
		"l": {0, 1, 1, 'a', 0, 2, 'b', 'c', 0},
	} {
		if got, _ := encodeValue(c.store.tables[0].Get([]byte(key)), 100, nil); !bytes.Equal(got, want) {
			t.Errorf("%s is exported as %v, want %v", key, got, want)
		}
	}
}

func TestStateEncodingOfRounds(t *testing.T) {
	c := newClient(t)
	c.raise(KeyspaceLevel)
	c.do(OpenEpochOp(9))
	epoch := c.stamp
	c.do(Decision{Epoch: epoch, Steps: []CommittedStep{{1, StepID{4, 5, 6}}}}.Op())
	step, put := StepHeader{ID: StepID{1, 2, 3}}.Op(Step), op(Put, "k", "v")
	c.do(step, op(Get, "k", ""), put)
	pending := Command{Large: true, Ops: []Op{step, put}}.AppendTo(nil)
	want := slices.Concat(
		[]byte{5}, eightBytes(1, 2, 3), // the tag and the fence
		eightBytes(9), binary.LittleEndian.AppendUint64(nil, epoch), // the coordinator's term and epoch
		[]byte{2}, eightBytes(0, 0, 0, 4, 5, 6), // the committed steps
		[]byte{0, 1}, binary.LittleEndian.AppendUint64(nil, 0x6d2e79a319553dc2), // one lock: the hash of k
		[]byte{byte(len(pending))}, pending,
		[]byte{0}, // the end of the sections
	)
	state := all(c.store.Snapshot(), 7)
	if got := state[:len(state)-4]; !bytes.HasSuffix(got, want) {
		t.Errorf("the state is\n%x, want it to end with\n%x", got, want)
	}
	loaded(t, c.store, state)
}
