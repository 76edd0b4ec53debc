package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func TestSnapshotFreesDeletedRecordsAsItReads(t *testing.T) {
	const keys, piece = 20_000, 100
	random, records, version := rand.New(rand.NewPCG(1, 2)), New(Range{}), uint64(0)
	model := map[string]uint64{}
	toggleKeys := func(count int) {
		for range count {
			key := fmt.Append(nil, "a long prefix that all keys share:", random.IntN(keys))
			if records.Get(key) != nil {
				records.Delete(key)
				delete(model, string(key))
				continue
			}
			version++
			r := records.Insert(key)
			r.Version, model[r.Key] = version, version
			records.Update(r, NewValue(make([]byte, version%(2*leastMovedBytes)), nil), 0)
		}
	}
	toggleKeys(keys)
	snapshot, unread := records.Freeze(version), maps.Clone(model)
	for !snapshot.passed {
		until := len(unread) - piece
		snapshot.Continue(func(r Record) bool {
			if len(unread) == until {
				return false
			}
			if want, found := unread[r.Key]; !found || r.Version != want || r.Size() != int(want%(2*leastMovedBytes)) {
				t.Fatalf("%q has version %d and %d bytes, want version %d", r.Key, r.Version, r.Size(), want)
			}
			delete(unread, r.Key)
			return true
		})
		if held := int(records.last) - len(records.free) - records.Len(); held > len(unread) {
			t.Fatalf("%d deleted records are held for %d unread keys", held, len(unread))
		}
		toggleKeys(2 * piece)
	}
	if len(unread) > 0 || records.Preserved().Own != 0 {
		t.Errorf("%d keys were not read, and %+v is preserved", len(unread), records.Preserved())
	}
	records.Thaw()
	records.Ascend("", func(r *Record) bool {
		if model[r.Key] == r.Version {
			delete(model, r.Key)
		}
		return true
	})
	if len(model) > 0 {
		t.Errorf("the table has lost %d keys", len(model))
	}
}
