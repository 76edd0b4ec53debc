package budget

import (
	"math/rand/v2"
	"testing"
)

func (s Shares) list() []int64 {
	return []int64{s.Data, s.Clients, s.Work, s.Logs, s.Peers, s.Garbage, s.Process}
}

func TestSharesAddUpAndGrowWithTheBudget(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10000 {
		total := mib + random.Int64N(mib<<random.IntN(24))
		shares, more := Divide(total).list(), Divide(total+mib).list()
		var sum int64
		for i, share := range shares {
			if share <= 0 || more[i] <= share {
				t.Fatalf("share %d of %d bytes is %d, and %d with another MiB", i, total, share, more[i])
			}
			sum += share
		}
		if sum != total {
			t.Fatalf("the shares of %d bytes add up to %d", total, sum)
		}
	}
}

func TestDataShare(t *testing.T) {
	for _, c := range []struct{ totalMiB, dataMiB int64 }{{512, 205}, {4096, 2048}, {1 << 20, 1 << 19}} {
		if got := Divide(c.totalMiB * mib).Data; got != c.dataMiB*mib {
			t.Errorf("%d MiB hold %d bytes of data, want %d MiB", c.totalMiB, got, c.dataMiB)
		}
	}
}
