package simtest_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestPausedHolder makes two deposits under a lock. The first holder is paused after it has read the balance, for
// longer than the lock's TTL, and the second deposit happens meanwhile.
func TestPausedHolder(t *testing.T) {
	// With SET NX PX, the first holder wakes up and overwrites the second deposit.
	t.Run("wrong-set-nx-px", func(t *testing.T) {
		if caught(t, "2 deposits succeeded, but the balance is 1") {
			return
		}
		depositTwice(t, func(ctx context.Context, db *client.Client, owner string, pause func()) error {
			for {
				if taken, _ := db.Set(ctx, "{bank}lock", owner, client.IfAbsent(), client.TTL(time.Second)); taken {
					break
				}
				time.Sleep(20 * time.Millisecond)
			}
			defer db.CompareAndDelete(ctx, "{bank}lock", []byte(owner))
			balance, err := readBalance(ctx, db)
			if err != nil {
				return err
			}
			pause()
			_, err = db.Set(ctx, "{bank}balance", strconv.Itoa(balance+1))
			return err
		})
	})

	// With a Lock, the cluster rejects the first holder's write, and its deposit fails without harm.
	t.Run("right-lock", func(t *testing.T) {
		depositTwice(t, func(ctx context.Context, db *client.Client, _ string, pause func()) error {
			lock, err := db.Lock(ctx, "{bank}lock", client.TTL(time.Second))
			if err != nil {
				return err
			}
			defer lock.Unlock(ctx)
			balance, err := readBalance(ctx, db)
			if err != nil {
				return err
			}
			pause()
			return lock.Transaction(ctx, func(tx *client.Batch) error {
				tx.Set("{bank}balance", strconv.Itoa(balance+1))
				return nil
			})
		})
	})
}

func readBalance(ctx context.Context, db *client.Client) (int, error) {
	text, _, err := db.GetString(ctx, "{bank}balance")
	balance, _ := strconv.Atoi(text)
	return balance, err
}

func depositTwice(t *testing.T, deposit func(ctx context.Context, db *client.Client, owner string, pause func()) error) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		ctx, first, second := t.Context(), c.Client(), c.Client()
		var other sync.WaitGroup
		err := deposit(ctx, first, "first", func() {
			c.PauseClient(first, 3*time.Second)
			other.Go(func() {
				if err := deposit(ctx, second, "second", func() {}); err != nil {
					t.Error(err)
				}
			})
		})
		other.Wait()
		deposits := 2
		if errors.Is(err, client.ErrLockLost) {
			deposits--
		}
		if balance, err := readBalance(ctx, second); balance != deposits || err != nil {
			t.Errorf("%d deposits succeeded, but the balance is %d (error: %v)", deposits, balance, err)
		}
	})
}

func mustLock(t *testing.T, db *client.Client, ttl time.Duration) *client.Lock {
	t.Helper()
	lock, err := db.Lock(t.Context(), "{t}lock", client.TTL(ttl), client.LockValue("holder"))
	if err != nil {
		t.Fatal(err)
	}
	return lock
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Workers compete for a lock while nodes fail and holders are paused at various moments.
func TestLockUnderFaults(t *testing.T) {
	skipIfShort(t)
	for _, scenario := range []string{"leader-crash", "lossy-network", "changing-partitions", "trial-upgrades"} {
		t.Run(scenario, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: scenario, Seeds: 3}, competeForLock)
		})
	}
}

