package client_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestBatchKeepsOrderAcrossChunks(t *testing.T) {
	b := connect().NewBatch()
	var sums []*client.Result[int64]
	for i := range 20_000 { // more than the router accepts for one partition at a time
		sums = append(sums, b.Increment(fmt.Sprint("{t}", i%2), 1))
	}
	must(0, b.Exec(soon(t)))
	for i, sum := range sums {
		if n, err := sum.Value(); n != int64(i/2+1) || err != nil {
			t.Fatalf("command %d returned %d, %v", i, n, err)
		}
	}
}

// The script does not declare its keys, so only the order of the whole batch can keep it in its place.
func TestBatchKeepsOrderAcrossPartitions(t *testing.T) {
	b, sum := connect().NewBatch(), client.NewScript("return redis.call('get', 'a') + redis.call('get', 'c')")
	var sums []*client.Result[client.Reply]
	for range 10 {
		b.Increment("a", 1)
		b.Increment("c", 1)
		sums = append(sums, b.Eval(sum, nil))
	}
	must(0, b.Exec(soon(t)))
	for i, sum := range sums {
		if n := must(must(sum.Value()).Int()); n != int64(2*i+2) {
			t.Errorf("after %d increments, the script saw %d", 2*i+2, n)
		}
	}
}

// The keys a, b, c and d lie in four partitions.
func TestTransfersAcrossPartitions(t *testing.T) {
	c, ctx, keys := connect(), soon(t), []string{"a", "b", "c", "d"}
	must(0, c.MSet(ctx, map[string]string{"a": "10", "b": "10", "c": "10", "d": "10"}))
	balances := func(keys ...string) (each []int, sum int) {
		values := must(c.MGet(ctx, keys...))
		for _, key := range keys {
			n := must(strconv.Atoi(values[key]))
			each, sum = append(each, n), sum+n
		}
		return each, sum
	}
	var workers sync.WaitGroup
	for i, from := range keys {
		workers.Go(func() {
			for to := keys[(i+1)%4]; must(c.Increment(ctx, "attempts", 1)) <= 20; {
				must(0, c.Watch(ctx, func(tx *client.Batch) error {
					each, _ := balances(from, to)
					tx.Set(from, strconv.Itoa(each[0]-1))
					tx.Set(to, strconv.Itoa(each[1]+1))
					return nil
				}, from, to))
				if each, sum := balances(keys...); sum != 40 {
					t.Errorf("the balances are %v", each)
				}
			}
		})
	}
	workers.Wait()
	lock := must(c.Lock(ctx, "{b}lock"))
	must(0, lock.Transaction(ctx, func(tx *client.Batch) error { tx.Rename("a", "c"); return nil }))
	must(0, lock.Unlock(ctx))
	if deleted, left := must(c.Del(ctx, keys...)), must(c.DBSize(ctx)); deleted != 3 || left != 1 {
		t.Errorf("%d keys were deleted, and %d are left", deleted, left)
	}
}

func TestCommandsFailSeparately(t *testing.T) {
	for _, atomic := range []bool{false, true} {
		c, ctx := connect(), soon(t)
		var push, sum *client.Result[int64]
		queue := func(b *client.Batch) error {
			b.Set("{t}s", "text")
			push, sum = b.LPush("{t}s", "x"), b.Increment("{t}n", 1)
			return nil
		}
		var err error
		b := c.NewBatch()
		if atomic {
			err = c.Transaction(ctx, queue)
		} else {
			queue(b)
			if errors.Is(sum.Err(), client.ErrNotRun) {
				err = b.Exec(ctx)
			}
		}
		if !errors.Is(err, client.ErrWrongType) || err != push.Err() || must(sum.Value()) != 1 {
			t.Errorf("atomic %v: %v; LPush: %v", atomic, err, push.Err())
		}
	}
}

func TestMistakesSendNothing(t *testing.T) {
	c, ctx := connect(), soon(t)
	mine := errors.New("mine")
	for name, row := range map[string]struct {
		mistake func(*client.Batch) error
		want    error
	}{
		"option":       {func(b *client.Batch) error { b.Set("{t}k", "v", client.TTL(0)); return nil }, client.ErrInvalid},
		"blocking":     {func(b *client.Batch) error { b.Command("BLPOP", "{t}l", 0); return nil }, client.ErrInvalid},
		"all keys":     {func(b *client.Batch) error { b.Command("FLUSHALL"); return nil }, client.ErrInvalid},
		"early result": {func(b *client.Batch) error { b.Get("{t}k").Value(); return nil }, client.ErrNotRun},
		"exec":         {func(b *client.Batch) error { b.Exec(ctx); return nil }, client.ErrInvalid},
		"own error":    {func(*client.Batch) error { return mine }, mine},
	} {
		var write *client.Result[bool]
		err := c.Transaction(ctx, func(tx *client.Batch) error {
			write = tx.Set("{t}k", "v")
			return row.mistake(tx)
		})
		if !errors.Is(err, row.want) || write.Err() == nil {
			t.Errorf("%s: %v; the other command: %v", name, err, write.Err())
		}
	}
	b := c.NewBatch()
	b.Set("k", "v")
	b.LPush("l")
	if err := b.Exec(ctx); !errors.Is(err, client.ErrInvalid) || must(c.DBSize(ctx)) != 0 {
		t.Errorf("%v, and %d keys were written", err, must(c.DBSize(ctx)))
	}
}

