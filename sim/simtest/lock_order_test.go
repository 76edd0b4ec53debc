package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// runQuietly runs a test on a cluster that has started, and has no faults of its own.
func runQuietly(t *testing.T, test func(t *testing.T, c *simtest.Cluster)) {
	simtest.Run(t, simtest.Config{Scenario: quietScenario(t, "")}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		test(t, c)
	})
}

// A lockQueue is a group of waiters for one lock. Each releases the lock as soon as it has got it.
type lockQueue struct {
	sync.WaitGroup
	mu     sync.Mutex
	served []int
	lastAt time.Time
}

// join starts a waiter, and returns when it has had time to reach the leader.
func (q *lockQueue) join(ctx context.Context, db *client.Client, id int) {
	q.Go(func() {
		var opts []client.Option
		if id%2 == 1 { // waiters with and without a value share the queue
			opts = append(opts, client.LockValue(fmt.Sprint("waiter ", id)))
		}
		lock, err := db.Lock(ctx, "{t}lock", opts...)
		if err != nil {
			return
		}
		q.mu.Lock()
		q.served, q.lastAt = append(q.served, id), time.Now()
		q.mu.Unlock()
		lock.Unlock(ctx)
	})
	time.Sleep(50 * time.Millisecond)
}

// expect waits for all waiters. They must have been served in the given order, by the given time.
func (q *lockQueue) expect(t *testing.T, by time.Time, order ...int) {
	t.Helper()
	q.Wait()
	if !slices.Equal(q.served, order) || q.lastAt.After(by) {
		t.Errorf("the waiters %v were served, the last %v after its deadline; want %v", q.served, q.lastAt.Sub(by), order)
	}
}

func TestLoopingWorkersTakeTurns(t *testing.T) {
	const workers, rounds = 8, 6
	for _, clients := range []int{1, workers} {
		for _, work := range []time.Duration{0, 100 * time.Millisecond} {
			t.Run(fmt.Sprintf("%d clients work %v", clients, work), func(t *testing.T) {
				runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
					var (
						dbs   []*client.Client
						all   sync.WaitGroup
						mu    sync.Mutex
						turns []int
					)
					for range clients {
						db := c.Client()
						mustLock(t, db, time.Second).Unlock(t.Context()) // the client learns that nobody waits
						dbs = append(dbs, db)
					}
					for worker := range workers {
						all.Go(func() {
							for range rounds {
								lock := mustLock(t, dbs[worker%clients], 15*time.Second)
								mu.Lock()
								turns = append(turns, worker)
								mu.Unlock()
								time.Sleep(work)
								lock.Unlock(t.Context())
							}
						})
					}
					all.Wait()
					for round := range slices.Chunk(turns, 2*workers) {
						if len(slices.Compact(slices.Sorted(slices.Values(round)))) != workers {
							t.Fatalf("some worker has had no turn in two rounds: %v", turns)
						}
					}
				})
			})
		}
	}
}

// A new leader calls no waiter until those of its predecessor have had time to return.
func TestLockWithoutWaitersSkipsTheQueue(t *testing.T) {
	runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), c.Client()
		mustLock(t, db, time.Second).Unlock(ctx)
		c.Strike(plan.Strike{Kind: plan.Crash, Target: c.Leader("{t}lock"), For: time.Minute})
		if _, err := db.Set(ctx, "{t}other", "1"); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		lock := mustLock(t, db, time.Second)
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("Lock has taken %v", took)
		}
		lock.Unlock(ctx)
	})
}

func TestLockPassesToTheFirstWaiter(t *testing.T) {
	const ttl = 3 * time.Second
	for _, row := range []struct {
		name string
		// free makes the lock's holder lose it, and returns how long the waiters may take from then on.
		free func(ctx context.Context, c *simtest.Cluster, holder *client.Client, lock *client.Lock) time.Duration
	}{
		{"unlock", func(ctx context.Context, _ *simtest.Cluster, _ *client.Client, lock *client.Lock) time.Duration {
			lock.Unlock(ctx)
			return 100 * time.Millisecond
		}},
		{"flush", func(ctx context.Context, _ *simtest.Cluster, holder *client.Client, _ *client.Lock) time.Duration {
			holder.FlushAll(ctx)
			return 100 * time.Millisecond
		}},
		{"deletion across partitions", func(ctx context.Context, _ *simtest.Cluster, holder *client.Client, _ *client.Lock) time.Duration {
			holder.Command(ctx, "DEL", "{t}lock", "a", "b", "c", "d")
			return 100 * time.Millisecond
		}},
		{"expiry", func(ctx context.Context, c *simtest.Cluster, holder *client.Client, _ *client.Lock) time.Duration {
			holder.Close()
			left, _, _ := c.Client().TTL(ctx, "{t}lock")
			return left + 200*time.Millisecond
		}},
		{"unlock after a failover", func(ctx context.Context, c *simtest.Cluster, _ *client.Client, lock *client.Lock) time.Duration {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: c.Leader("{t}lock"), For: time.Minute})
			lock.Unlock(ctx)
			return time.Second
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
				var q lockQueue
				ctx, holder := t.Context(), c.Client()
				lock := mustLock(t, holder, ttl)
				for id := range 4 {
					q.join(ctx, c.Client(), id)
				}
				allowed := row.free(ctx, c, holder, lock)
				q.expect(t, time.Now().Add(allowed), 0, 1, 2, 3)
			})
		})
	}
}

