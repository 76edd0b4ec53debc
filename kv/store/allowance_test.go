package store

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/reply"
)

const (
	smallAllowance = 4 << 10
	largeAllowance = 4 << 20
)

// newHeavyStore returns a store with values that each exceed smallAllowance.
func newHeavyStore(level uint64) *cappedStore {
	s := newCappedStore(level)
	var members, scored strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&members, " member-%d", i)
		fmt.Fprintf(&scored, " %d member-%d", i, i)
	}
	s.do(wordsOp("SADD set" + members.String()))
	s.do(wordsOp("RPUSH list" + members.String()))
	s.do(wordsOp("ZADD zset" + scored.String()))
	s.do(op(Put, "string", strings.Repeat("x", 100_000)), op(Put, "word", strings.Repeat("y", 300)))
	return s
}

func (s *cappedStore) contents() uint64 { return s.databases.digest(0) }

// heavyCommands need far more memory than their length suggests.
var heavyCommands = map[string][]Op{
	"SUNIONSTORE":       {wordsOp("SUNIONSTORE copy set set")},
	"ZUNIONSTORE":       {wordsOp("ZUNIONSTORE copy 2 zset set")},
	"ZRANGESTORE":       {wordsOp("ZRANGESTORE copy zset 0 -1")},
	"SORT":              {wordsOp("SORT list ALPHA LIMIT 0 1 STORE copy")},
	"BITOP":             {wordsOp("BITOP NOT copy string")},
	"COPY":              {wordsOp("COPY string copy")},
	"SETBIT":            {wordsOp("SETBIT copy 8000000 1")},
	"LPOP":              {wordsOp("LPOP list 2000")},
	"LCS":               {op(Put, "copy", "1"), wordsOp("LCS word word LEN")},
	"SETRANGE":          {{Kind: Overwrite, Key: []byte("copy"), Offset: 1 << 20, Value: []byte("x")}},
	"GETDEL":            {op(Delete, "string", "").old()},
	"a transaction":     {{Kind: Begin}, add("counter", 1), wordsOp("LRANGE list 0 -1")},
	"a batch":           {add("counter", 1), wordsOp("SPOP set 2000")},
	"a script's tables": {scriptOp("redis.call('INCR', 'counter') local t = {} for i = 1, 5000 do t[i] = i end return #t")},
	"a script's writes": {scriptOp("for i = 1, 500 do redis.call('SET', 'key' .. i, string.rep('x', 100)) end")},
	"a script's reads":  {scriptOp("redis.call('INCR', 'counter') return #redis.pcall('GET', 'string')")},
	"a script's calls":  {scriptOp("redis.call('INCR', 'counter') return redis.pcall('SUNIONSTORE', 'copy', 'set')")},
}

func TestOffsetBeyondAnyStringIsNotALackOfMemory(t *testing.T) {
	for _, offset := range []int64{MaxLongBytes, math.MaxInt64} {
		s, unlimited := newCappedStore(Level), newCappedStore(Level)
		command := s.encode(Command{Ops: []Op{{Kind: Overwrite, Key: []byte("k"), Offset: offset, Value: []byte("x"), Long: true}}})
		unlimited.stamp = s.stamp
		if got, want := s.apply(s.WithAllowance(command, 0, largeAllowance)), unlimited.apply(command); !bytes.Equal(got, want) {
			t.Errorf("at offset %d, the reply is %q, want %q", offset, got, want)
		}
	}
}

func TestCommandBeyondItsFirstAllowanceRunsAgain(t *testing.T) {
	for name, ops := range heavyCommands {
		s, unlimited := newHeavyStore(Level), newHeavyStore(Level)
		command, before := s.encode(Command{Ops: ops, Large: true}), s.contents()
		if got := s.apply(s.WithAllowance(command, smallAllowance, largeAllowance)); !NeedsMemory(got) || s.contents() != before {
			t.Errorf("%s: the first run returned %.60q, and left the keys unchanged: %v", name, got, s.contents() == before)
			continue
		}
		unlimited.stamp = s.stamp
		got, want := s.apply(s.WithAllowance(command, 0, largeAllowance)), unlimited.apply(command)
		if !bytes.Equal(got, want) || s.contents() != unlimited.contents() {
			t.Errorf("%s: the second run returned %.60q, want %.60q and the same keys", name, got, want)
		}
	}
}

func TestCommandBeyondItsFullAllowanceNamesTheSetting(t *testing.T) {
	commands := maps.Clone(heavyCommands) // a gap may always be as long as the longest value
	commands["SETBIT"] = []Op{wordsOp("SETBIT copy 800000000 1")}
	commands["SETRANGE"] = []Op{{Kind: Overwrite, Key: []byte("copy"), Offset: MaxLargeValueBytes + 1, Value: []byte("x"), Long: true}}
	for name, ops := range commands {
		s := newHeavyStore(Level)
		command, before := s.encode(Command{Ops: ops, Large: true}), s.contents()
		encoded := s.apply(s.WithAllowance(command, 0, smallAllowance))
		got, _ := DecodeReply(encoded)
		last := got.Results[len(ops)-1]
		var w reply.Writer
		if ops[0].Kind == Overwrite {
			renderLength(&w, &Translation{Ops: ops}, got.Results)
		} else {
			renderEncoded(&w, nil, []Result{last})
		}
		if !bytes.Contains(w.Buf, []byte("--memory-budget")) {
			t.Errorf("%s: got %v, %.200q", name, last.Code, w.Buf)
		}
		isAtomic := len(ops) == 1 || ops[0].Kind == Begin
		if isAtomic && s.contents() != before {
			t.Errorf("%s has changed keys", name)
		}
		if again := s.apply(s.WithAllowance(command, 0, largeAllowance)); !bytes.Equal(again, encoded) {
			t.Errorf("%s: a copy of the refused command returned %.60q", name, again)
		}
	}
}

