package store

import (
	"slices"
	"strings"
	"testing"
)

const testMemoryLimit = 10_000

func putOfLength(key string, bytes int) Op {
	return Op{Kind: Put, Key: []byte(key), Value: make([]byte, bytes)}
}

// limited applies a command under [testMemoryLimit], and returns its results.
func (s *cappedStore) limited(t *testing.T, c Command) []Result {
	t.Helper()
	r, err := DecodeReply(s.apply(s.WithMemoryLimit(s.encode(c), testMemoryLimit)))
	if err != nil || r.Verdict != Applied {
		t.Fatalf("%v gives %v: %v", c, r, err)
	}
	return r.Results
}

func TestAWriteThatCanNeverFitHasNoEffect(t *testing.T) {
	long, begin := strings.Repeat("x", 6000), Op{Kind: Begin, Key: []byte("a")}
	for name, c := range map[string]Command{
		"a value":               {Ops: []Op{putOfLength("a", 10_001)}},
		"a replaced value":      {Ops: []Op{putOfLength("old", 10_001)}},
		"a large command":       {Ops: []Op{putOfLength("a", 10_001)}, Large: true},
		"an append":             {Ops: []Op{{Kind: Append, Key: []byte("old"), Value: []byte(long)}}},
		"a gap":                 {Ops: []Op{{Kind: Overwrite, Key: []byte("a"), Offset: 20_000, Value: []byte("x")}}},
		"a bit":                 {Ops: []Op{wordsOp("SETBIT a 200000 1")}},
		"elements":              {Ops: []Op{wordsOp("RPUSH list " + long + " " + long)}},
		"an MSET":               {Ops: []Op{putOfLength("a", 6000), putOfLength("b", 6000), putOfLength("c", 1)}},
		"a transaction":         {Ops: []Op{begin, wordsOp("LPOP list"), putOfLength("a", 6000), putOfLength("b", 6000)}},
		"a script":              {Ops: []Op{scriptOp(`for i = 1, 3 do redis.call('SET', i, string.rep('x', 5000)) end`)}},
		"a part of one request": {Ops: []Op{putOfLength("a", 10_001)}, Parts: []byte{1}},
	} {
		s := newCappedStore(Level)
		s.do(putOfLength("old", 6000), wordsOp("RPUSH list a b"))
		before, results := s.contents(), s.limited(t, c)
		i := slices.IndexFunc(results, func(r Result) bool { return r.CanNeverFit() })
		if i < 0 || !strings.Contains(results[i].ErrorText(), "--max-memory") || s.contents() != before {
			t.Errorf("%s gives %v; the keys have changed: %v", name, results, s.contents() != before)
		}
	}
}

func TestOtherWritesAreNotLimited(t *testing.T) {
	long := strings.Repeat("x", 6000)
	push := wordsOp("RPUSH list " + long)
	ops := []Op{push, push, wordsOp("RPUSH list " + long + " " + long), putOfLength("a", 9000), putOfLength("b", 11_000), push}
	s, reference := newCappedStore(Level), newCappedStore(Level)
	var refused []int
	for i, r := range s.limited(t, Command{Ops: ops}) {
		if r.Code != OK {
			refused = append(refused, i)
		}
	}
	reference.do(ops[0], ops[1], ops[3], ops[5])
	if !slices.Equal(refused, []int{2, 4}) || s.contents() != reference.contents() {
		t.Errorf("the operations %v of a batch are refused; the other operations have their effect: %v", refused, s.contents() == reference.contents())
	}
}

func TestEarlierLevelsIgnoreTheMemoryLimit(t *testing.T) {
	s := newCappedStore(MemoryLevel - 1)
	command := s.encode(Command{Ops: []Op{putOfLength("a", 2*testMemoryLimit)}})
	if !slices.Equal(s.WithMemoryLimit(command, testMemoryLimit), command) {
		t.Error("a leader logs the limit")
	}
	s.apply(newCappedStore(Level).WithMemoryLimit(command, testMemoryLimit))
	if s.MemoryBytes() < 2*testMemoryLimit {
		t.Error("a replica obeys the limit")
	}
}
