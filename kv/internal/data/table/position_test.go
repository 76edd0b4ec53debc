package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestPositionsOrderLongAndShortKeysTogether(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table := New(Range{})
	var positions []string
	for i := range 600 {
		key := strings.Repeat(string(rune('a'+random.IntN(3))), []int{1, 128, 130}[random.IntN(3)])
		key += string([]byte{byte(random.Uint32())}) + strings.Repeat("x", random.IntN(2)*ring.MaxBoundBytes) + fmt.Sprint(i)
		table.Insert([]byte(key))
		if i%3 == 0 {
			table.Delete([]byte(key))
		} else {
			positions = append(positions, string(ring.Position([]byte(key))))
		}
	}
	slices.Sort(positions)
	for first := 0; first < len(positions); first += 7 {
		want := positions[first:min(first+1+random.IntN(100), len(positions))]
		var got []string
		table.AscendPositions(want[0], func(position string, r *Record) bool {
			got = append(got, string(ring.Position([]byte(r.Key))))
			return position != want[len(want)-1]
		})
		if !slices.Equal(got, want) {
			t.Fatalf("from key %d on, it has visited %d keys instead of %d, or in another order", first, len(got), len(want))
		}
		table.Track(Range{Until: want[0]}, nil)
		if table.TrackedLen() != first {
			t.Fatalf("it counts %d keys before key %d", table.TrackedLen(), first)
		}
	}
}
