package simtest_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestNothingHappensTwice increments a counter with a library that never retries. It uses a scenario with short
// sessions and duplicated messages, which must not make a command run twice.
func TestNothingHappensTwice(t *testing.T) {
	skipIfShort(t)
	simtest.Run(t, simtest.Config{Scenario: "everything", Seeds: 8}, func(t *testing.T, c *simtest.Cluster) {
		rdb := dial(c, once)
		defer rdb.Close()
		const workers, each = 5, 100
		var all sync.WaitGroup
		var answered atomic.Int64
		for range workers {
			all.Go(func() {
				for range each {
					if rdb.Incr(t.Context(), "n").Err() == nil {
						answered.Add(1)
					}
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		all.Wait()
		c.Faultless()
		time.Sleep(time.Minute)
		value, _, err := c.Client().Get(t.Context(), "n")
		n, _ := strconv.ParseInt(string(value), 10, 64)
		if err != nil || n < answered.Load() || n > workers*each {
			t.Errorf("%d of %d INCR were answered, and %d took effect, %v", answered.Load(), workers*each, n, err)
		}
	})
}
