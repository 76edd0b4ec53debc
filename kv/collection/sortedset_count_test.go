package collection

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func TestCountsAgreeWithBisection(t *testing.T) {
	scores := []float64{
		math.Inf(-1), -math.MaxFloat64, -1.5, -math.SmallestNonzeroFloat64, math.Copysign(0, -1), 0,
		math.SmallestNonzeroFloat64, 1, math.Nextafter(1, 2), math.MaxFloat64, math.Inf(1),
	}
	random := rand.New(rand.NewPCG(1, 2))
	z := new(SortedSet)
	for i := range 2000 {
		for _, end := range scores {
			below := z.Search(func(_ string, score float64) bool { return score >= end })
			upTo := z.Search(func(_ string, score float64) bool { return score > end })
			if z.CountBelow(end) != below || z.CountUpTo(end) != upTo {
				t.Fatalf("%d members: %d are below %v and %d up to it, want %d and %d",
					z.Len(), z.CountBelow(end), end, z.CountUpTo(end), below, upTo)
			}
		}
		member := strconv.Itoa(i)
		if i%10 == 0 {
			member = "" // it sorts before all members with its score
		}
		z.Set([]byte(member), scores[random.IntN(len(scores))])
	}
}
