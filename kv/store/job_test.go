package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// A largeClient sends large commands to a store at a given feature level.
type largeClient struct {
	store         *Store
	stamp, serial uint64
}

func newLargeClient(level uint64) *largeClient {
	c := &largeClient{store: New(), stamp: 1}
	c.store.Apply(c.stamp, RaiseCommand(level))
	return c
}

// entry returns the stamp and the bytes of the next command.
func (c *largeClient) entry(ops ...Op) (uint64, []byte) {
	c.stamp, c.serial = c.stamp+1, c.serial+1
	return c.stamp, Command{Large: true, Session: Session{ID: 1, Serial: c.serial, Acked: c.serial - 1}, Ops: ops}.AppendTo(nil)
}

// manyArgs returns a Redis command in which # stands for the arguments that many returns for 0 to n-1.
func manyArgs(text string, n int, many func(i int) string) Op {
	var all strings.Builder
	for i := range n {
		all.WriteString(many(i) + " ")
	}
	return DoOp(bytes.Fields([]byte(strings.Replace(text, "#", all.String(), 1))))
}

func decoded(t *testing.T, encoded []byte) Reply {
	t.Helper()
	reply, err := DecodeReply(encoded)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// Each command works on n elements, so it takes at least n steps, and has to pause in proportion.
func TestLongCommandsRunInSlicesWithTheSameResult(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs commands on 20,000 elements")
	}
	const n, slice = 20_000, 500
	member, pair := func(i int) string { return fmt.Sprint("m", i) }, func(i int) string { return fmt.Sprint(i, " m", i) }
	var commands [][]Op
	for _, text := range []string{
		"sadd s #", "rpush l #", "sunionstore t s s", "sinter s t", "sdiff s none", "smembers s", "srandmember s -20000",
		"spop t 19000", "sort l alpha store sorted", "lrange l 0 -1", "lpos l none", "lpop l 20000", "zunion 2 s t withscores",
		"zunionstore z 1 s", "zremrangebyrank z 5000 9999", "zpopmin z 400", "sscan s 0 count 20000", "mget #", "exists #",
	} {
		commands = append(commands, []Op{manyArgs(text, n, member)})
	}
	long := bytes.Repeat([]byte("x"), 64*n)
	failing := []Op{{Kind: Begin}}
	for i := range n {
		failing = append(failing, Op{Kind: Add, Key: []byte(member(i)), Delta: 1})
	}
	commands = append(commands,
		[]Op{manyArgs("zadd y #", n, pair)}, []Op{manyArgs("mset #", n, pair)}, []Op{manyArgs("del #", n, func(i int) string { return fmt.Sprint(i) })},
		[]Op{{Kind: Put, Key: []byte("v"), Value: long}}, []Op{{Kind: Get, Key: []byte("v")}}, []Op{manyArgs("bitop not w v", 0, nil)},
		append(failing[:n:n], Op{Kind: Require, Key: []byte("v")}), failing)

	whole, sliced := newLargeClient(Level), newLargeClient(Level)
	for _, ops := range commands {
		// A snapshot that began before the command is read between its slices.
		before := whole.store.Digest()
		snapshot, loader := sliced.store.Snapshot(), NewLoader()
		want, job := whole.store.Apply(whole.entry(ops...)), sliced.store.StartApply(sliced.entry(ops...))
		slices, more := 0, true
		for done := false; !done || more; {
			if !done {
				done, slices = job.Run(slice), slices+1
			}
			var piece []byte
			piece, more = snapshot.Next(4 << 10)
			loader.Add(piece)
		}
		if got, _ := job.Result(); !bytes.Equal(got, want) || sliced.store.Hash() != whole.store.Hash() {
			t.Errorf("%.40v: another result in slices", ops[0])
		}
		if last := decoded(t, want).Results[len(ops)-1]; last.Code != OK && ops[len(ops)-1].Kind != Require {
			t.Errorf("%.40v: %v", ops[0], last)
		}
		if slices < n/slice/2 {
			t.Errorf("%.40v: only %d slices", ops[0], slices)
		}
		if loaded, err := loader.Store(); err != nil || loaded.Digest() != before {
			t.Errorf("%.40v: the snapshot has seen a part of it (%v)", ops[0], err)
		}
	}
}

func TestLongTransactionKeepsOneOldValueOfAKey(t *testing.T) {
	c := newLargeClient(Level)
	c.store.Apply(c.entry(redisOp("rpush l first")))
	ops := []Op{{Kind: Begin}}
	for i := range 5000 {
		ops = append(ops, redisOp("rpush l x"), redisOp("sadd s x"))
		if i%1000 == 500 {
			ops = append(ops, redisOp("del l s"))
		}
	}
	job := c.store.StartApply(c.entry(append(ops, Op{Kind: Require, Key: []byte("l")})...))
	for !job.Run(1000) {
		if n := len(c.store.changes); n > 30 {
			t.Fatalf("%d changes are kept", n)
		}
	}
	if l, _ := c.store.Peek([]byte("l")); c.store.Len() != 1 || l.Len() != 1 {
		t.Errorf("%d keys are left after the undo", c.store.Len())
	}
}

