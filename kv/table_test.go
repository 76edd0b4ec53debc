package kv

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// indexed returns how many keys can be looked up.
func (t *table) indexed() int { return len(t.byHash) + len(t.collided) }

// collidingKeys returns pairs of keys with equal hashes.
func collidingKeys(pairs int) (keys [][]byte) {
	seen := map[uint32]uint64{}
	for i := uint64(0); len(keys) < 2*pairs; i++ {
		hash := hashKey(benchKey(i))
		if other, taken := seen[hash]; taken {
			keys = append(keys, benchKey(other), benchKey(i))
		}
		seen[hash] = i
	}
	return keys
}

func TestTableFollowsModel(t *testing.T) {
	keys := append(collidingKeys(2), nil)
	random := rand.New(rand.NewPCG(1, 2))
	table, model := newTable(), map[string]uint64{}
	var frozen map[string]uint64
	check := func(ascend func(string, func(*record) bool), want map[string]uint64) {
		t.Helper()
		var got []string
		ascend("", func(r *record) bool {
			got = append(got, r.key)
			if r.version != want[r.key] {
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
		switch r, want := table.get(key), model[string(key)]; {
		case r == nil && want == 0:
			table.insert(key).version, model[string(key)] = step, step
		case r != nil && r.version == want:
			table.delete(key)
			delete(model, string(key))
		default:
			t.Fatalf("%q is %+v, want version %d", key, r, want)
		}
		switch step % 50 {
		case 10:
			table.freeze()
			frozen = maps.Clone(model)
		case 40:
			check(table.ascendFrozen, frozen)
			table.thaw()
		}
		check(table.ascend, model)
	}
	if int(table.last) > 2*len(keys) || table.indexed() != len(model) {
		t.Errorf("%d places and %d indexed for %d keys", table.last, table.indexed(), len(model))
	}
}

func TestBytesPerKey(t *testing.T) {
	const keys, most = 30_000, 16 + 256 + 100
	before, s := heap(), New()
	load(s, keys)
	if each := int(heap()-before) / s.Len(); each > most {
		t.Errorf("a key takes %d bytes, want %d at most", each, most)
	}
}

func TestBytesPerSmallCollection(t *testing.T) {
	const keys, overhead = 5000, 150
	for command, elementBytes := range map[string]int{"rpush": 16, "sadd": 24, "hset": 32, "zadd": 24} {
		element := map[string]string{"rpush": " %014[1]d", "sadd": " %014[1]d", "hset": " %014[1]d %08[1]d", "zadd": " %[1]d %014[1]d"}[command]
		elements := ""
		for i := range 10 {
			elements += fmt.Sprintf(element, i)
		}
		before, c := heap(), newTypedClient(t)
		for i := range keys {
			c.run(redisOp(fmt.Sprintf("%s key:%d%s", command, i, elements)))
		}
		if each, most := int(heap()-before)/c.store.Len(), 10*elementBytes+overhead; each > most {
			t.Errorf("%s: a key takes %d bytes, want %d at most", command, each, most)
		}
	}
}

// A job may be suspended in the middle of a walk, and a snapshot then walks the same table.
func TestAWalkIsNotDisturbedByAnother(t *testing.T) {
	const keys = 5000
	records := newTable()
	for i := range keys {
		records.insert(fmt.Appendf(nil, "%0120d", i)) // longer than any stem, so that comparisons read the keys
	}
	records.freeze()
	visited := 0
	records.ascend(fmt.Sprintf("%0120d", 0), func(*record) bool {
		visited++
		records.ascendFrozen(fmt.Sprintf("%0120d", keys-1), func(*record) bool { return false })
		return true
	})
	if visited != keys {
		t.Errorf("the walk visited %d of %d keys", visited, keys)
	}
}