func competeForLock(t *testing.T, c *simtest.Cluster) {
	const ttl = time.Second
	var (
		workers  sync.WaitGroup
		mu       sync.Mutex
		lost     <-chan struct{} // the channel of the newest holder
		token    uint64
		turns    int
		deposits int
	)
	for range 3 {
		workers.Go(func() {
			db := c.Client()
			for range 10 {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				lock, err := db.Lock(ctx, "{bank}lock", client.TTL(ttl))
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				if turns > 0 && (!isClosed(lost) || lock.Token() <= token) {
					t.Errorf("token %d follows %d, whose holder knows that it lost the lock: %v", lock.Token(), token, isClosed(lost))
				}
				lost, token, turns = lock.Lost(), lock.Token(), turns+1
				turn := turns
				mu.Unlock()

				balance, err := readBalance(ctx, db)
				time.Sleep(time.Duration(turn%5) * ttl / 3)
				if turn%2 == 0 { // before, during or after the transaction's check of the lock
					workers.Go(func() {
						time.Sleep(time.Duration(turn%7) * 500 * time.Microsecond)
						c.PauseClient(db, 2*ttl)
					})
				}
				if err == nil {
					err = lock.Transaction(ctx, func(tx *client.Batch) error {
						tx.Set("{bank}balance", strconv.Itoa(balance+1))
						return nil
					})
				}
				mu.Lock()
				if err == nil {
					deposits++
				} else if !errors.Is(err, client.ErrLockLost) {
					t.Error(err)
				}
				mu.Unlock()
				lock.Unlock(ctx)
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	workers.Wait()
	c.Faultless()
	if balance, err := readBalance(t.Context(), c.Client()); balance != deposits || deposits < 5 || deposits == turns || err != nil {
		t.Errorf("%d of %d deposits succeeded, and the balance is %d (error: %v)", deposits, turns, balance, err)
	}
}

func TestLockLifetime(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: quietScenario(t, "")}, func(t *testing.T, c *simtest.Cluster) {
		const ttl = 6 * time.Second
		ctx, db, other := t.Context(), c.Client(), c.Client()

		// The lock outlives its TTL, a failover, and an outage of almost half the TTL.
		lock := mustLock(t, db, ttl)
		c.Strike(plan.Strike{Kind: plan.Crash, Target: c.Leader("{t}lock"), For: ttl})
		time.Sleep(2 * ttl)
		c.PauseClient(db, ttl/2-100*time.Millisecond)
		time.Sleep(2 * ttl)
		if _, err := other.TryLock(ctx, "{t}lock"); !errors.Is(err, client.ErrLocked) || lock.Err() != nil {
			t.Fatalf("TryLock: %v; the holder: %v", err, lock.Err())
		}

		// A holder that is cut off gives up a third of the TTL before the key expires.
		c.PauseClient(db, 2*ttl)
		<-lock.Lost()
		if left, _, err := other.TTL(ctx, "{t}lock"); left < ttl/3-50*time.Millisecond || err != nil {
			t.Errorf("the lock was reported lost only %v before it expired (error: %v)", left, err)
		}

		// Its late renewal and its Unlock leave the next holder alone.
		next := mustLock(t, other, ttl)
		if err := lock.Unlock(ctx); !errors.Is(err, client.ErrLockLost) {
			t.Errorf("Unlock of a lost lock: %v", err)
		}
		time.Sleep(ttl)
		if next.Err() != nil {
			t.Errorf("the next holder: %v", next.Err())
		}

		// The next renewal notices a deletion, and does not bring the key back.
		other.Delete(ctx, "{t}lock")
		time.Sleep(ttl/6 + 50*time.Millisecond)
		if exists, _ := other.Exists(ctx, "{t}lock"); exists || !errors.Is(next.Err(), client.ErrLockLost) {
			t.Errorf("after a deletion: %v; the key exists: %v", next.Err(), exists)
		}

		// A reply that arrives after the key has expired does not grant the lock.
		time.AfterFunc(1500*time.Microsecond, func() { c.PauseClient(db, 2*ttl) })
		time.AfterFunc(ttl+time.Second, func() { next = mustLock(t, other, ttl) })
		slow, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if _, err := db.TryLock(slow, "{t}lock", client.TTL(ttl)); !errors.Is(err, client.ErrLocked) {
			t.Errorf("TryLock with a late reply: %v", err)
		}
		next.Unlock(ctx)

		// An attempt with an unknown outcome does not leave the lock taken.
		brief, cancel := context.WithTimeout(ctx, 1500*time.Microsecond)
		defer cancel()
		if _, err := db.TryLock(brief, "{t}lock"); !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("TryLock that ends before its reply: %v", err)
		}
		time.Sleep(time.Second)
		if exists, err := other.Exists(ctx, "{t}lock"); exists || err != nil {
			t.Errorf("an abandoned attempt holds the lock (error: %v)", err)
		}

		// Renewals that fail at once, because the client has too many pending calls, do not extend the lock.
		lock = mustLock(t, db, ttl)
		for node := 1; node <= 3; node++ {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(node), For: 3 * ttl})
		}
		calls := make([]*client.Call, 1<<14)
		for i := range calls {
			calls[i] = &client.Call{Ops: []store.Op{{Kind: store.Get, Key: []byte("{t}")}}, Timeout: 2 * ttl, Done: func(*client.Call) {}}
		}
		db.Submit(calls)
		time.Sleep(ttl)
		if !errors.Is(lock.Err(), client.ErrLockLost) {
			t.Errorf("after failed renewals: %v", lock.Err())
		}
	})
}