func TestQuickReadsPassALongRead(t *testing.T) {
	c := newLargeClient(Level)
	c.store.Apply(c.entry(manyArgs("sadd s #", 5000, func(i int) string { return fmt.Sprint(i) })))
	query := Command{Large: true, Ops: []Op{manyArgs("smembers s", 0, nil)}}.AppendTo(nil)
	want, job := c.store.Read(query), c.store.StartRead(query, 0)
	for !job.Run(100) {
		if r := decoded(t, c.store.Read(Command{Ops: []Op{manyArgs("scard s", 0, nil)}}.AppendTo(nil))); string(r.Results[0].Value) != ":5000\r\n" {
			t.Fatalf("between slices: %v", r)
		}
	}
	if got, ok := job.Result(); !ok || !bytes.Equal(got, want) {
		t.Error("the long read has another result")
	}
	job = c.store.StartRead(query, 0)
	job.Run(1000)
	job.Cancel()
	if c.store.Bug() != nil || !bytes.Equal(c.store.Read(query), want) {
		t.Error("a cancelled read has left traces")
	}
}

func TestLargeLimitsNeedTheirLevel(t *testing.T) {
	for name, op := range map[string]Op{
		"value": {Kind: Put, Key: []byte("k"), Value: make([]byte, MaxValueBytes+1)},
		"gap":   {Kind: Overwrite, Key: []byte("k"), Value: []byte("x"), Offset: MaxPaddingBytes + 1, Long: true},
		"del":   manyArgs("del k", 0, nil),
		"piece": {Kind: Piece, Value: []byte("x")},
	} {
		for _, level := range []uint64{TypesLevel, LargeLevel} {
			c := newLargeClient(level)
			r := decoded(t, c.store.Apply(c.entry(op)))
			if ran := r.Verdict == Applied && r.Results[0].Code == OK; ran != (level == LargeLevel) {
				t.Errorf("%s at level %d: %v", name, level, r)
			}
		}
	}
}

func TestPiecesRunOnceInAnyOrderAndAcrossSnapshots(t *testing.T) {
	const pieceBytes = 40 << 10
	value := make([]byte, 10*pieceBytes)
	encoded := Command{Large: true, Ops: []Op{{Kind: Append, Key: []byte("k"), Value: value}}}.AppendTo(nil)
	n := uint64(len(encoded)/pieceBytes + 1)
	c := newLargeClient(Level)
	apply := func(serial, acked uint64, ops ...Op) Reply {
		c.stamp++
		return decoded(t, c.store.Apply(c.stamp, Command{Session: Session{ID: 7, Serial: serial, Acked: acked}, Ops: ops}.AppendTo(nil)))
	}
	piece := func(i int) Reply {
		return apply(uint64(i+1), 0, Op{Kind: Piece, Value: encoded[i*pieceBytes : min((i+1)*pieceBytes, len(encoded))]})
	}
	for _, i := range append(rand.New(rand.NewPCG(1, 2)).Perm(int(n)), 3) {
		if r := piece(i); r.Verdict != Applied || r.Results[0].Code != OK || r.Results[0].Value != nil || c.store.Len() > 0 {
			t.Fatalf("piece %d: %v", i, r)
		}
		loader := NewLoader()
		for snapshot, more := c.store.Snapshot(), true; more; {
			var part []byte
			if part, more = snapshot.Next(1000); len(part) > 1000 {
				t.Fatalf("a part of %d bytes", len(part))
			}
			loader.Add(part)
		}
		c.store, _ = loader.Store()
	}
	for range 2 {
		if r := apply(n+1, n, Op{Kind: Join}); r.Verdict != Applied || r.Results[0].Number != int64(len(value)) {
			t.Errorf("join: %v", r)
		}
	}
	if r := piece(2); r.Verdict != StaleSerial || c.store.sessions.bytes > 100 {
		t.Errorf("a late piece: %v, and %d bytes are kept", r, c.store.sessions.bytes)
	}
	if r := apply(n+3, n+2, Op{Kind: Join}); r.Verdict != PiecesLost {
		t.Errorf("a join without pieces: %v", r)
	}
}

func TestPiecesAreRefusedOnlyIfTheirCommandGrows(t *testing.T) {
	for grows, want := range map[bool]Code{false: OK, true: OutOfMemory} {
		c := newLargeClient(Level)
		stamp, command := c.entry(Op{Kind: Piece, Value: []byte("x"), Grows: grows})
		if r := decoded(t, c.store.Apply(stamp, c.store.WithoutGrowth(command))); r.Results[0].Code != want {
			t.Errorf("grows %v: %v", grows, r)
		}
	}
}

func TestPiecesThatPassTheMemoryLimitAreRefusedOnAFullDisk(t *testing.T) {
	c := newLargeClient(Level)
	piece := Op{Kind: Piece, Value: []byte("x"), Refusal: DiskFull}
	stamp, command := c.entry(piece)
	if r := decoded(t, c.store.Apply(stamp, c.store.WithoutGrowth(command))); r.Results[0].Code != OK {
		t.Errorf("with full memory: %v", r)
	}
	stamp, command = c.entry(piece)
	reduced, _ := c.store.WithoutDiskGrowth(command)
	if r := decoded(t, c.store.Apply(stamp, reduced)); r.Results[0].Code != DiskFull {
		t.Errorf("with a full disk: %v", r)
	}
}
