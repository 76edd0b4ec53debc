package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestTypedWritesHappenOnce sends every kind of write of the Go client while faults are injected. Its consumers have
// short timeouts, so their contexts often end while a pop is in progress.
func TestTypedWritesHappenOnce(t *testing.T) {
	skipIfShort(t)
	for _, scenario := range []string{"leader-crash", "lossy-network"} {
		t.Run(scenario, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: scenario, Seeds: 3}, writeThroughFaults)
		})
	}
}

func writeThroughFaults(t *testing.T, c *simtest.Cluster) {
	const producers, rounds = 3, 40
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var (
		workers sync.WaitGroup
		mu      sync.Mutex
		popped  []string
		unknown int
	)
	for p := range producers {
		workers.Go(func() {
			db := c.Client()
			for i := range rounds {
				_, errPush := db.RPush(ctx, "jobs", fmt.Sprint(p, "/", i))
				b := db.NewBatch()
				b.HIncrBy("hash", "n", 1)
				b.ZIncrBy("sorted", "n", 1)
				errBatch := b.Exec(ctx)
				errTransaction := db.Transaction(ctx, func(tx *client.Batch) error {
					tx.Increment("{t}n", 1)
					tx.LPush("{t}list", "x")
					return nil
				})
				errWatch := db.Watch(ctx, func(tx *client.Batch) error {
					balance, err := readBalance(ctx, db)
					tx.Set("{bank}balance", strconv.Itoa(balance+1))
					return err
				}, "{bank}balance")
				if err := errors.Join(errPush, errBatch, errTransaction, errWatch); err != nil {
					t.Error(err)
				}
				time.Sleep(300 * time.Millisecond)
			}
		})
		workers.Go(func() {
			db := c.Client()
			for i := range 4 * rounds {
				brief, cancel := context.WithTimeout(ctx, time.Duration(1+i%4*i%100)*time.Millisecond)
				_, job, err := db.BLPop(brief, "jobs")
				cancel()
				mu.Lock()
				if err == nil {
					popped = append(popped, job)
				} else if !errors.Is(err, client.ErrUnavailable) {
					unknown++
				}
				mu.Unlock()
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	workers.Wait()
	c.Faultless()

	b := c.Client().NewBatch()
	left := b.LRange("jobs", 0, -1)
	counts := []*client.Result[client.Reply]{
		b.Command("HGET", "hash", "n"), b.Command("ZSCORE", "sorted", "n"), b.Command("GET", "{t}n"),
		b.Command("LLEN", "{t}list"), b.Command("GET", "{bank}balance"),
	}
	if err := b.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	for i, count := range counts {
		if n, _ := count.Value(); n.String() != strconv.Itoa(producers*rounds) {
			t.Errorf("counter %d is %v after %d writes", i, n, producers*rounds)
		}
	}
	jobs, _ := left.Value()
	jobs = slices.Sorted(slices.Values(append(jobs, popped...)))
	if n := len(jobs); n != producers*rounds || len(slices.Compact(jobs)) != n || len(popped) < rounds || unknown > 0 {
		t.Errorf("%d jobs were pushed, %d popped, and %d are left; %d pops are unknown", producers*rounds, len(popped), n-len(popped), unknown)
	}
}

func TestWatchGivesUp(t *testing.T) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		ctx, db, attempts := t.Context(), c.Client(), 0
		var sum *client.Result[int64]
		err := db.Watch(ctx, func(tx *client.Batch) error {
			attempts++
			sum = tx.Increment("n", 1)
			return db.Put(ctx, "n", []byte("0"))
		}, "n")
		if !errors.Is(err, client.ErrConflict) || !errors.Is(err, client.ErrUnavailable) || !errors.Is(sum.Err(), client.ErrConflict) || attempts != 100 {
			t.Errorf("after %d attempts: %v; the result: %v", attempts, err, sum.Err())
		}
	})
}

// The stamps of two partitions can be far apart, so a watched absent key must be checked against its own partition's
// stamp. With an older stamp, the key would conflict with its own past writes. With a newer stamp, it could be created
// and deleted unnoticed.
func TestWatchUsesTheStampOfEachPartition(t *testing.T) {
	for conflicts, name := range []string{"undisturbed", "disturbed"} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) { watchDistantStamps(t, c, conflicts) })
		})
	}
}

func watchDistantStamps(t *testing.T, c *simtest.Cluster, conflicts int) {
	ctx, watcher, other := t.Context(), c.Client(), c.Client()
	const behind, ahead = "b", "a"
	// A new leader of partition 0 would carry its stamps to the other partitions, because it runs the coordinator.
	if m := watcher.Map(); m.Locate([]byte(behind)) != 0 || m.Locate([]byte(ahead)) == 0 {
		t.Fatal("the keys are in the wrong partitions")
	}
	comeAndGo := func(db *client.Client, key string) {
		errPut := db.Put(ctx, key, nil)
		if _, err := db.Delete(ctx, key); err != nil || errPut != nil {
			t.Fatal(errPut, err)
		}
	}
	comeAndGo(other, behind)
	for range 5 { // each new leader moves the stamps a second ahead
		c.Strike(plan.Strike{Kind: plan.Transfer, Target: c.Leader(ahead), For: 50 * time.Millisecond})
		time.Sleep(100 * time.Millisecond)
	}
	comeAndGo(watcher, ahead) // the other client's writes would be stamped above all that it has seen
	attempts := 0
	err := watcher.Watch(ctx, func(tx *client.Batch) error {
		if attempts++; attempts <= conflicts {
			comeAndGo(other, behind)
		}
		tx.Set(ahead, "x")
		return nil
	}, behind, ahead)
	if err != nil || attempts != conflicts+1 {
		t.Errorf("%v after %d attempts, want success after %d", err, attempts, conflicts+1)
	}
}
