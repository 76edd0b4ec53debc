package follow

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// paceReads lets mirrors read a prefix that changes all the time, for ten seconds. It returns how many pages each has got in a second.
// Mirror 0 ignores its pauses if it is hasty, as for a session that waits.
func paceReads(prefix string, partitions, mirrors int, isHasty bool) (rates []int) {
	const seconds, leastPause = 10, 10 * time.Millisecond
	list, rates := &List{prefix: prefix}, make([]int, mirrors)
	cursors, due := make([][]byte, mirrors), make([]time.Duration, mirrors)
	for now := time.Hour; now < time.Hour+seconds*time.Second; now += 100 * time.Microsecond {
		for i := range mirrors {
			if now < due[i] && !(isHasty && i == 0) {
				continue
			}
			page := Page{Complete: true, Items: make([]Item, 1), Layout: ring.Layout{Count: partitions}, Time: now.Milliseconds()}
			list.Pace(&page, cursors[i])
			cursors[i], due[i] = page.Cursor, now+max(page.Pause, leastPause)
			rates[i]++
		}
	}
	for i := range rates {
		rates[i] /= seconds
	}
	return rates
}

func TestManyMirrorsTakeTurns(t *testing.T) {
	for _, c := range []struct {
		prefix              string
		partitions, mirrors int
		isHasty             bool
		least, most         int
	}{
		{"a", 1, 15, false, 99, 100},
		{"a", 1, 15, true, 99, 100},
		{"a", 1, 100, false, 19, 21},
		{"a", 1, 100, true, 19, 21},
		{"a", 16, 2, false, 99, 100},
		{"a", 16, 50, false, 4, 5},
		{"{a}", 16, 100, false, 19, 21},
	} {
		for _, rate := range paceReads(c.prefix, c.partitions, c.mirrors, c.isHasty)[1:] {
			if rate < c.least || rate > c.most {
				t.Errorf("%+v: a mirror gets %d pages a second", c, rate)
				break
			}
		}
	}
}
