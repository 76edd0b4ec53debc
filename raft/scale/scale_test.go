package scale

import "testing"

func TestReductions(t *testing.T) {
	for _, c := range []struct {
		percent         Percent
		n, count, bytes int
	}{
		{0, 1000, 1000, 1000},
		{50, 0, 0, 0},
		{50, 128, 8, 64},
		{50, 32 << 10, 128, 1 << 10},
		{50, 4 << 20, 2 << 10, 16 << 10},
		{Max, 1, 1, 1},
		{Max, 4 << 20, 32, 1 << 10},
	} {
		if count, bytes := c.percent.Count(c.n), c.percent.Bytes(c.n); count != c.count || bytes != c.bytes {
			t.Errorf("%d at %d%%: count %d and %d bytes, want %d and %d", c.n, c.percent, count, bytes, c.count, c.bytes)
		}
	}
}

func TestPowersOfTwoStayPositiveAndInOrder(t *testing.T) {
	for p := range Max + 1 {
		for n := 1; n < 1<<30; n *= 2 {
			if p.Count(n) < 1 || p.Count(n) > p.Count(2*n) || p.Bytes(n) < 1 || p.Bytes(n) > p.Bytes(2*n) {
				t.Fatalf("at %d%%, %d and %d become %d and %d, or %d and %d bytes", p, n, 2*n, p.Count(n), p.Count(2*n), p.Bytes(n), p.Bytes(2*n))
			}
		}
	}
}
