package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A cappedStore applies commands under ceilings.
type cappedStore struct {
	*Store
	stamp, serial uint64
}

func newCappedStore(level uint64) *cappedStore {
	s := &cappedStore{Store: New(), stamp: 1}
	s.Apply(1, RaisePartition(level, 0, 1))
	return s
}

func wordsOp(line string) Op { return DoOp(bytes.Fields([]byte(line))) }

func scriptOp(text string) Op { return NewScript([]byte(text)).Op(nil, 0, false) }

// encode returns a command under the next serial.
func (s *cappedStore) encode(c Command) []byte {
	s.serial++
	c.Session, c.Scripts = Session{ID: 1, Born: 1, Serial: s.serial, Acked: s.serial - 1}, ScriptTexts(c.Ops, true)
	return c.AppendTo(nil)
}

func (s *cappedStore) apply(command []byte) []byte {
	s.stamp++
	return s.Apply(s.stamp, command)
}

func (s *cappedStore) do(ops ...Op) { s.apply(s.encode(Command{Ops: ops})) }

// capped applies a command whose ceiling lets it add the given number of bytes, and describes its reply.
func (s *cappedStore) capped(command []byte, headroom int, final bool) string {
	encoded := s.apply(s.WithCeiling(command, s.SnapshotBytes()+headroom, final))
	reply, _ := DecodeReply(encoded)
	if Excess(encoded) > 0 {
		return reply.Verdict.String()
	}
	var codes []string
	for _, r := range reply.Results {
		codes = append(codes, r.Code.String())
	}
	return strings.Join(codes, " ")
}

func TestCeiling(t *testing.T) {
	long := strings.Repeat("x", 2000)
	deletion, growth := Op{Kind: Delete, Key: []byte("small")}, wordsOp("setbit new 16000 1")
	for _, c := range []struct {
		name string
		Command
		first, final string // the replies under a ceiling that is not final, and under a final one
	}{
		{"a short command that adds much", Command{Ops: []Op{growth}}, "over-ceiling", "disk-full"},
		{"a longer name", Command{Ops: []Op{wordsOp("rename small " + long)}}, "over-ceiling", "disk-full"},
		{"a copy", Command{Ops: []Op{wordsOp("copy queue new")}}, "over-ceiling", "disk-full"},
		{"a loaded script", Command{Ops: []Op{{Kind: LoadScript, Value: []byte("--" + long)}}}, "over-ceiling", "disk-full"},
		{"a rate limiter", Command{Ops: []Op{scriptOp("redis.call('del','small') redis.call('zadd','new',1,string.rep('x',2000))")}},
			"over-ceiling", "disk-full"},
		{"a transaction", Command{Ops: []Op{{Kind: Begin}, deletion, growth}}, "over-ceiling", "aborted aborted disk-full"},
		{"a batch", Command{Ops: []Op{wordsOp("del none"), growth}}, "over-ceiling", "ok disk-full"},
		{"a batch with parts", Command{Ops: []Op{growth, wordsOp("del none")}, Parts: []byte{1, 1}}, "too-large too-large", "disk-full ok"},
		{"a step", Command{Large: true, Ops: []Op{StepHeader{ID: StepID{1, 1, 1}}.Op(Step), deletion, growth}}, "over-ceiling", "ok ok disk-full"},
		{"a script that drains a queue", Command{Ops: []Op{scriptOp("redis.call('set','last',redis.call('lpop','queue'):sub(1,900))")}}, "ok", "ok"},
		{"a deadline", Command{Ops: []Op{wordsOp("expire queue 100")}}, "ok", "ok"},
	} {
		for _, final := range []bool{false, true} {
			s := newCappedStore(Level)
			s.do(wordsOp("rpush queue "+long+" "+long), wordsOp("rpush small x"))
			before, command, want := s.storedBytes(), s.encode(c.Command), c.first
			if final {
				want = c.final
			}
			got := s.capped(command, 0, final)
			if got != want || s.storedBytes() > before || (got != "ok" && s.Len() != 2) {
				t.Errorf("%s, final %v: got %q, want %q; %d keys have %d more bytes", c.name, final, got, want, s.Len(), s.storedBytes()-before)
			}
			if want != "over-ceiling" {
				continue
			}
			if got := s.capped(command, 5000, false); strings.Trim(got, "ok ") != "" {
				t.Errorf("%s: with enough space the same command returned %q", c.name, got)
			}
		}
	}
}

func TestStepUnderCeilingMeetsExpiredKey(t *testing.T) {
	const deadline = 1000
	for _, c := range []struct {
		name            string
		clock, stepTime int64
		op              Op
		want            string
		present         bool
	}{
		{"a key that the step has seen expire stays absent", deadline - 2, deadline + 1, wordsOp("pttl key"), "ok ok", false},
		{"a key that the store has seen expire does not hide growth", deadline + 1, deadline - 1,
			wordsOp("msetnx key " + strings.Repeat("x", 20_000)), "over-ceiling", true},
	} {
		s := newCappedStore(Level)
		s.do(Op{Kind: PutExpiring, Key: []byte("key"), ExpiresAt: deadline})
		for i := range 2 * hurriedPerEntry { // so that the entry's own expiry does not reach the key
			s.do(Op{Kind: PutExpiring, Key: fmt.Append(nil, i), ExpiresAt: deadline - 1})
		}
		s.clock = c.clock
		step := StepHeader{ID: StepID{1, 1, 1}, Time: c.stepTime}.Op(Step)
		got := s.capped(s.encode(Command{Large: true, Ops: []Op{step, c.op}}), 0, false)
		if present := s.tables[0].Get([]byte("key")) != nil; got != c.want || present != c.present {
			t.Errorf("%s: got %q, want %q; the key is stored: %v", c.name, got, c.want, present)
		}
	}
}

