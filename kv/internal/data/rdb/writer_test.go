package rdb

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/understudy-kv/understudy/kv/collection"
)

func TestWriterChoosesTheLowestVersion(t *testing.T) {
	hash := new(collection.Hash)
	hash.Set([]byte("stays"), nil)
	hash.Set([]byte("expires"), nil)
	hash.SetDeadline([]byte("expires"), 100)
	long := bytes.Repeat([]byte("0123456789"), bufferBytes/4)
	values := []struct {
		value   Value
		version int
	}{
		{Value{Chunks: [][]byte{long, nil, long[:7]}}, 9},
		{Value{Collection: hash.AsOf(101)}, 9},
		{Value{Collection: new(collection.Stream)}, 10},
		{Value{Collection: hash.AsOf(100)}, 12},
		{Value{Collection: new(collection.Stream)}, 12},
	}
	for last, want := range values {
		var file bytes.Buffer
		w := NewWriter(&file)
		for i, v := range values[:last+1] {
			w.Key(uint8(i%2), fmt.Sprint(i), 0, v.value)
			w.Key(0, "left out", 5, Value{Collection: new(collection.Set)})
		}
		header := must(w.Close())
		copy(file.Bytes(), header)
		r := NewReader(&file)
		items := must(readAll(r))
		if r.Version() != want.version || w.Version() != want.version || !r.Checksummed() || len(items) != last+1 {
			t.Errorf("%d values: version %d, %d keys", last+1, r.Version(), len(items))
		}
		if !bytes.Equal(items[0].Value.Chunks[0], bytes.Join(values[0].value.Chunks, nil)) || (last > 0 && items[1].Value.Collection.Len() != 1) {
			t.Errorf("%d values: the string or the hash has changed", last+1)
		}
	}
}

func TestLargeCollectionsSurvive(t *testing.T) {
	list, set, hash, sorted := new(collection.List), new(collection.Set), new(collection.Hash), new(collection.SortedSet)
	stream, fields := new(collection.Stream), [][]byte(nil)
	for i := range 3000 {
		name := fmt.Append(nil, i*7919%3001)
		list.Insert(0, name)
		set.Add(name)
		hash.Set(name, name)
		if i%3 == 0 {
			hash.SetDeadline(name, int64(1+i%100))
		}
		sorted.Set(name, float64(i%50))
		stream.Add(collection.StreamID{Time: uint64(i + 1)}, [][]byte{name[:1], name})
	}
	for range unknownCount/2 + 1 { // more items than the header of a listpack counts
		fields = append(fields, []byte("f"), []byte("v"))
	}
	stream.Add(collection.MaxStreamID, fields)
	for _, c := range []collection.Collection{list, set, hash, sorted, stream} {
		checkValue(t, Value{Collection: c})
		checkValue(t, must(ReadPayload(Payload(Value{Collection: c}), Meter{})).Value)
	}
}

func TestWriterReportsAFailedWrite(t *testing.T) {
	_, closed := io.Pipe()
	closed.Close()
	w := NewWriter(closed)
	w.Key(0, "k", 0, Value{Chunks: [][]byte{make([]byte, 2*bufferBytes)}})
	if _, err := w.Close(); err != io.ErrClosedPipe {
		t.Errorf("Close returns %v", err)
	}
}

func writeStrings(to io.Writer, n int) {
	w, v := NewWriter(to), Value{Chunks: [][]byte{make([]byte, 256)}}
	for range n {
		w.Key(0, "a key of usual size", 0, v)
	}
	must(w.Close())
}

func TestStringsCostNoAllocation(t *testing.T) {
	const keys = 5000
	var file bytes.Buffer
	writeStrings(&file, keys)
	writing := testing.AllocsPerRun(1, func() { writeStrings(io.Discard, keys) })
	reading := testing.AllocsPerRun(1, func() {
		r := NewReader(bytes.NewReader(file.Bytes()))
		for _, err := r.Next(); err != io.EOF; _, err = r.Next() {
			must(0, err)
		}
	})
	if writing > 20 || reading > 20 {
		t.Errorf("%d keys take %v allocations to write and %v to read", keys, writing, reading)
	}
}

func BenchmarkWriteStrings(b *testing.B) {
	for b.Loop() {
		writeStrings(io.Discard, 1_000_000)
	}
}
