package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
)

// The tests that need pauses, faults or the passing of time are in sim/simtest.

func TestLockExcludesOthers(t *testing.T) {
	c, ctx := connect(), soon(t)
	first := must(c.Lock(ctx, "lock", client.TTL(time.Hour)))
	if _, err := c.TryLock(ctx, "lock"); !errors.Is(err, client.ErrLocked) || first.Err() != nil {
		t.Errorf("TryLock: %v; the holder: %v", err, first.Err())
	}
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := c.Lock(brief, "lock"); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("Lock: %v", err)
	}
	first.Unlock(brief) // an expired context still releases it
	second := must(c.Lock(ctx, "lock", client.TTL(time.Hour)))
	if err := first.Unlock(ctx); err != nil || first.Err() != client.ErrUnlocked || !must(c.Exists(ctx, "lock")) {
		t.Errorf("a second Unlock: %v; the lock: %v", err, first.Err())
	}
	if err := second.Unlock(ctx); err != nil || must(c.Exists(ctx, "lock")) {
		t.Errorf("Unlock: %v", err)
	}
}

func TestLockCarriesAValue(t *testing.T) {
	c, ctx := connect(), soon(t)
	const key = "{carrier}lock"
	for _, value := range []string{"", "10.0.0.7:80", ":\x00\xff", strings.Repeat("v", 4096)} {
		first := must(c.TryLock(ctx, key, client.LockValue(value)))
		stored, _, _ := c.Get(ctx, key)
		if got, isLock := client.ParseLock(string(stored)); got != value || !isLock {
			t.Errorf("%q was parsed as %q, %v", stored, got, isLock)
		}
		if _, err := c.TryLock(ctx, key, client.LockValue(value)); !errors.Is(err, client.ErrLocked) {
			t.Errorf("TryLock with the holder's value: %v", err)
		}
		must(c.Delete(ctx, key))
		second := must(c.Lock(ctx, key, client.LockValue(value)))
		write := func(tx *client.Batch) error {
			tx.Set("{carrier}data", "1")
			return nil
		}
		if err := errors.Join(second.Transaction(ctx, write), second.Err()); err != nil {
			t.Errorf("the holder's transaction: %v", err)
		}
		if err := first.Transaction(ctx, write); !errors.Is(err, client.ErrLockLost) {
			t.Errorf("the transaction of an earlier holder with the same value: %v", err)
		}
		if err := first.Unlock(ctx); !errors.Is(err, client.ErrLockLost) || !must(c.Exists(ctx, key)) {
			t.Errorf("Unlock by an earlier holder with the same value: %v", err)
		}
		if err := second.Unlock(ctx); err != nil || must(c.Exists(ctx, key)) {
			t.Errorf("Unlock: %v", err)
		}
	}
	if _, err := c.Lock(ctx, key, client.LockValue(strings.Repeat("v", 4097))); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("Lock with a long value: %v", err)
	}
}

func TestParseLock(t *testing.T) {
	const id = "ABCDEFGHIJKLMNOPQRSTUV2347"
	for _, row := range []struct {
		stored, value string
		isLock        bool
	}{
		{"lock:" + id, "", true}, // as release 75285d0 writes it
		{"lock:" + id + ":a:b", "a:b", true},
		{"", "", false},
		{id + ":a", "", false},
		{"lock:SHORT:a", "", false},
		{"lock:" + strings.ToLower(id) + ":a", "", false},
	} {
		if value, isLock := client.ParseLock(row.stored); value != row.value || isLock != row.isLock {
			t.Errorf("%q was parsed as %q, %v", row.stored, value, isLock)
		}
	}
}

func TestTokensGrow(t *testing.T) {
	c, cluster := user(t, 1)
	ctx := soon(t)
	last := must(c.Lock(ctx, "lock", client.TTL(time.Hour)))
	for _, row := range []struct {
		name   string
		remove func() error
	}{
		{"deletion", func() error { return errOf(c.Delete(ctx, "lock")) }},
		{"FLUSHALL", func() error { return c.FlushAll(ctx) }},
		{"restart", func() error { return errors.Join(c.FlushAll(ctx), cluster.StopNode(1), cluster.StartNode(ctx, 1)) }},
	} {
		must(0, row.remove())
		next := must(c.Lock(ctx, "lock", client.TTL(time.Hour)))
		if next.Token() <= last.Token() {
			t.Errorf("after %s: token %d follows %d", row.name, next.Token(), last.Token())
		}
		if err := last.Unlock(ctx); !errors.Is(err, client.ErrLockLost) || !must(c.Exists(ctx, "lock")) {
			t.Errorf("after %s: Unlock by the previous holder: %v", row.name, err)
		}
		last = next
	}
	c.Close()
	<-last.Lost()
	if !errors.Is(last.Err(), client.ErrLockLost) {
		t.Errorf("after Close: %v", last.Err())
	}
	if _, err := c.Lock(ctx, "other"); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Lock after Close: %v", err)
	}
}
