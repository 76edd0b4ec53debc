//go:build unix

package store

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// all reads c to its end in pieces of limit bytes.
func all(c *Snapshot, limit int) (b []byte) {
	for more := true; more; {
		var piece []byte
		piece, more = c.Next(limit)
		b = append(b, piece...)
	}
	return b
}

// loaded builds a store from the pieces of a snapshot, checks that it equals want, and returns it.
func loaded(t *testing.T, want *Store, pieces ...[]byte) *Store {
	t.Helper()
	l := NewLoader()
	for _, piece := range pieces {
		if err := l.Add(piece); err != nil {
			t.Fatal(err)
		}
		clear(piece) // the loader keeps nothing of it
	}
	s, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	checkEqual(t, s, want)
	return s
}

func checkEqual(t *testing.T, s, want *Store) {
	t.Helper()
	if s.Hash() != want.Hash() || s.Digest() != want.Digest() {
		t.Fatalf("hash %x and digest %x, want %x and %x", s.Hash(), s.Digest(), want.Hash(), want.Digest())
	}
	if s.MemoryBytes() != want.MemoryBytes() || s.Due() != want.Due() {
		t.Fatalf("%d bytes, due at %d, want %d and %d", s.MemoryBytes(), s.Due(), want.MemoryBytes(), want.Due())
	}
	indexed := 0
	for _, records := range s.visibleTables() {
		if records != nil {
			indexed += countIndexed(records)
		}
	}
	if s.Len() != want.Len() || indexed != want.Len() || s.sessions.bytes != want.sessions.bytes {
		t.Fatalf("%d keys, %d in order, %d bytes of replies, want %d keys and %d bytes",
			s.Len(), indexed, s.sessions.bytes, want.Len(), want.sessions.bytes)
	}
}

func TestWhatAComparableSnapshotCovers(t *testing.T) {
	replies := func(s *Store) map[uint64][]byte { return s.sessions.byKey[sessionKey{1, 1}].replies }
	for _, test := range []struct {
		name      string
		change    func(*Store)
		isCovered bool
	}{
		{"a value", func(s *Store) { s.records.Overwrite(s.records.Get([]byte("k")), 0, []byte("2")) }, true},
		{"a version", func(s *Store) { s.records.Get([]byte("k")).Version-- }, true},
		{"whether a command has run", func(s *Store) { delete(replies(s), 1) }, true},
		{"a piece of an upload", func(s *Store) { replies(s)[2] = markPiece([]byte("b")) }, true},
		{"a reply", func(s *Store) { replies(s)[1] = forgotten }, false},
		{"the running hash", func(s *Store) { s.hash++ }, false},
	} {
		c := newClient(t)
		c.raise(Level)
		c.apply(Command{Session: Session{1, 1, 1, 0}, Ops: []Op{op(Put, "k", "1")}})
		c.apply(Command{Session: Session{1, 1, 2, 0}, Ops: []Op{PieceOp([]byte("a"), Level)}})
		before := all(c.store.ComparableSnapshot(), 1)
		test.change(c.store)
		if differs := !bytes.Equal(all(c.store.ComparableSnapshot(), 1<<20), before); differs != test.isCovered {
			t.Errorf("%s: the bytes differ: %v, want %v", test.name, differs, test.isCovered)
		}
	}
}

func TestSnapshotCopiesOnlyWhatIsNotEncoded(t *testing.T) {
	c := newClient(t)
	for i := range 100 {
		c.do(op(Put, fmt.Sprintf("%02d", i), strings.Repeat("x", 50)))
	}
	snapshot := c.store.Snapshot()
	snapshot.Next(stateHeaderBytes + 50*65)
	for i := range 100 {
		key := fmt.Sprintf("%02d", i)
		c.do(op(Put, key, "y"), op(Put, key, "z"), op(Delete, key, ""), op(Put, key, "w"))
	}
	c.do(op(Put, "new", ""), op(Put, "0new", ""))
	if kept := snapshot.records.source.Preserved(); kept < 40 || kept > 55 {
		t.Errorf("%d records are kept, of 100 changed ones", kept)
	}
	snapshot.Next(30 * 65)
	if kept := snapshot.records.source.Preserved(); kept < 10 || kept > 25 {
		t.Errorf("%d records are kept after most were handed out", kept)
	}
	all(snapshot, 100)
	if snapshot.records != nil || c.store.snapshot != nil || c.store.sessions.snapshot != nil {
		t.Error("something is kept for a snapshot that is at its end")
	}
}

