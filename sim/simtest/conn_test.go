package simtest_test

import (
	"errors"
	"fmt"
	"io"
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

// TestPausedNodeHasBacklog connects to a paused node, whose kernel keeps the connection and its data.
func TestPausedNodeHasBacklog(t *testing.T) {
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		const pause = 500 * time.Millisecond
		time.Sleep(3 * time.Second)
		began := time.Now()
		c.Strike(plan.Strike{Kind: plan.Pause, Target: plan.On(1), For: pause})
		conn, err := c.Dial(t.Context(), "tcp", c.Addresses()[0])
		if err != nil || time.Since(began) >= pause {
			t.Fatalf("connecting took %v: %v", time.Since(began), err)
		}
		fmt.Fprint(conn, "PING\r\nQUIT\r\n")
		replies, err := io.ReadAll(conn)
		if string(replies) != "+PONG\r\n+OK\r\n" || err != nil || time.Since(began) < pause {
			t.Errorf("got %q after %v: %v", replies, time.Since(began), err)
		}
	})
}

// TestStopIsGraceful checks that a stopping node closes its connections itself, long before it would be killed.
func TestStopIsGraceful(t *testing.T) {
	simtest.Run(t, simtest.Config{Duration: time.Minute}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(3 * time.Second)
		conn, err := c.Dial(t.Context(), "tcp", c.Addresses()[0])
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, "PING\r\n")
		time.Sleep(time.Second)
		c.Strike(plan.Strike{Kind: plan.Stop, Target: plan.On(1), For: time.Minute, Grace: time.Minute})
		time.Sleep(15 * time.Second)
		if replies, err := io.ReadAll(conn); string(replies) != "+PONG\r\n" || err != nil {
			t.Errorf("got %q: %v", replies, err)
		}
		if _, err := c.Dial(t.Context(), "tcp", c.Addresses()[0]); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connecting to the stopped node: %v", err)
		}
	})
}