func TestEarlierLevelsIgnoreCeilings(t *testing.T) {
	s := newCappedStore(MigrationLevel)
	command := newCappedStore(Level).WithCeiling(s.encode(Command{Ops: []Op{wordsOp("setbit new 16000 1")}}), 1, true)
	s.apply(command)
	if s.Len() != 1 {
		t.Error("the command was refused")
	}
}

func TestUploadUnderCeiling(t *testing.T) {
	s := newCappedStore(Level)
	whole := Command{Large: true, Ops: []Op{wordsOp("setbit " + strings.Repeat("k", 10_000) + " 800000 1")}}.AppendTo(nil)
	session := Session{ID: 2, Born: 1}
	for piece := range slices.Chunk(whole, 6000) {
		session.Serial++
		command := Command{Session: session, Ops: []Op{{Kind: Piece, Value: piece}}}.AppendTo(nil)
		if refused, kept := s.capped(command, 100, true), s.capped(command, 7000, true); refused != "over-ceiling" || kept != "ok" {
			t.Fatalf("a piece was answered %q without space, and %q with it", refused, kept)
		}
	}
	session.Serial, session.Acked = session.Serial+1, session.Serial
	join := Command{Large: true, Session: session, Ops: []Op{{Kind: Join}}}.AppendTo(nil)
	if refused, ran := s.capped(join, 100, false), s.capped(join, 120_000, false); refused != "over-ceiling" || ran != "ok" || s.Len() != 1 {
		t.Errorf("the join was answered %q without space, and %q with it", refused, ran)
	}
}

// A script across partitions that deletes first has forced writes, so a full disk accepts the pieces of its step.
func TestForcedUploadDoesNotKeepTheSpaceOfItsPieces(t *testing.T) {
	for level, wantRefusal := range map[uint64]bool{FencingLevel - 1: false, FencingLevel: true} {
		s := newCappedStore(level)
		put := Op{Kind: Put, Key: []byte("k"), Value: make([]byte, 3000), Forced: true}
		step := Command{Large: true, Ops: append(stepOps(stepID(1, 1), StepID{}), put)}.AppendTo(nil)
		s.capped(Command{Session: Session{ID: 2, Born: 1, Serial: 1}, Ops: []Op{{Kind: Piece, Value: step}}}.AppendTo(nil), 100, true)
		join := Command{Large: true, Session: Session{ID: 2, Born: 1, Serial: 2, Acked: 1}, Ops: []Op{{Kind: Join}}}
		if got := s.capped(join.AppendTo(nil), 100, true); strings.Contains(got, DiskFull.String()) != wantRefusal {
			t.Errorf("at level %d, the step was answered %q", level, got)
		}
	}
}

func TestCachedScriptsGiveWay(t *testing.T) {
	for name, c := range map[string]struct {
		op    Op
		final bool
	}{"the disk is full": {wordsOp("del none"), true}, "the store is cleared": {Op{Kind: Clear}, false}} {
		s := newCappedStore(Level)
		for i := range 10 {
			s.capped(s.encode(Command{Ops: []Op{scriptOp(fmt.Sprint("--", i, strings.Repeat("x", 1000)))}}), 7000-s.SnapshotBytes(), false)
		}
		cached := s.SnapshotBytes()
		s.capped(s.encode(Command{Ops: []Op{c.op}}), 0, c.final)
		if cached < 5000 || cached > 7500 || s.SnapshotBytes() > 200 {
			t.Errorf("%s: the store had %d bytes, and has %d", name, cached, s.SnapshotBytes())
		}
	}
}

func TestSnapshotBytesAreClose(t *testing.T) {
	for _, commands := range []string{
		"append key# some-value", "rpush key element-#", "rpush key# element", "sadd key member-#", "hset key field-# value",
		"zadd key # member-#", "zadd key# 1 member", "xadd key * field value-#", "append key# some-value; del key#",
		"hset key field-# value; hexpire key 1000 fields 1 field-#", "append key# some-value; expire key# 1000",
	} {
		s := newCappedStore(Level)
		for i := range 2000 {
			for line := range strings.SplitSeq(strings.ReplaceAll(commands, "#", fmt.Sprint(i)), ";") {
				s.do(wordsOp(line))
			}
		}
		snapshot, _ := s.Snapshot().Next(1 << 20)
		if estimate, real := s.SnapshotBytes(), len(snapshot); estimate < real-200 || estimate > real*5/4 {
			t.Errorf("%s: the estimate is %d bytes, and the snapshot has %d", commands, estimate, real)
		}
	}
}
