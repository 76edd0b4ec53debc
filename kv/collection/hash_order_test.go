package collection

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func fieldsOf(c Collection) (fields []string) {
	for field := range c.Elements(0) {
		fields = append(fields, field)
	}
	return fields
}

func reloadHash(h *Hash, further ...string) *Hash {
	var l Loader
	l.Begin(HashType)
	for _, field := range append(fieldsOf(h), further...) {
		if !l.Add([]byte(field), nil) {
			return nil
		}
	}
	loaded, _ := l.End().(*Hash)
	return loaded
}

// The test compares two copies of a hash. One uses up its ranks and has to renumber them, and the other is reloaded
// from snapshots. Both start with unranked fields, as an earlier release stored them.
func TestASmallHashKeepsItsOrder(t *testing.T) {
	random, replicas := rand.New(rand.NewPCG(1, 1)), []*Hash{new(Hash), new(Hash)}
	for i := range 40 {
		replicas[i%2].Set(fmt.Append(nil, i/2), nil)
	}
	want := fieldsOf(replicas[0])
	for step := range 8 * maxRank {
		field, deletes := fmt.Sprint(random.IntN(60)), random.IntN(2) == 0
		if deletes {
			want = slices.DeleteFunc(want, func(other string) bool { return other == field })
		} else if !slices.Contains(want, field) {
			want = append(want, field)
		}
		for i, h := range replicas {
			if deletes {
				h.Delete([]byte(field))
			} else {
				h.Put([]byte(field), fmt.Append(nil, step), PutOptions{InOrder: true})
			}
			if got := fieldsOf(h); !slices.Equal(got, want) {
				t.Fatalf("step %d: replica %d has %v, want %v", step, i, got, want)
			}
		}
		if step%100 == 0 {
			replicas[1] = reloadHash(replicas[1])
		}
	}
}

func TestTheLimitOfOrderedFields(t *testing.T) {
	h, unordered := new(Hash), new(Hash)
	growTo := func(n int) {
		for i := h.Len(); i < n; i++ {
			h.Put(fmt.Append(nil, i), nil, PutOptions{InOrder: true})
			unordered.Set(fmt.Append(nil, i), nil)
		}
	}
	growTo(10)
	expect(t, "a repeated field is refused", reloadHash(h, "9") == nil, true)
	growTo(MaxOrderedFields)
	expect(t, "the last field", fieldsOf(reloadHash(h))[MaxOrderedFields-1], fmt.Sprint(MaxOrderedFields-1))
	expect(t, "a large hash out of order is refused", reloadHash(h, "more") == nil, true)
	growTo(MaxOrderedFields + 1)
	h.Delete([]byte("0"))
	unordered.Delete([]byte("0"))
	expect(t, "a hash that was large has no order", slices.Equal(fieldsOf(h), fieldsOf(unordered)), true)
}
