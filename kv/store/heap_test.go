package store

import (
	"fmt"
	"runtime"
	"testing"
)

// A node's memory budget relies on the estimate, so these shapes, which leave unused space behind, must stay close to it.
func TestMemoryBytesCoversTheHeap(t *testing.T) {
	const batch = 100
	type step struct {
		keys       int
		kind       Kind
		valueBytes int
	}
	for _, test := range []struct {
		name  string
		steps []step
	}{
		{"appended strings", []step{{4000, Put, 1000}, {4000, Append, 1}}},
		{"large values in place of small values", []step{{100_000, Put, 1}, {75_000, Delete, 0}, {2000, Put, 4096}}},
	} {
		c := newClient(t)
		before := heap()
		for _, s := range test.steps {
			for first := 0; first < s.keys; first += batch {
				var ops []Op
				for i := first; i < first+batch; i++ {
					ops = append(ops, Op{Kind: s.kind, Key: fmt.Append(nil, "key:", i), Value: make([]byte, s.valueBytes)})
				}
				c.run(ops...)
			}
		}
		if used, estimate := int(heap()-before), c.store.MemoryBytes(); used > estimate*13/10 {
			t.Errorf("%s: the heap grew by %d bytes, but the estimate is %d", test.name, used, estimate)
		}
		runtime.KeepAlive(c)
	}
}
