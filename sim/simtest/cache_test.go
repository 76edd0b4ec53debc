package simtest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// A cache stores the values that it reads and invalidates an entry when it writes the key.
type cache struct {
	load  func(ctx context.Context, key string) (string, error)
	store func(ctx context.Context, key, value string) error
	// ttl is how long an entry stays valid. Zero means forever.
	ttl time.Duration

	mu      sync.Mutex
	entries map[string]entry
}

type entry struct {
	value string
	read  time.Time
}

func (c *cache) get(ctx context.Context, key string) (string, error) {
	c.mu.Lock()
	e, ok := c.entries[key]
	c.mu.Unlock()
	if ok && (c.ttl == 0 || time.Since(e.read) < c.ttl) {
		return e.value, nil
	}
	began := time.Now()
	value, err := c.load(ctx, key)
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[key] = entry{value, began}
	return value, nil
}

// set invalidates the entry after a successful write. A write that returns an error may still have
// stored the value, and the old entry then stays in the cache.
func (c *cache) set(ctx context.Context, key, value string) error {
	if err := c.store(ctx, key, value); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, key)
	return nil
}

// TestCache changes prices. If cache entries expire after a second, the shop soon shows the
// correct price. Without a TTL, it may show an old price forever.
func TestCache(t *testing.T) {
	for _, library := range []struct {
		name string
		open func(c *simtest.Cluster) *cache
	}{
		{"go-redis", cacheRedis}, {"client", cacheClient},
	} {
		t.Run("wrong-"+library.name, func(t *testing.T) {
			if !caught(t, "the shop shows 3.10 for tea ") {
				changePrices(t, 0, library.open)
			}
		})
		t.Run("right-"+library.name, func(t *testing.T) { changePrices(t, time.Second, library.open) })
	}
}

// timeout is how long the shop waits for a write. It is shorter than a failover.
const timeout = 100 * time.Millisecond

func cacheRedis(c *simtest.Cluster) *cache {
	rdb := dial(c, once, func(o *redis.Options) { o.ReadTimeout = timeout })
	return &cache{
		load:  func(ctx context.Context, key string) (string, error) { return rdb.Get(ctx, key).Result() },
		store: func(ctx context.Context, key, value string) error { return rdb.Set(ctx, key, value, 0).Err() },
	}
}

func cacheClient(c *simtest.Cluster) *cache {
	db := c.Client()
	return &cache{
		load: func(ctx context.Context, key string) (string, error) {
			value, _, err := db.Get(ctx, key)
			return string(value), err
		},
		store: func(ctx context.Context, key, value string) error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return db.Put(ctx, key, []byte(value))
		},
	}
}

func changePrices(t *testing.T, ttl time.Duration, open func(c *simtest.Cluster) *cache) {
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: seeds()}, func(t *testing.T, c *simtest.Cluster) {
		shop := open(c)
		shop.ttl, shop.entries = ttl, map[string]entry{}
		const teas = 200
		for i := range teas {
			tea := fmt.Sprint("tea ", i)
			shop.set(t.Context(), tea, "3.10")
			shop.get(t.Context(), tea)
			time.Sleep(50 * time.Millisecond)
			if err := shop.set(t.Context(), tea, "3.40"); err != nil {
				t.Logf("the price of %s is still 3.10, the shop believes: %v", tea, err)
			}
		}
		c.Faultless()
		time.Sleep(2 * time.Second)
		for i := range teas {
			tea := fmt.Sprint("tea ", i)
			shown, _ := shop.get(t.Context(), tea)
			if stored, _, err := c.Client().Get(t.Context(), tea); err == nil && shown != string(stored) {
				t.Errorf("the shop shows %s for %s, and the price is %s", shown, tea, stored)
			}
		}
	})
}
