package resp

import (
	"testing"
	"testing/synctest"
)

// Two connections have calls in flight, and each then needs the whole shared budget.
func TestConnectionsThatNeedTheWholeBudgetTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total, small = 100, 10
		s := New(Config{MaxInFlight: 10, MaxInFlightBytes: 10 * total, MaxTotalInFlightBytes: total})
		s.sizes.leastOwnBytes = 0
		s.memory.allowance.Store(0)
		queues := []*queue{{writer: new(replyWriter)}, {writer: new(replyWriter)}}
		for _, q := range queues {
			q.init(s)
			q.reserve(small)
		}
		served := make(chan bool, len(queues))
		for _, q := range queues {
			go func() {
				if q.reserve(2 * total) {
					q.answered(0, 2*total)
					served <- true
				}
			}()
		}
		synctest.Wait()
		for _, q := range queues {
			q.answered(0, small)
		}
		synctest.Wait()
		if len(served) != len(queues) {
			t.Errorf("%d of %d connections got the budget", len(served), len(queues))
		}
		for _, q := range queues {
			q.abandon()
		}
	})
}
