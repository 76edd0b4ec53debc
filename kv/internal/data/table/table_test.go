package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// indexed returns how many keys can be looked up.
func (t *Table) indexed() int { return len(t.byHash) + len(t.collided) }

// collidingKeys returns pairs of keys with equal hashes.
func collidingKeys(pairs int) (keys [][]byte) {
	numbered := func(i uint64) []byte { return fmt.Appendf(nil, "key:%d", i) }
	seen := map[uint32]uint64{}
	for i := uint64(0); len(keys) < 2*pairs; i++ {
		hash := Hash(numbered(i))
		if other, taken := seen[hash]; taken {
			keys = append(keys, numbered(other), numbered(i))
		}
		seen[hash] = i
	}
	return keys
}

func TestTableFollowsModel(t *testing.T) {
	keys := append(collidingKeys(2), nil)
	random := rand.New(rand.NewPCG(1, 2))
	table, model := New(Range{}), map[string]uint64{}
	var frozen map[string]uint64
	check := func(ascend func(string, func(*Record) bool), want map[string]uint64) {
		t.Helper()
		var got []string
		ascend("", func(r *Record) bool {
			got = append(got, r.Key)
			if r.Version != want[r.Key] {
				t.Fatalf("%+v, want %v", r, want)
			}
			return true
		})
		if !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("keys %q, want %v", got, want)
		}
	}
	for step := uint64(1); step < 5000; step++ {
		key := keys[random.IntN(len(keys))]
		switch r, want := table.Get(key), model[string(key)]; {
		case r == nil && want == 0:
			table.Insert(key).Version, model[string(key)] = step, step
		case r != nil && r.Version == want:
			table.Delete(key)
			delete(model, string(key))
		default:
			t.Fatalf("%q is %+v, want version %d", key, r, want)
		}
		switch step % 50 {
		case 10:
			table.Freeze(step)
			frozen = maps.Clone(model)
		case 40:
			check(table.ascendFrozen, frozen)
			table.Thaw()
		}
		check(table.Ascend, model)
	}
	if int(table.last) > 2*len(keys) || table.indexed() != len(model) {
		t.Errorf("%d places and %d indexed for %d keys", table.last, table.indexed(), len(model))
	}
}

// A job may be suspended in the middle of a walk, and a snapshot then walks the same table.
func TestAWalkIsNotDisturbedByAnother(t *testing.T) {
	const keys = 5000
	records := New(Range{})
	for i := range keys {
		records.Insert(fmt.Appendf(nil, "%0120d", i)) // longer than any stem, so that comparisons read the keys
	}
	records.Freeze(0)
	visited := 0
	records.Ascend(fmt.Sprintf("%0120d", 0), func(*Record) bool {
		visited++
		records.ascendFrozen(fmt.Sprintf("%0120d", keys-1), func(*Record) bool { return false })
		return true
	})
	if visited != keys {
		t.Errorf("the walk visited %d of %d keys", visited, keys)
	}
}

func TestShrunkTableReleasesItsPages(t *testing.T) {
	const keys, kept = 5000, 100
	large := New(Range{})
	for i := range keys {
		large.Insert(fmt.Append(nil, i))
	}
	if large.Shrunk() != large {
		t.Error("a full table was replaced")
	}
	for i := kept; i < keys; i++ {
		large.Delete(fmt.Append(nil, i))
	}
	small := large.Shrunk()
	if len(small.pages) != 1 || small.Len() != kept || small.indexed() != kept || small.MemoryBytes() != large.MemoryBytes() {
		t.Errorf("%d pages hold %d keys of %d bytes", len(small.pages), small.Len(), small.MemoryBytes())
	}
}
