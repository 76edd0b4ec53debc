package collection

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
)

func TestSortOrdersByKeyAndName(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	for _, mask := range []uint64{0, 3, 0xff00_0000_0000_00ff, 1<<64 - 1} {
		for _, n := range []int{0, 1, 47, 48, 20_000} {
			elements := make([]element, n)
			for i := range elements {
				elements[i] = element{key: r.Uint64() & mask, name: fmt.Sprint(r.Int())}
			}
			want := slices.SortedFunc(slices.Values(elements), element.compare)
			Pacer(nil).sort(elements)
			if !slices.Equal(elements, want) {
				t.Errorf("%d keys with the mask %x are out of order", n, mask)
			}
		}
	}
}

// Released replicas are charged for each probe, and must agree even if the condition is not monotonic.
func TestSearchProbesTheRanksOfABisection(t *testing.T) {
	z := new(SortedSet)
	for i := range 3000 {
		var got, want []int
		r, same := rand.New(rand.NewPCG(uint64(i), 0)), rand.New(rand.NewPCG(uint64(i), 0))
		rank := z.Search(func(_ string, score float64) bool {
			got = append(got, int(score))
			return r.IntN(2) == 0
		})
		wantRank := sort.Search(i, func(rank int) bool {
			want = append(want, rank)
			return same.IntN(2) == 0
		})
		if rank != wantRank || !slices.Equal(got, want) {
			t.Fatalf("%d members: found %d after %v, want %d after %v", i, rank, got, wantRank, want)
		}
		z.Set(fmt.Append(nil, "member:", i), float64(i))
	}
}

func TestSuccessorsOfAListKeepTheirOwnEnds(t *testing.T) {
	original := new(List)
	for i := range 3000 {
		original.Insert(i%2*i, []byte("element"))
	}
	original.Freeze()
	successors := map[string]*List{}
	for _, name := range []string{"one", "two"} {
		l := Edit(original, new(Undo))
		l.Insert(0, []byte(name))
		l.Insert(l.Len(), []byte(name))
		successors[name] = l
	}
	for want, l := range successors {
		if first, last := l.ElementAt(0).Text(), l.ElementAt(l.Len()-1).Text(); first != want || last != want {
			t.Errorf("the ends are %q and %q, want %q", first, last, want)
		}
	}
}
