package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestSentinelClient asks the Sentinel ports for the master before each new connection. Adding a member to a set is safe
// to retry, and no acknowledged member may be missing after the failovers.
//
// The FailoverClient of go-redis finds the master in the same way. It holds a lock meanwhile, so it needs the strict build.
func TestSentinelClient(t *testing.T) {
	const orders = 100
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: seeds()}, func(t *testing.T, c *simtest.Cluster) {
		rdb := dial(c, func(o *redis.Options) {
			o.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
				master, err := findMaster(ctx, c)
				if err != nil {
					return nil, err
				}
				return c.Dial(ctx, network, master)
			}
		})
		defer rdb.Close()
		for order := range orders {
			for rdb.SAdd(t.Context(), "orders", fmt.Sprint("order-", order)).Err() != nil {
				time.Sleep(50 * time.Millisecond)
			}
			time.Sleep(100 * time.Millisecond)
		}
		c.Faultless()
		if n, err := dial(c).SCard(t.Context(), "orders").Result(); err != nil || n != orders {
			t.Errorf("%d of %d orders are stored: %v", n, orders, err)
		}
	})
}

// findMaster returns the address from the first Sentinel that answers.
func findMaster(ctx context.Context, c *simtest.Cluster) (address string, failures error) {
	for _, sentinelAddress := range c.SentinelAddresses() {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: sentinelAddress, Dialer: c.Dial, MaxRetries: -1, DialerRetries: 1})
		master, err := sentinel.GetMasterAddrByName(ctx, "mymaster").Result()
		sentinel.Close()
		if err == nil {
			return net.JoinHostPort(master[0], master[1]), nil
		}
		failures = errors.Join(failures, err)
	}
	return "", failures
}
