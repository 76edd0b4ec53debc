package hosts

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// serviceTime is the guarantee: how soon after a fault an application is served again.
const serviceTime = 10 * time.Second

// startBalancedClient runs HAProxy with the configuration that the binary prints, and a writer for each node behind it.
// The writers have no timeout, and keep their connections until they break. The returned function stops
// them and checks their pauses.
func (c *cluster) startBalancedClient() (stop func()) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		c.t.Log("HAProxy is not tested, because it is not installed")
		return func() {}
	}
	// The addresses in the configuration are those of the first three hosts.
	if err := os.WriteFile("haproxy.cfg", []byte(c.run(clientHost, "%s gen haproxy", *program)), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.run(clientHost, "haproxy -D -n 100 -f haproxy.cfg")
	ctx, cancel := context.WithCancel(c.t.Context())
	var writers sync.WaitGroup
	pauses := make([]time.Duration, 3)
	for i := range pauses {
		writers.Go(func() { pauses[i] = writeThroughBalancer(ctx, fmt.Sprint("INCR balanced:", i)) })
	}
	return func() {
		cancel()
		writers.Wait()
		longest := slices.Max(pauses).Round(100 * time.Millisecond)
		c.t.Log("longest pause behind HAProxy:", longest)
		if longest > serviceTime {
			c.t.Errorf("that exceeds the limit of %v", serviceTime)
		}
	}
}

// writeThroughBalancer repeats a command until ctx ends, and returns the longest time without a success.
func writeThroughBalancer(ctx context.Context, command string) (longest time.Duration) {
	const interval = 100 * time.Millisecond
	served := time.Now()
	for ; ctx.Err() == nil; time.Sleep(interval) {
		conn, err := processes.DialAs(ctx, clientHost.address(standalonePort), nil, nil)
		if err != nil {
			continue
		}
		_ = conn.SetDeadline(time.Time{}) // if it fails, so does the write
		for ; err == nil; time.Sleep(interval) {
			fmt.Fprintf(conn, "%s\r\n", command)
			var v reply.Value
			if v, err = reply.Read(conn.Replies); err == nil && !v.IsError() {
				longest = max(longest, time.Since(served))
				served = time.Now()
			}
		}
		conn.Close()
	}
	return max(longest, time.Since(served))
}
