package store

import (
	"bytes"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
)

// printItems prints each item while it is valid.
func printItems(items iter.Seq[*Item]) (lines []string) {
	for item := range items {
		line := fmt.Sprintf("%d %q %d %q", item.DB, item.Key, item.ExpiresAt, slices.Concat(item.Chunks...))
		if item.Collection != nil {
			for name, value := range item.Collection.Elements(0) {
				line += fmt.Sprintf(" %q=%q", name, value)
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// streamed yields the items of a store's snapshot, which it reads in pieces of the given length.
func streamed(t *testing.T, s *Store, pieceBytes int) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		l, snapshot := NewLoader(), s.Snapshot()
		l.Stream(func(item *Item) { yield(item) })
		for more := true; more; {
			var piece []byte
			piece, more = snapshot.Next(pieceBytes)
			if err := l.Add(piece); err != nil {
				t.Fatal(err)
			}
		}
		if rest, err := l.Store(); err != nil || rest.Len() > 0 || rest.Due() != 0 {
			t.Fatalf("the loader has kept keys or deadlines, or has failed: %v", err)
		}
	}
}

// storeAfter returns a store that has run Redis commands, each after the number of its database. The clock advances by
// a millisecond for each.
func storeAfter(commands ...string) *Store {
	s := New()
	s.Apply(1, RaisePartition(Level, 0, 1))
	for i, line := range commands {
		args := bytes.Split([]byte(line), []byte(" "))[1:]
		var translation Translation
		translation.Translate(redis.Find(args), args, false)
		op := translation.Ops[0]
		op.DB = line[0] - '0'
		stamp := uint64(i+1) * 1e6
		command := Command{Session: Session{ID: 1, Born: 1, Serial: uint64(i + 1), Acked: uint64(i)}, Ops: []Op{op}}
		s.Apply(stamp, WithTime(command.AppendTo(nil), stamp, stamp))
	}
	return s
}

func TestStreamYieldsTheItemsOfTheStore(t *testing.T) {
	s := storeAfter(
		"0 SET empty ", "0 SET long "+strings.Repeat("x", 2*table.ChunkBytes+1), "0 SET expiring v PX 100000", "0 RPUSH list a b c",
		"0 HSET hash f 1 g 2", "0 HPEXPIRE hash 100000 FIELDS 1 f", "3 ZADD sorted 1 a 2 b", "3 XADD stream 1-1 f v",
		"7 SADD set a b", "7 SET last v PX 100000",
	)
	if s.Len() != 9 {
		t.Fatalf("the store has %d keys", s.Len())
	}
	s.tables[0].Update(s.tables[0].Get([]byte("expiring")), table.Value{}, 1) // it has expired, and is not removed yet
	want := printItems(s.Items())
	for _, pieceBytes := range []int{1, 7, 1 << 20} {
		if got := printItems(streamed(t, s, pieceBytes)); len(got) != 8 || !slices.Equal(got, want) {
			t.Errorf("with pieces of %d bytes: got %.80q, want %.80q", pieceBytes, got, want)
		}
	}
}

func TestStreamKeepsNoValues(t *testing.T) {
	const keys, valueBytes = 2000, 16 << 10
	var commands []string
	for i := range keys {
		commands = append(commands, fmt.Sprintf("0 SETRANGE key:%d %d x", i, valueBytes))
	}
	s := storeAfter(commands...)
	liveBytes := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before, seen, grown := liveBytes(), 0, 0
	for range streamed(t, s, 64<<10) {
		if seen++; seen == keys {
			grown = liveBytes() - before
		}
	}
	if seen != keys || grown > keys*valueBytes/8 {
		t.Errorf("after %d keys, the heap has grown by %d bytes", seen, grown)
	}
	runtime.KeepAlive(s)
}
