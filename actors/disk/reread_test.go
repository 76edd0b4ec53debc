package disk

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

// The records span several segments, lie between short records and seals, and are read before their sync, after it, and
// after a restart.
func TestRereadLog(t *testing.T) {
	const segmentBytes = 20 << 10
	dir, random := t.TempDir(), rand.NewChaCha8([32]byte{})
	c := start(t, dir, segmentBytes)
	c.mustOpen()
	var records, want [][]byte
	var extents []actors.Extent
	offset := 0
	add := func() {
		for _, length := range []int{10, actors.MinRereadBytes, 100, 17_000, 3000, 2 * segmentBytes} {
			record := make([]byte, length)
			random.Read(record)
			c.disk.AppendLog(logName, record)
			if length >= actors.MinRereadBytes {
				extents = append(extents, actors.Extent{Offset: int64(offset), Length: 7}, actors.Extent{Offset: int64(offset + 9), Length: length - 9})
				want = append(want, record[:7], record[9:])
			}
			records, offset = append(records, record), offset+length
		}
	}
	reread := func(extents ...actors.Extent) actors.LogReread {
		c.disk.(actors.Rereader).RereadLog(logName, extents)
		return c.answer().(actors.LogReread)
	}
	check := func(when string) {
		t.Helper()
		if got := reread(extents...); got.Err != nil || !reflect.DeepEqual(got.Data, want) {
			t.Fatalf("%s: the data differs from the records; error: %v", when, got.Err)
		}
	}
	for range 2 {
		add()
		check("before the sync")
		c.mustSync()
		check("after the sync")
	}
	if err := c.store.Close(); err != nil {
		t.Fatal(err)
	}

	c = start(t, dir, segmentBytes)
	var visited [][]byte
	c.disk.(actors.Rereader).ScanLog(logName, func(record []byte) { visited = append(visited, bytes.Clone(record)) })
	opened := c.answer().(actors.LogOpened)
	if opened.Err != nil || opened.Records != nil || opened.Scanned != len(records) || !reflect.DeepEqual(visited, records) {
		t.Fatalf("the scan visited %d of %d records, and returned %d; error: %v", len(visited), len(records), len(opened.Records), opened.Err)
	}
	add()
	check("after a restart")
	if got := reread(actors.Extent{Offset: int64(offset - 1), Length: 2}); got.Err == nil {
		t.Error("a read beyond the end succeeded")
	}
}
