package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

// A pair is two stores: partition 0, which holds all keys at first, and the newly added partition 1.
type pair struct {
	t      *testing.T
	stores [2]*client
	round  uint64
	layout ring.Layout
}

// Under two partitions, these keys belong to partition 1, and "b" and "c" to partition 0.
const leavingKey, laterLeavingKey = "a", "d"

func newPair(t *testing.T, lines ...string) *pair {
	p := &pair{t: t, layout: ring.Layout{Count: 1}}
	for i := range p.stores {
		c := newClient(t)
		c.stamp += uint64(i) * 1000 // partition 1 runs ahead, so that the versions of moved keys are below its stamps
		c.stamp++
		c.store.Apply(c.stamp, RaisePartition(LayoutLevel, i, 1))
		p.stores[i] = c
	}
	for _, line := range lines {
		p.stores[0].logAt(roundTime, lineOp(line))
	}
	return p
}

// step sends a partition an attempt of the current round, and returns the results of the operations.
func (p *pair) step(partition int, attempt uint64, ops ...Op) []Result {
	header := StepHeader{ID: stepID(p.round, attempt), Time: roundTime}.Op(Step)
	return p.stores[partition].logAt(roundTime, append([]Op{header}, ops...)...).Results[1:]
}

// prepare runs both attempts of the round that places a range by two partitions, and returns the result of the import.
func (p *pair) prepare(keys KeyRange) Code {
	p.round++
	p.layout = ring.Layout{Number: p.layout.Number + 1, Count: 1, Next: 2, Until: keys.Until}
	if keys.Until == "" {
		p.layout = ring.Layout{Number: p.layout.Number, Count: 2}
	}
	exported := p.step(0, 1, keys.Op(ExportRange, 2, 1<<20))[0].RangeExport().Moved
	p.step(1, 1, keys.Op(ExportRange, 2, 1<<20))
	p.step(0, 2, keys.SetLayoutOp(p.layout))
	return p.step(1, 2, ImportKeysOp(exported), keys.SetLayoutOp(p.layout))[0].Code
}

// release ends the round in both partitions, after each has been restored from its snapshot.
func (p *pair) release(commit bool) {
	for _, c := range p.stores {
		c.store = loaded(p.t, c.store, all(c.store.Snapshot(), 1<<20))
		header := StepHeader{ID: stepID(p.round+1, 0)}
		if commit {
			header.Committed = stepID(p.round, 2)
		}
		c.logAt(roundTime, header.Op(Step))
	}
}

func (c *client) exported(key string) Result {
	return c.decode(c.store.Read(Command{Ops: []Op{ExportPieceOp(0, []byte(key), 0, MaxValueBytes)}}.AppendTo(nil))).Results[0]
}

func TestAMoveKeepsValueDeadlineAndVersion(t *testing.T) {
	for _, lines := range [][]string{
		{"set a 1 px 5000"},
		{"rpush a x y", "pexpire a 5000"},
		{"hset a f 1 g 2", "hpexpire a 5000 fields 1 f"},
		{"zadd a 1 x"},
		{"sadd a x"},
		{"xadd a 1-1 f v", "xgroup create a g 0", "xreadgroup group g c streams a >"},
	} {
		p := newPair(t, append(lines, "set b 2", "set d 3")...)
		want := p.stores[0].exported(leavingKey)
		p.prepare(KeyRange{Until: laterLeavingKey})
		p.stores[0].reads("locked", "get b")
		p.stores[1].reads("locked", "get a")
		p.stores[0].reads("3", "get d")
		p.release(true)
		if got := p.stores[1].exported(leavingKey); got.Code != OK || !bytes.Equal(got.Value, want.Value) || got.Version != want.Version {
			t.Errorf("%q arrived as %v, want %v", lines, got, want)
		}
		p.stores[0].reads("misplaced", "exists a")
		p.stores[0].reads("2", "get b")
		p.stores[1].reads("misplaced", "get d")
		if p.stores[0].store.Len() != 2 || p.stores[1].store.Len() != 1 {
			t.Errorf("the partitions hold %d and %d keys", p.stores[0].store.Len(), p.stores[1].store.Len())
		}
	}
}

func TestAMoveThatIsNotCommittedChangesNothing(t *testing.T) {
	p := newPair(t, "set a 1")
	p.prepare(KeyRange{})
	p.release(false)
	p.stores[0].reads("1", "get a")
	p.stores[1].reads("misplaced", "get a")
}