// The snapshot is in the middle of its only record. It must keep the record's original chunks while the record changes.
func TestSnapshotOfChangingValue(t *testing.T) {
	c := newClient(t)
	long := strings.Repeat("0123456789", table.ChunkBytes*6/10) // more than 5 chunks, so that the list of chunks has unused capacity
	c.do(op(Put, "k", long))
	want := all(c.store.Snapshot(), 1<<20)
	for _, before := range []int{stateHeaderBytes, 2 * table.ChunkBytes} { // the change comes before the value is written, or in the middle
		snapshot := c.store.Snapshot()
		got, _ := snapshot.Next(before)
		for i := range 5 {
			c.do(op(Append, "k", strings.Repeat("x", table.ChunkBytes)))
			c.do(Op{Kind: Overwrite, Key: []byte("k"), Offset: int64(i+1) * table.ChunkBytes, Value: []byte("y")})
		}
		if kept := snapshot.records.source.Preserved(); kept > 0 && before > table.ChunkBytes {
			t.Error("a record that is on its way out is kept as well")
		}
		if got = append(got, all(snapshot, 1000)...); !bytes.Equal(got, want) {
			t.Errorf("what came after %d bytes shows in the value", before)
		}
		c.do(op(Delete, "k", ""), op(Put, "k", long))
		want = all(c.store.Snapshot(), 1<<20)
	}
}

func TestSnapshotCopiesOnlySessionsNotEncoded(t *testing.T) {
	c := newClient(t)
	for id := uint64(1); id <= 100; id++ {
		c.verdict(Applied, count(id, 1, 1, 0))
	}
	snapshot := c.store.Snapshot()
	snapshot.Next(stateHeaderBytes + 50*45)
	copied := 0
	for id := uint64(1); id <= 100; id++ {
		before := c.store.sessions.byKey[sessionKey{id, 1}]
		for serial := uint64(2); serial < 4; serial++ {
			c.verdict(Applied, count(id, 1, serial, 0))
		}
		if c.store.sessions.byKey[sessionKey{id, 1}] != before {
			copied++
		}
	}
	if copied < 40 || copied > 60 {
		t.Errorf("%d sessions were copied, of 100 used ones", copied)
	}
}

func TestClosedSnapshot(t *testing.T) {
	c := filled(t, "a", "b")
	snapshot := c.store.Snapshot()
	snapshot.Next(10)
	c.do(op(Put, "b", "changed"))
	snapshot.Close()
	snapshot.Close()
	if piece, more := snapshot.Next(10); len(piece) != 0 || more {
		t.Errorf("%q, %v", piece, more)
	}
	if c.store.snapshot != nil || c.store.sessions.snapshot != nil {
		t.Error("the store keeps records for it")
	}
	loaded(t, c.store, all(c.store.Snapshot(), 1))
}

// Closing a snapshot after its last piece must not affect a later snapshot that is in progress.
func TestCloseFinishedSnapshot(t *testing.T) {
	c := filled(t, "a", "b")
	first := c.store.Snapshot()
	all(first, 100)
	digest := c.store.Digest()
	second := c.store.Snapshot()
	first.Close()
	c.do(op(Put, "b", "changed"))
	l := NewLoader()
	if err := l.Add(all(second, 100)); err != nil {
		t.Fatal(err)
	}
	if s, err := l.Store(); err != nil || s.Digest() != digest {
		t.Errorf("the second snapshot has the change in it (%v)", err)
	}
}

func TestTwoSnapshotsPanic(t *testing.T) {
	s := New()
	s.Snapshot()
	defer func() {
		if message := fmt.Sprint(recover()); !strings.Contains(message, "not closed") {
			t.Errorf("panic: %s", message)
		}
	}()
	s.Snapshot()
}

func TestSnapshotPieceIsACopy(t *testing.T) {
	c := filled(t, "a", "b", strings.Repeat("c", 100))
	want := all(c.store.Snapshot(), 1<<20)
	snapshot := c.store.Snapshot()
	var got []byte
	for more := true; more; {
		var piece []byte
		piece, more = snapshot.Next(7)
		got = append(got, piece...)
		for i := range piece {
			piece[i] = 0xff
		}
	}
	if !bytes.Equal(got, want) {
		t.Error("what is done to a piece shows in a later one")
	}
}

