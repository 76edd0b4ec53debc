package table

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-kv/understudy/kv/eviction"
)

func TestCompactFreesPagesAndKeepsRecords(t *testing.T) {
	const count, kept = 40_000, 4000
	var keys [][]byte
	for i := range count {
		keys = append(keys, fmt.Appendf(nil, "user:session:%d", i))
	}
	keys = append(append(keys, collidingKeys(1)...), []byte{}) // these are in the last page, and stay
	records, model := New(Range{}), map[string]int{}
	insert := func(i int) {
		r := records.Insert(keys[i])
		r.Version, model[r.Key] = uint64(i+1), i
		records.Update(r, NewValue(keys[i], nil), int64(i+1))
	}
	for i := range keys {
		insert(i)
	}
	tracker := NewTracker(eviction.Setting{Policy: eviction.AllKeysLRU}, 1)
	records.MarkPages(tracker, 0, len(records.pages)/2)
	suspended := records.Get(nil)
	records.SuspendDeadline(Deadline{suspended.Due(), suspended})
	victims := rand.New(rand.NewPCG(1, 2)).Perm(count)[kept:]
	for _, i := range victims {
		records.Delete(keys[i])
		delete(model, string(keys[i]))
	}

	pages := len(records.pages)
	records.Freeze(uint64(len(keys)))
	records.Compact()
	if len(records.pages) != pages {
		t.Fatal("a frozen table was compacted")
	}
	records.Thaw()
	records.Compact()
	if freed := pages - len(records.pages); freed != minCompactedPages {
		t.Errorf("the first call after a snapshot freed %d pages, want %d", freed, minCompactedPages)
	}
	for range pages / minCompactedPages {
		records.Compact()
	}
	if slots := len(records.pages) * pageRecords; slots > len(model)+fewSlots+pageRecords {
		t.Errorf("%d slots remain for %d keys", slots, len(model))
	}
	if records.Shrunk() == records {
		t.Error("the hash index of a compacted table is never rebuilt")
	}

	for _, i := range victims[:2*fewSlots] { // more than the free slots
		insert(i)
	}
	records.MarkPages(tracker, 0, len(records.pages))
	if marked, _ := records.Evictable(); marked != len(model) {
		t.Errorf("%d of %d keys can be evicted", marked, len(model))
	}
	visited := 0
	records.Ascend("", func(r *Record) bool {
		i, found := model[r.Key]
		if !found || records.Get(keys[i]) != r || r.Version != uint64(i+1) || !r.Value.Equal(keys[i]) {
			t.Fatalf("the table has %+v", r)
		}
		visited++
		return true
	})
	records.deadlines.Ascend(func(d Deadline) bool {
		if records.Get([]byte(d.Record.Key)) != d.Record {
			t.Fatalf("the deadline of %q refers to an old record", d.Record.Key)
		}
		return true
	})
	if visited != len(model) || records.indexed() != len(model) || records.deadlines.Len() != len(model)-1 {
		t.Errorf("%d keys have %d places in the order, %d in the hash index, and %d deadlines",
			len(model), visited, records.indexed(), records.deadlines.Len())
	}
}

func TestCompactKeepsUpWithDeletions(t *testing.T) {
	const count, batch = 40_000, 4000
	records := New(Range{})
	for i := range count {
		records.Insert(fmt.Append(nil, i))
	}
	for i := range count - batch {
		records.Delete(fmt.Append(nil, i))
		if (i+1)%batch == 0 {
			records.Compact()
		}
	}
	if records.isSparse() {
		t.Errorf("%d slots remain for %d keys", records.last, records.Len())
	}
}