func TestATryReportsAPendingMove(t *testing.T) {
	p := newPair(t, "set a 1")
	isPending := func() bool {
		c := p.stores[0]
		return c.decode(c.store.Read(Command{Ops: []Op{StepHeader{}.Op(Try)}}.AppendTo(nil))).Results[0].HasPendingLayout()
	}
	before := isPending()
	p.prepare(KeyRange{})
	during := isPending()
	p.release(true)
	if after := isPending(); before || !during || after {
		t.Errorf("a move is pending before its round: %t, during it: %t, after it: %t", before, during, after)
	}
}

func TestASessionRemembersMisplaced(t *testing.T) {
	p := newPair(t)
	late := Command{Session: Session{ID: 7, Serial: 1}, Ops: []Op{lineOp("incr a")}}
	if reply := p.stores[1].apply(late); reply.Verdict != Misplaced {
		t.Fatalf("an added partition answered %v", reply)
	}
	p.prepare(KeyRange{})
	p.release(true)
	if reply := p.stores[1].apply(late); reply.Verdict != Misplaced {
		t.Errorf("a late copy was answered %v, although its call may have run under another serial", reply)
	}
}

func TestACommandThatAssumesAnotherLayoutIsMisplaced(t *testing.T) {
	p := newPair(t, "set a 1")
	p.prepare(KeyRange{})
	p.release(true)
	c := p.stores[0]
	reply := c.decode(c.store.Read(Command{Ops: []Op{{Kind: Size}}, Assumes: 1}.AppendTo(nil)))
	if reply.Verdict != Misplaced || *reply.Layout != p.layout {
		t.Errorf("got %v with %v, want %v", reply, reply.Layout, p.layout)
	}
}

func TestAFullPartitionDoesNotRefuseAMisplacedWrite(t *testing.T) {
	for key, want := range map[string]Verdict{leavingKey: Misplaced, "b": Applied} {
		p := newPair(t)
		p.prepare(KeyRange{})
		p.release(true)
		c := p.stores[0]
		write := Command{Session: Session{ID: 7, Serial: 1}, Ops: []Op{{Kind: Put, Key: []byte(key), Value: []byte("1")}}}.AppendTo(nil)
		forDisk, _ := c.store.WithoutDiskGrowth(write)
		for i, reduced := range [][]byte{c.store.WithoutGrowth(write), forDisk} {
			command, err := DecodeCommand(reduced)
			if err != nil || !command.only(withheld) {
				t.Fatalf("the write of %q was reduced to %v, %v", key, command, err)
			}
			command.Session.Serial += uint64(i)
			if got := c.apply(command).Verdict; got != want {
				t.Errorf("a refused write of %q is %v, want %v", key, got, want)
			}
		}
	}
}

func TestAReplicaBeforeTheFirstMoveDoesNotReadForeignKeys(t *testing.T) {
	c := newClient(t)
	c.store.Apply(c.stamp+1, RaisePartition(MigrationLevel, 0, 2))
	for key, want := range map[string]Verdict{leavingKey: Misplaced, "b": Applied} {
		ops := []Op{{Kind: Get, Key: []byte(key)}}
		if got := c.decode(c.store.Read(Command{Ops: ops}.AppendTo(nil))).Verdict; got != want {
			t.Errorf("a read of %q is %v, want %v", key, got, want)
		}
		if answered := c.store.ReadShort(&ShortRead{Ops: ops}, 0); answered != (want == Applied) {
			t.Errorf("a short read of %q returns %t", key, answered)
		}
	}
}

func TestWatchOfAnAbsentKeyFailsAfterAMove(t *testing.T) {
	p := newPair(t)
	since := p.stores[0].stamp
	p.stores[0].logs("ok", lineOp("set a 1"))
	p.stores[0].logs(":1", lineOp("del a"))
	p.prepare(KeyRange{})
	p.release(true)
	p.stores[1].logs("mismatch", Op{Kind: Require, Key: []byte(leavingKey), Since: since})
}

