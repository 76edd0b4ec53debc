package collection

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func sensorStream(entries int) *Stream {
	s := new(Stream)
	for i := range entries {
		fields := [][]byte{[]byte("sensor-id"), fmt.Append(nil, 1000+i%9000), []byte("temperature"), []byte("19.8")}
		s.Add(StreamID{1_700_000_000_000 + uint64(i/10), uint64(i % 10)}, fields)
	}
	return s
}

func TestStreamEntriesShareFieldNames(t *testing.T) {
	const entries, redisBytes = 10_000, 19
	if each := sensorStream(entries).Bytes() / entries; each > redisBytes {
		t.Errorf("an entry takes %d bytes", each)
	}
}

func TestAddingToLongStreamDoesNotCopyItsBlock(t *testing.T) {
	const entries, limit = 10_000, 700 // copying the block takes over 2,000 bytes
	fields := [][]byte{[]byte("payload"), make([]byte, 100)}
	s := new(Stream)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range uint64(entries) {
		s.Add(StreamID{1, i}, fields)
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / entries; each > limit {
		t.Errorf("adding an entry allocates %d bytes, want at most %d", each, limit)
	}
}

// The same changes go to a stream with a tail and to one that never keeps it. Some are rolled back.
func TestStreamTailChangesNoResult(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s, plain := sensorStream(5000), sensorStream(5000)
	plain.storeTail()
	frozen, frozenPlain := s.Clone(), plain.Clone()
	var undo Undo
	withTail := 0
	for step := range 2000 {
		change := drawStreamChange(random, s)
		next := Edit(s, &undo)
		change(next)
		if random.IntN(5) == 0 {
			undo.Rollback(0)
		} else {
			undo.Commit()
			s = next
			change(plain)
			plain.storeTail()
		}
		withTail += min(s.tail.count, 1)
		expectSameEnd(t, s, plain)
		expectSameEnd(t, frozen, frozenPlain)
		if step%50 == 0 {
			s.Freeze()
			frozen, frozenPlain = s, plain.Clone()
			s = s.Clone()
		}
	}
	if withTail < 500 {
		t.Errorf("the stream had a tail in only %d steps", withTail)
	}
}

func drawStreamChange(random *rand.Rand, s *Stream) func(*Stream) {
	last := s.Header().LastID
	switch n := random.IntN(1000); {
	case n < 50:
		id := StreamID{last.Time - random.Uint64N(40), 0}
		return func(s *Stream) { s.Delete(id) }
	case n < 100:
		return func(s *Stream) { s.Trim(StreamTrim{MaxLength: s.Length() - n}, nil) }
	case n < 102:
		return func(s *Stream) { s.Trim(StreamTrim{MaxLength: 3 * (n - 100)}, nil) }
	case n < 150:
		return func(s *Stream) { s.SetGroup(Group{Name: fmt.Sprint(n)}) }
	default:
		fields := [][]byte{fmt.Append(nil, n%2), make([]byte, random.IntN(1<<random.IntN(13)))}
		return func(s *Stream) { s.Add(StreamID{last.Time + 1, 0}, fields) }
	}
}

// expectSameEnd compares the sizes and the last elements of two streams.
func expectSameEnd(t *testing.T, got, want *Stream) {
	t.Helper()
	expect(t, "elements", got.Len(), want.Len())
	expect(t, "bytes", got.Bytes(), want.Bytes())
	expect(t, "encoded bytes", EncodedBytes(got), EncodedBytes(want))
	expect(t, "last entry", got.Last(), want.Last())
	from := max(want.Len()-3, 0)
	if !slices.Equal(collect(got.Elements(from), 3), collect(want.Elements(from), 3)) {
		t.Fatal("the last elements differ")
	}
}

// FuzzLoadStream replaces one element of a stream. Whatever the loader accepts must be readable.
func FuzzLoadStream(f *testing.F) {
	s := sensorStream(3)
	s.SetGroup(Group{Name: "g"})
	g, _ := s.Group("g")
	c := Consumer{Name: "c"}
	s.SetConsumer(g, &c)
	s.SetPending(g, c, PendingEntry{ID: s.First().ID})
	elements := collect(s.Elements(0), s.Len())
	for i, e := range elements {
		f.Add(uint8(i), e.name, e.value)
		f.Add(uint8(i), e.name, e.value[:len(e.value)/2]+"\xff")
	}
	f.Fuzz(func(t *testing.T, at uint8, name, value string) {
		var l Loader
		l.Begin(StreamType)
		for i, e := range elements {
			changed := i == int(at) && (e.name != name || e.value != value)
			if changed {
				e.name, e.value = name, value
			}
			if !l.Add([]byte(e.name), []byte(e.value)) {
				if !changed && i <= int(at) {
					t.Fatalf("element %d is refused", i)
				}
				return
			}
		}
		loaded, entries := l.End().(*Stream), 0
		for e := range loaded.Entries(StreamID{}) {
			entries++
			if e.Len() <= 0 {
				t.Errorf("entry %v has no fields", e.ID)
			}
		}
		expect(t, "entries", entries, loaded.Length())
	})
}