func TestLockSkipsWaitersThatAreGone(t *testing.T) {
	runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
		ctx, holder, frozen := t.Context(), c.Client(), c.Client()
		var q lockQueue
		lock := mustLock(t, holder, time.Minute)
		impatient, cancel := context.WithCancel(ctx)
		q.join(impatient, c.Client(), 0)
		q.join(ctx, c.Client(), 1)
		cancel()
		lock.Unlock(ctx)
		q.expect(t, time.Now().Add(50*time.Millisecond), 1)

		var afterFrozen lockQueue
		lock = mustLock(t, holder, time.Minute)
		var frozenWaiter lockQueue
		frozenWaiter.join(ctx, frozen, 0)
		afterFrozen.join(ctx, c.Client(), 1)
		c.PauseClient(frozen, 10*time.Second)
		began := time.Now()
		lock.Unlock(ctx)
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("Unlock has waited %v for a frozen waiter", took)
		}
		afterFrozen.expect(t, began.Add(1100*time.Millisecond), 1)
		frozenWaiter.expect(t, began.Add(11*time.Second), 0)
	})
}

// The keys that expire just before a lock take many entries to remove.
func TestLockExpiresBehindOtherKeys(t *testing.T) {
	skipIfShort(t)
	runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), c.Client()
		deadline := time.Now().Add(5 * time.Second)
		for batch := range 200 {
			ops := make([]store.Op, 1000)
			for i := range ops {
				ops[i] = store.Op{Kind: store.PutExpiring, Key: fmt.Appendf(nil, "{t}%d.%d", batch, i), ExpiresAt: deadline.UnixMilli()}
			}
			if _, err := db.Do(ctx, ops...); err != nil {
				t.Fatal(err)
			}
		}
		db.Set(ctx, "{t}lock", "a crashed holder", client.TTL(time.Until(deadline)+10*time.Millisecond))
		var q lockQueue
		q.join(ctx, db, 0)
		q.expect(t, deadline.Add(700*time.Millisecond), 0)
	})
}

// A waiter cannot tell when its write was sent, but must not trust the lock for longer than its key lives.
func TestLockAfterALongWait(t *testing.T) {
	runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
		const ttl = time.Second
		ctx, db := t.Context(), c.Client()
		first := mustLock(t, c.Client(), ttl)
		brief, cancel := context.WithTimeout(ctx, ttl)
		defer cancel()
		if _, err := db.Lock(brief, "{t}lock"); !errors.Is(err, client.ErrLocked) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Lock with a deadline: %v", err)
		}
		time.AfterFunc(20*time.Minute, func() { first.Unlock(ctx) })
		next := mustLock(t, db, ttl)
		time.Sleep(3 * ttl)
		if next.Err() != nil || next.Token() <= first.Token() {
			t.Errorf("token %d follows %d; the lock: %v", next.Token(), first.Token(), next.Err())
		}
		next.Unlock(ctx)
	})
}

// A program that is told to stop cancels its context, and then runs its deferred calls.
func TestShutdownFreesTheLock(t *testing.T) {
	runQuietly(t, func(t *testing.T, c *simtest.Cluster) {
		observer := c.Client()
		expectFree := func(after string) {
			t.Helper()
			time.Sleep(50 * time.Millisecond)
			if exists, err := observer.Exists(t.Context(), "{t}lock"); exists || err != nil {
				t.Fatalf("the lock is still taken after %s (error: %v)", after, err)
			}
		}

		db := c.Client()
		lock := mustLock(t, db, time.Minute)
		if err := lock.Unlock(lock.Context()); err != nil {
			t.Errorf("Unlock with a canceled context: %v", err)
		}
		c.PauseClient(db, time.Second) // as if the program had exited
		expectFree("Unlock with a canceled context")

		for delay := time.Duration(0); delay < 10*time.Millisecond; delay += 500 * time.Microsecond {
			db = c.Client()
			ctx, cancel := context.WithTimeout(t.Context(), delay)
			if lock, err := db.Lock(ctx, "{t}lock"); err == nil {
				lock.Unlock(ctx)
			}
			cancel()
			db.Close()
			expectFree(fmt.Sprint("a shutdown at ", delay))
		}
	})
}
