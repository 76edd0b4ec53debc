package kv

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A testOrder keeps the keys of its own records, and counts how often one is read.
type testOrder struct {
	order
	keys  []string
	reads int
}

func newTestOrder() *testOrder {
	o := &testOrder{keys: []string{noRecord: ""}}
	o.order = newOrder(func(id recordID) string {
		o.reads++
		return o.keys[id]
	})
	return o
}

func (o *testOrder) add(key string) recordID {
	id := recordID(len(o.keys))
	o.keys = append(o.keys, key)
	o.insert(id)
	return id
}

func countNodes(n *orderNode) int {
	count := 1
	if n.branch != nil {
		for _, child := range n.branch.children[:n.count+1] {
			count += countNodes(child)
		}
	}
	return count
}

func checkOrder(t *testing.T, o *order, model map[string]recordID, from string) {
	t.Helper()
	var got, want []recordID
	for _, key := range slices.Sorted(maps.Keys(model)) {
		if id := o.find(key); id != model[key] {
			t.Fatalf("%q has record %d, want %d", key, id, model[key])
		}
		if key >= from {
			want = append(want, model[key])
		}
	}
	o.ascend(from, func(ids []recordID) bool {
		got = append(got, ids...)
		return true
	})
	if !slices.Equal(got, want) || o.count != len(model) || o.find(from) != model[from] {
		t.Fatalf("from %q on there are %d of %d records, want %d of %d", from, len(got), o.count, len(want), len(model))
	}
	if nodes := countNodes(o.root); nodes > 3+len(model)/6 {
		t.Fatalf("%d nodes hold %d keys", nodes, len(model))
	}
}

// Each run grows a tree to three levels, replaces its keys and empties it, while frozen copies come and go.
func TestOrderFollowsModel(t *testing.T) {
	const size = 6000
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name   string
		key    func(step int) string
		oldest bool // is deleted first
	}{
		{"numbers", func(int) string { return fmt.Sprint("key:", random.IntN(1e6)) }, false},
		{"ascending", func(step int) string { return fmt.Sprintf("%09d", step) }, true},
		{"descending", func(step int) string { return fmt.Sprintf("%09d", 1e6-step) }, true},
		{"equal heads", func(int) string { return fmt.Sprint(random.IntN(300), ":shared:", random.IntN(1000)) }, false},
		{"zeros and prefixes", func(int) string {
			return strings.ReplaceAll(fmt.Sprintf("%b", 1+random.IntN(2<<random.IntN(20)))[1:], "0", "\x00")
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			o, model := newTestOrder(), map[string]recordID{}
			var present []string
			frozen, frozenModel := o.freeze(), maps.Clone(model)
			for step := 0; step < 3*size || len(present) > 0; step++ {
				key := c.key(step)
				if step < 3*size && model[key] == noRecord {
					model[key], present = o.add(key), append(present, key)
				}
				if len(present) > size || step >= 3*size {
					if i := random.IntN(len(present)); !c.oldest {
						present[0], present[i] = present[i], present[0]
					}
					o.delete(model[present[0]])
					delete(model, present[0])
					present = present[1:]
				}
				switch step % 3000 {
				case 1500:
					checkOrder(t, frozen, frozenModel, "")
					o.thaw()
				case 2999:
					checkOrder(t, &o.order, model, key)
					frozen, frozenModel = o.freeze(), maps.Clone(model)
				}
			}
			checkOrder(t, &o.order, model, "")
		})
	}
}

// Each read of a key misses the cache in a large table, so their number decides how the time of a load grows.
func TestInsertionReadsFewKeys(t *testing.T) {
	const keys = 50_000
	for _, format := range []string{"key:%d", "a:long:shared:prefix:%012d:and:a:suffix"} {
		o := newTestOrder()
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(keys) {
			o.add(fmt.Sprintf(format, 16*i))
		}
		if each := float64(o.reads) / keys; each > 2.5 {
			t.Errorf("%s: an insertion reads %.1f keys, including its own", format, each)
		}
	}
}