func TestWatchRetries(t *testing.T) {
	c, ctx := connect(), soon(t)
	for name, interfere := range map[string]func(){
		"write":                func() { must(c.Set(ctx, "{t}watched", "x")) },
		"write and undo":       func() { must(c.SAdd(ctx, "{t}watched", "x")); must(c.Delete(ctx, "{t}watched")) },
		"in another partition": func() { must(c.SAdd(ctx, "b", "x")); must(c.Delete(ctx, "b")) },
	} {
		must(c.Del(ctx, "{t}watched", "{t}n"))
		attempts := 0
		var sum *client.Result[int64]
		err := c.Watch(ctx, func(tx *client.Batch) error {
			if attempts++; attempts == 1 {
				interfere()
			}
			sum = tx.Increment("{t}n", 1)
			return nil
		}, "{t}other", "b", "{t}watched", "c")
		if err != nil || attempts != 2 || must(sum.Value()) != 1 {
			t.Errorf("%s: %v after %d attempts", name, err, attempts)
		}
	}
}

func TestWatchLosesNoUpdate(t *testing.T) {
	c, ctx := connect(), soon(t)
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for range 10 {
				if err := c.Watch(ctx, func(tx *client.Batch) error {
					text, _, err := c.GetString(ctx, "n")
					n, _ := strconv.Atoi(text)
					tx.Set("n", strconv.Itoa(n+1))
					return err
				}, "n"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	workers.Wait()
	if n := must(c.Increment(ctx, "n", 0)); n != 40 {
		t.Errorf("40 updates were counted as %d", n)
	}
}

// While memory is full, a transaction is refused as a whole, a partly applied batch does not report a retriable error,
// and a lock can still be renewed.
func TestFullMemory(t *testing.T) {
	ctx := soon(t)
	cluster := must(server.StartLocal(ctx, server.LocalConfig{Nodes: 1, Partitions: 1, MaxMemory: 1 << 20}))
	defer cluster.Shutdown(ctx)
	c := must(client.New(ctx, client.Config{Addresses: cluster.Addrs()}))
	defer c.Close()
	must(c.RPush(ctx, "jobs", "a", "b"))
	lock := must(c.Lock(ctx, "lock", client.TTL(6*time.Second)))
	if err := c.Put(ctx, "huge", make([]byte, 2<<20)); !errors.Is(err, client.ErrOutOfMemory) || !strings.Contains(err.Error(), "--max-memory") {
		t.Errorf("a value above the limit gives %v", err)
	}
	must(0, c.Put(ctx, "ballast", make([]byte, 600<<10)))
	must(0, c.Put(ctx, "more ballast", make([]byte, 600<<10)))
	for !errors.Is(errOf(c.SAdd(ctx, "s", "x")), client.ErrOutOfMemory) && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	queue := func(b *client.Batch) error {
		b.LPop("jobs")
		b.SAdd("done", "a")
		return nil
	}
	err := c.Transaction(ctx, queue)
	if !errors.Is(err, client.ErrOutOfMemory) || !errors.Is(err, client.ErrOverloaded) || must(c.LLen(ctx, "jobs")) != 2 {
		t.Errorf("transaction: %v", err)
	}
	b := c.NewBatch()
	queue(b)
	err = b.Exec(ctx)
	if !errors.Is(err, client.ErrOutOfMemory) || errors.Is(err, client.ErrUnavailable) || must(c.LLen(ctx, "jobs")) != 1 {
		t.Errorf("batch: %v", err)
	}
	expiry := func() int64 { return must(must(c.Command(ctx, "PEXPIRETIME", "lock")).Int()) }
	for before := expiry(); expiry() == before; {
		time.Sleep(20 * time.Millisecond)
	}
	if err := lock.Err(); err != nil {
		t.Errorf("a lock was not renewed: %v", err)
	}
}
