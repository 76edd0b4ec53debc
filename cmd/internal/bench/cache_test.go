package bench

import (
	"math"
	"testing"
)

func TestExactHitPercent(t *testing.T) {
	for _, test := range []struct {
		keys, capacity int
		skew, want     float64
	}{
		{keys: 100, capacity: 25, skew: 0, want: 25},
		{keys: 100, capacity: 100, skew: 0, want: 100},
		{keys: 2, capacity: 1, skew: 2, want: 100 * (0.8*0.8 + 0.2*0.2)}, // a hit repeats the previous key
	} {
		if got := exactHitPercent(newZipf(test.keys, test.skew), test.capacity, 100_000); math.Abs(got-test.want) > 2 {
			t.Errorf("%+v: got %.1f", test, got)
		}
	}
}
