package simtest_test

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestReadersEnd leaves behind a goroutine that reads without a deadline, as redigo does.
func TestReadersEnd(t *testing.T) {
	var ended error
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		conn, err := c.Dial(t.Context(), "tcp", c.Address())
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, ended = conn.Read(make([]byte, 1)) }()
	})
	if !errors.Is(ended, syscall.ECONNRESET) {
		t.Error("the end of the cluster looks like: ", ended)
	}
}

// TestPoolsNoticeTheEnd restarts all servers while a connection is idle. A pool that checks its connections before use
// must not reuse it.
func TestPoolsNoticeTheEnd(t *testing.T) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		rdb := dial(c, once)
		defer rdb.Close()
		if err := rdb.Set(t.Context(), "k", 1, 0).Err(); err != nil {
			t.Fatal(err)
		}
		for i := range c.Addresses() {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(i + 1), For: time.Second})
		}
		time.Sleep(10 * time.Second)
		if err := rdb.Set(t.Context(), "k", 2, 0).Err(); err != nil {
			t.Error(err)
		}
	})
}

// TestRefusal checks that a refused connection returns the net error from which libraries conclude that nothing was
// sent.
func TestRefusal(t *testing.T) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		for i := range c.Addresses() {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(i + 1), For: time.Minute})
		}
		time.Sleep(time.Second)
		for _, address := range []string{c.Address(), c.Addresses()[0], "redis:6379"} {
			_, err := c.Dial(t.Context(), "tcp", address)
			var failed *net.OpError
			if !errors.As(err, &failed) || failed.Op != "dial" || !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("%s: %v", address, err)
			}
		}
	})
}
