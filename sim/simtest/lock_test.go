package simtest_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestLock sells numbered tickets. Only the holder of a lock may take the next number. The lock
// must expire in case its holder crashes, but a holder that is waiting for the cluster does not
// notice the expiry.
func TestLock(t *testing.T) {
	t.Run("wrong-go-redis", func(t *testing.T) {
		if caught(t, "was sold twice") {
			return
		}
		sellTickets(t, func(ctx context.Context, c *simtest.Cluster, worker string) func() (int, bool) {
			rdb := dial(c)
			return func() (int, bool) {
				lockRedis(ctx, rdb, worker)
				defer rdb.Set(ctx, "lock", "free", 0)
				next, err := rdb.Get(ctx, "next").Int()
				if err != nil && err != redis.Nil {
					return 0, false
				}
				return next, rdb.Set(ctx, "next", next+1, 0).Err() == nil
			}
		})
	})

	// The cluster issues a number only if it is still the next number, so no lock is needed. If the reply is lost, that
	// number is skipped.
	t.Run("right-go-redis", func(t *testing.T) {
		sellTickets(t, func(ctx context.Context, c *simtest.Cluster, worker string) func() (int, bool) {
			rdb := dial(c, once)
			return func() (int, bool) {
				next, err := rdb.Get(ctx, "next").Int()
				if err == redis.Nil {
					taken, err := rdb.SetNX(ctx, "next", 1, 0).Result()
					return 0, err == nil && taken
				}
				if err != nil {
					return 0, false
				}
				taken, err := rdb.Do(ctx, "CAS", "next", next, next+1).Bool()
				return next, err == nil && taken
			}
		})
	})

	t.Run("wrong-client", func(t *testing.T) {
		if caught(t, "was sold twice") {
			return
		}
		sellTickets(t, func(ctx context.Context, c *simtest.Cluster, worker string) func() (int, bool) {
			db := c.Client()
			return func() (int, bool) {
				lockClient(ctx, db, worker)
				defer db.Put(ctx, "lock", []byte("free"))
				value, _, err := db.Get(ctx, "next")
				if err != nil {
					return 0, false
				}
				next, _ := strconv.Atoi(string(value))
				return next, db.Put(ctx, "next", []byte(strconv.Itoa(next+1))) == nil
			}
		})
	})

	t.Run("right-client", func(t *testing.T) {
		sellTickets(t, func(ctx context.Context, c *simtest.Cluster, worker string) func() (int, bool) {
			db := c.Client()
			return func() (int, bool) {
				value, _, err := db.Get(ctx, "next")
				if err != nil {
					return 0, false
				}
				next, _ := strconv.Atoi(string(value))
				taken, err := db.CompareAndSet(ctx, "next", value, []byte(strconv.Itoa(next+1)))
				return next, err == nil && taken
			}
		})
	})
}

// lockTime is the TTL of the lock.
const lockTime = time.Second

// lockRedis waits until the lock is free or has expired, and then takes it.
func lockRedis(ctx context.Context, rdb *redis.Client, worker string) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		held, err := rdb.Get(ctx, "lock").Result()
		if err == redis.Nil {
			if taken, err := rdb.SetNX(ctx, "lock", lockOf(worker), 0).Result(); err == nil && taken {
				return
			}
		} else if err == nil && isFree(held) {
			if taken, err := rdb.Do(ctx, "CAS", "lock", held, lockOf(worker)).Bool(); err == nil && taken {
				return
			}
		}
	}
}

// lockClient is like lockRedis, for the Go client.
func lockClient(ctx context.Context, db *client.Client, worker string) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		held, found, err := db.Get(ctx, "lock")
		if err == nil && (!found || isFree(string(held))) {
			if taken, err := db.CompareAndSet(ctx, "lock", held, []byte(lockOf(worker))); err == nil && taken {
				return
			}
		}
	}
}

func lockOf(worker string) string {
	return fmt.Sprintf("%s %d", worker, time.Now().Add(lockTime).UnixNano())
}

func isFree(lock string) bool {
	var owner string
	var until int64
	fmt.Sscan(lock, &owner, &until)
	return time.Now().UnixNano() >= until
}

// sellTickets lets three workers sell tickets while leaders crash. The argument start returns the function that a
// worker calls to get a number.
func sellTickets(t *testing.T, start func(ctx context.Context, c *simtest.Cluster, worker string) func() (int, bool)) {
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: seeds()}, func(t *testing.T, c *simtest.Cluster) {
		var workers sync.WaitGroup
		var mu sync.Mutex
		buyers := map[int]string{}
		for worker := range 3 {
			workers.Go(func() {
				name := strconv.Itoa(worker)
				take := start(t.Context(), c, name)
				for range 40 {
					number, ok := take()
					mu.Lock()
					if buyer := buyers[number]; ok && buyer != "" {
						t.Errorf("ticket %d was sold twice, by worker %s and worker %s", number, buyer, name)
					}
					if ok {
						buyers[number] = name
					}
					mu.Unlock()
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		workers.Wait()
		if len(buyers) < 20 {
			t.Errorf("only %d tickets were sold", len(buyers))
		}
	})
}