// reportCPU starts measuring the CPU time of the process, including garbage collection, and returns the function that
// reports it. On a busy machine, CPU time is more reliable than elapsed time.
func reportCPU(b *testing.B) (end func()) {
	before := cpuNanoseconds(b)
	return func() { b.ReportMetric(float64(cpuNanoseconds(b)-before)/float64(b.N), "cpu-ns/op") }
}

func cpuNanoseconds(b *testing.B) int64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// million is a store of a million keys, made once for all benchmarks.
var million = sync.OnceValue(func() *Store {
	s := New()
	load(s, 1_000_000)
	return s
})

// BenchmarkSnapshot measures how long it takes to begin a snapshot, for a store with many keys and for a store with
// many sessions.
func BenchmarkSnapshot(b *testing.B) {
	b.Run("keys=1000000", func(b *testing.B) { benchSnapshot(b, million()) })
	b.Run(fmt.Sprint("sessions=", MaxSessions), func(b *testing.B) {
		s := New()
		for id := range uint64(MaxSessions) {
			s.Apply(id+1, Command{Session: Session{id + 1, 0, 1, 0}, Ops: []Op{{Kind: Get}}}.AppendTo(nil))
		}
		benchSnapshot(b, s)
	})
}

func benchSnapshot(b *testing.B, s *Store) {
	defer reportCPU(b)()
	b.ReportAllocs()
	for b.Loop() {
		s.Snapshot().Close()
	}
}

// BenchmarkApplyPutDuringSnapshot overwrites one key after another, with and without a snapshot in progress. The
// snapshot is never read, so the first write of each key has to preserve its record.
func BenchmarkApplyPutDuringSnapshot(b *testing.B) {
	for _, withSnapshot := range []bool{false, true} {
		b.Run(fmt.Sprint("snapshot=", withSnapshot), func(b *testing.B) { benchOverwrite(b, withSnapshot) })
	}
}

func benchOverwrite(b *testing.B, withSnapshot bool) {
	s := New()
	stamp := load(s, benchKeys)
	snapshot := &Snapshot{}
	put := Command{Session: Session{2, 1, 0, 0}, Ops: []Op{{Kind: Put, Value: make([]byte, 256)}}}
	keys := make([][]byte, benchKeys)
	for i := range keys {
		keys[i] = benchKey(uint64(i))
	}
	var encoded []byte
	defer reportCPU(b)()
	b.ReportAllocs()
	for b.Loop() {
		if withSnapshot && stamp%benchKeys == 0 {
			snapshot.Close()
			snapshot = s.Snapshot()
		}
		stamp++
		put.Session.Acked = put.Session.Serial
		put.Session.Serial++
		put.Ops[0].Key = keys[stamp%benchKeys]
		encoded = put.AppendTo(encoded[:0])
		s.Apply(stamp, encoded)
	}
}

// pieceBytes is about how much of a snapshot one message carries.
const pieceBytes = 256 << 10

func BenchmarkSnapshotNext(b *testing.B) {
	s := million()
	defer reportCPU(b)()
	b.ReportAllocs()
	for b.Loop() {
		c := s.Snapshot()
		size := 0
		for more := true; more; {
			var piece []byte
			piece, more = c.Next(pieceBytes)
			size += len(piece)
		}
		b.SetBytes(int64(size))
	}
}

func BenchmarkLoader(b *testing.B) {
	var pieces [][]byte
	c := million().Snapshot()
	size := 0
	for more := true; more; {
		var piece []byte
		piece, more = c.Next(pieceBytes)
		pieces = append(pieces, piece)
		size += len(piece)
	}
	b.SetBytes(int64(size))
	defer reportCPU(b)()
	b.ReportAllocs()
	for b.Loop() {
		l := NewLoader()
		for _, piece := range pieces {
			if err := l.Add(piece); err != nil {
				b.Fatal(err)
			}
		}
		if _, err := l.Store(); err != nil {
			b.Fatal(err)
		}
	}
}

// countIndexed returns how many of the ordered keys of a table can also be looked up.
func countIndexed(t *table.Table) (indexed int) {
	t.Ascend("", func(r *table.Record) bool {
		if t.Get([]byte(r.Key)) == r {
			indexed++
		}
		return true
	})
	return indexed
}
