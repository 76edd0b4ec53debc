package pubsub

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestMembersAgreeWithAMap(t *testing.T) {
	var m members[int]
	model, random := map[int]bool{}, rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		n := random.IntN(4 * fewMembers)
		if m.has(n) != model[n] || len(m.list) != len(model) {
			t.Fatalf("%v differs from %v at %d", m.list, model, n)
		}
		if model[n] {
			m.remove(n)
			delete(model, n)
		} else {
			m.add(n, 0)
			model[n] = true
		}
	}
}

// Neither a search nor a sweep may visit all trackers of a key for each new one.
func TestManyTrackersOfOneKey(t *testing.T) {
	const conns = 1000
	table := tracking{partitions: []*trackedKeys{{}}}
	table.add(new(Conn), 0, "key")
	key := table.partitions[0].byKey["key"].Value.(*trackedKey)
	swept := 0
	for range conns {
		before := key.swept
		table.add(new(Conn), 0, "key")
		if key.swept != before {
			swept += key.swept
		}
	}
	if len(key.trackers.index) != conns+1 || swept > 2*conns {
		t.Errorf("%d trackers are indexed, and sweeps have visited %d", len(key.trackers.index), swept)
	}
	for range 10 * conns {
		c := new(Conn)
		table.add(c, 0, "key")
		table.remove(c)
	}
	if table.items != len(key.trackers.list) || table.items > 2*(conns+1) {
		t.Errorf("%d items are counted, and %d are kept for %d connections", table.items, len(key.trackers.list), conns+1)
	}
}

func BenchmarkTrackOneKey(b *testing.B) {
	for _, conns := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(conns), func(b *testing.B) {
			for b.Loop() {
				table := tracking{partitions: []*trackedKeys{{}}}
				for range conns {
					table.add(new(Conn), 0, "key")
				}
			}
		})
	}
}