func TestALongValueMovesOnlyWithACurrentCopy(t *testing.T) {
	long := strings.Repeat("x", longValueBytes)
	for _, lines := range [][]string{{"set a " + long}, {"rpush a first " + long + " last"}} {
		for _, changes := range []bool{false, true} {
			p := newPair(t, lines...)
			source, destination := p.stores[0], p.stores[1]
			want := source.exported(leavingKey)
			for position, more := int64(0), true; more; more = position != 0 {
				export := ExportPieceOp(0, []byte(leavingKey), position, 1<<20)
				piece := source.decode(source.store.Read(Command{Ops: []Op{export}}.AppendTo(nil))).Results[0]
				destination.logs("ok", KeepPieceOp(&export, &piece, 0))
				position = piece.ValuePiece().Next
			}
			if destination.store.Len() != 0 || destination.store.MemoryBytes() < len(long) {
				t.Fatalf("the copy shows as %d keys of %d bytes", destination.store.Len(), destination.store.MemoryBytes())
			}
			if changes {
				source.logAt(roundTime, lineOp("pexpire a 5000"))
			}
			code := p.prepare(KeyRange{From: leavingKey})
			if (code == Mismatch) != changes {
				t.Fatalf("the import is %v after a change: %t", code, changes)
			}
			if changes {
				continue
			}
			p.release(true)
			if got := destination.exported(leavingKey); !bytes.Equal(got.Value, want.Value) || got.Version != want.Version {
				t.Errorf("the value arrived as %v, want %v", got, want)
			}
		}
	}
}

func TestARangeEndsAtItsLimit(t *testing.T) {
	c := newPair(t, "set a 1", "set b 2", "set d "+strings.Repeat("x", longValueBytes), "set e 4").stores[0]
	for _, test := range []struct {
		from       string
		limit      int
		next, long string
	}{
		{from: "", limit: 0, next: "a"},
		{from: "a", limit: 0, next: "b"},
		{from: "a", limit: 1 << 30, next: "d"},
		{from: "d", limit: 1 << 20, next: "e", long: "\x00"},
		{from: "e", limit: 0},
	} {
		query := Command{Ops: []Op{KeyRange{From: test.from}.Op(MeasureRange, 2, test.limit)}}
		got := c.decode(c.store.Read(query.AppendTo(nil))).Results[0].RangeMeasurement()
		if string(got.Next) != test.next || string(got.LongIn) != test.long {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestCursorsSurviveOnlyLayoutsThatPlaceKeysAlike(t *testing.T) {
	key := []byte("key")
	layouts := []ring.Layout{{Count: 16}, {Number: 3, Count: 1}, {Number: 5, Count: 16}, {Number: 7, Count: 17}, {Number: 9, Count: 128}}
	changing := ring.Layout{Number: 4, Count: 16, Next: 1, Until: "k"}
	for _, short := range []bool{false, true} {
		for _, issued := range layouts {
			last := issued.Count - 1
			cursor, merged := layoutCursor(issued, last, key, short), layoutCursor(issued, AllPartitions, key, short)
			for _, used := range layouts {
				partition, position := ParseLayoutCursor(cursor, used)
				if continues := partition == last && position != 0; continues != (used == issued) || (!continues && partition != 0) {
					t.Errorf("a cursor of %v means %d, %x in %v", issued, partition, position, used)
				}
				if partition, position := ParseLayoutCursor(merged, used); partition != AllPartitions || position == 0 {
					t.Errorf("a cursor of all partitions means %d, %x in %v", partition, position, used)
				}
			}
			if partition, position := ParseLayoutCursor(cursor, changing); partition != AllPartitions || position != 0 {
				t.Errorf("a cursor of %v means %d, %x during a change", issued, partition, position)
			}
		}
	}
}

func TestMergeScans(t *testing.T) {
	page := func(code Code, keys, next string) Result {
		r := Result{Code: code, Keys: bytes.Fields([]byte(keys))}
		if next != "" {
			r.Next = []byte(next)
		}
		return r
	}
	for want, pages := range map[string][]Result{
		"ok [a b c] ":       {page(OK, "a c", ""), page(OK, "b", "")},
		"ok [a b] c":        {page(OK, "a d", ""), page(OK, "b", "c")},
		"ok [] b":           {page(OK, "", "b"), page(OK, "c", "d")},
		"ok [a] b":          {page(OK, "a c", ""), page(OnlyRanges, "b", "e")},
		"only-ranges [b] c": {page(OK, "c", ""), page(OnlyRanges, "b", "e")},
	} {
		merged := MergeScans(slices.Clone(pages))
		if got := fmt.Sprintf("%v %s %s", merged.Code, merged.Keys, merged.Next); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
