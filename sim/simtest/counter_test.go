package simtest_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestCounter counts visits to a web page. A command that returned an error may still have taken
// effect, because only its reply may have been lost. Blindly retrying INCR can therefore count twice.
func TestCounter(t *testing.T) {
	t.Run("wrong-go-redis", func(t *testing.T) {
		if caught(t, "200 visits were counted as 20") {
			return
		}
		countVisits(t, func(ctx context.Context, c *simtest.Cluster, worker int) func() {
			rdb := dial(c)
			return func() {
				for rdb.Incr(ctx, "visits").Err() != nil {
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
	})

	// Each worker has its own counter and updates it with compare-and-set, so a retry is harmless.
	t.Run("right-go-redis", func(t *testing.T) {
		countVisits(t, func(ctx context.Context, c *simtest.Cluster, worker int) func() {
			rdb, key, n := dial(c), fmt.Sprint("visits/", worker), 0
			for rdb.SetNX(ctx, key, 0, 0).Err() != nil {
				time.Sleep(50 * time.Millisecond)
			}
			return func() {
				for rdb.Do(ctx, "CAS", key, n, n+1).Err() != nil {
					time.Sleep(50 * time.Millisecond)
				}
				n++
			}
		})
	})

	// The Go client retries a call exactly-once until its context ends. If no reply has arrived by
	// then, the call may still have taken effect.
	t.Run("wrong-client", func(t *testing.T) {
		if caught(t, "200 visits were counted as 20") {
			return
		}
		countVisits(t, func(ctx context.Context, c *simtest.Cluster, worker int) func() {
			db := c.Client()
			increment := func() error {
				ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				defer cancel()
				_, err := db.Increment(ctx, "visits", 1)
				return err
			}
			return func() {
				for increment() != nil {
				}
			}
		})
	})

	t.Run("right-client", func(t *testing.T) {
		countVisits(t, func(ctx context.Context, c *simtest.Cluster, worker int) func() {
			db := c.Client()
			return func() {
				ctx, cancel := context.WithTimeout(ctx, time.Minute)
				defer cancel()
				if _, err := db.Increment(ctx, "visits", 1); err != nil {
					t.Error("nobody can tell whether a visit was counted: ", err)
				}
			}
		})
	})
}

// countVisits lets four workers count 50 visits each while leaders crash. The argument start returns the function that
// a worker calls for each visit.
func countVisits(t *testing.T, start func(ctx context.Context, c *simtest.Cluster, worker int) func()) {
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: seeds()}, func(t *testing.T, c *simtest.Cluster) {
		var workers sync.WaitGroup
		for worker := range 4 {
			workers.Go(func() {
				count := start(t.Context(), c, worker)
				for range 50 {
					count()
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		workers.Wait()
		c.Faultless()
		total := 0
		for _, key := range []string{"visits", "visits/0", "visits/1", "visits/2", "visits/3"} {
			n, _, err := c.Client().Get(t.Context(), key)
			if err != nil {
				t.Fatal(err)
			}
			part, _ := strconv.Atoi(string(n))
			total += part
		}
		if total != 200 {
			t.Errorf("200 visits were counted as %d", total)
		}
	})
}
