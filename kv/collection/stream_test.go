package collection

import (
	"fmt"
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
			if entries++; e.Len() <= 0 {
				t.Errorf("entry %v has no fields", e.ID)
			}
		}
		expect(t, "entries", entries, loaded.Length())
	})
}