func TestEarlierLevelsIgnoreAllowances(t *testing.T) {
	s := newHeavyStore(AvailabilityLevel - 1)
	command := s.encode(Command{Ops: heavyCommands["COPY"], Large: true})
	if !bytes.Equal(s.WithAllowance(command, 1, 1), command) {
		t.Error("the command has an allowance")
	}
	got, _ := DecodeReply(s.apply(newCappedStore(Level).WithAllowance(command, 1, 1)))
	if got.Verdict != Applied || got.Results[0].Code != OK {
		t.Errorf("got %v", got)
	}
}

func TestReadsKeepToTheirAllowance(t *testing.T) {
	s := newHeavyStore(Level)
	for _, o := range []Op{op(Get, "string", ""), wordsOp("LRANGE list 0 -1"), wordsOp("SUNION set set"), wordsOp("SRANDMEMBER set -9999")} {
		query := Command{Ops: []Op{o}}.AppendTo(nil)
		s.AllowReads(smallAllowance, largeAllowance)
		if got := s.Read(query); !NeedsMemory(got) {
			t.Errorf("%v: the first run returned %.60q", o, got)
		}
		for full, isOK := range map[int]bool{smallAllowance: false, largeAllowance: true} {
			s.AllowReads(0, full)
			if got, _ := DecodeReply(s.Read(query)); (got.Results[0].Code == OK) != isOK {
				t.Errorf("%v with %d bytes: got %v", o, full, got.Results[0].Code)
			}
		}
	}
}

// Reads have an allowance at every feature level, but scripts report a lack of memory differently below CorrectionLevel.
func TestReadOnlyScriptBeyondItsFirstAllowanceRunsAgain(t *testing.T) {
	ops := []Op{NewScript([]byte("local t = {} for i = 1, 5000 do t[i] = i end return #t")).Op(nil, 0, true)}
	query := Command{Ops: ops, Scripts: ScriptTexts(ops, true)}.AppendTo(nil)
	for _, level := range []uint64{CorrectionLevel - 1, Level} {
		s := newCappedStore(level)
		s.AllowReads(smallAllowance, largeAllowance)
		if got := s.Read(query); !NeedsMemory(got) {
			t.Errorf("level %d: the first run returned %.100q", level, got)
		}
		s.AllowReads(0, largeAllowance)
		if got, _ := DecodeReply(s.Read(query)); string(got.Results[0].Value) != ":5000\r\n" {
			t.Errorf("level %d: the second run returned %v", level, got)
		}
	}
}

func TestUploadOf(t *testing.T) {
	declared := PieceOp(make([]byte, 100), Level)
	declared.Offset = 5000
	for _, c := range []struct {
		name string
		ops  []Op
		want int
	}{
		{"a declared size", []Op{declared}, 5000},
		{"a piece of an earlier release", []Op{PieceOp(make([]byte, 100), Level)}, 300},
		{"a join", []Op{{Kind: Join}}, 0},
		{"an acknowledgement", nil, 0},
	} {
		command := Command{Session: Session{ID: 7, Born: 1, Serial: 6}, Ops: c.ops}.AppendTo(nil)
		if session, got := UploadOf(command); session != 7 || got != c.want {
			t.Errorf("%s: got session %d and %d bytes, want 7 and %d", c.name, session, got, c.want)
		}
	}
}

// smallestAllowance is the full allowance with the smallest memory budget.
var smallestAllowance = int(budget.Divide(budget.MinBytes).CommandBytes())

func TestWorkThatFitsTheSmallestBudget(t *testing.T) {
	for _, o := range []Op{
		wordsOp("SETBIT k 400000000 1"),
		{Kind: Overwrite, Key: []byte("k"), Offset: 50_000_000, Value: []byte("x"), Long: true},
		scriptOp("local t = {} for i = 1, 300000 do t['key:' .. i] = i end return 1"),
	} {
		for level, want := range map[uint64]Code{MemoryLevel - 1: TooLarge, MemoryLevel: OK} {
			s := newCappedStore(level)
			got, _ := DecodeReply(s.apply(s.WithAllowance(s.encode(Command{Ops: []Op{o}, Large: true}), 0, smallestAllowance)))
			if got.Results[0].Code != want {
				t.Errorf("%v at level %d: got %v, want %v", o, level, got.Results[0], want)
			}
		}
	}
}

func TestErrorNamesABudgetThatHoldsTheCommand(t *testing.T) {
	for _, o := range []Op{wordsOp("SETBIT k 1600000000 1"), scriptOp("redis.call('SETRANGE', 'k', 200000000, 'x')")} {
		run := func(allowance int) Result {
			s := newCappedStore(Level)
			got, _ := DecodeReply(s.apply(s.WithAllowance(s.encode(Command{Ops: []Op{o}, Large: true}), 0, allowance)))
			return got.Results[0]
		}
		if refused := run(smallestAllowance); !bytes.HasSuffix(refused.Value, []byte("--memory-budget on all nodes to at least 3008MiB\r\n")) {
			t.Errorf("%v: got %s", o, refused.Value)
		}
		if got := run(int(budget.Divide(3008 << 20).CommandBytes())); got.Code != OK {
			t.Errorf("%v with that budget: got %s", o, got.Value)
		}
	}
}
