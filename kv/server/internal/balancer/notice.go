// Package balancer gives load balancers notice that a node is about to stop.
//
// A load balancer keeps sending clients until several health checks have failed, so the node has to serve meanwhile. But it may
// also cut all connections as soon as it marks the node down, and libraries then repeat the commands that were in flight. The node
// therefore serves through two failed checks, and drains its clients before it answers the third.
package balancer

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// noticeTime is the longest notice. Kubernetes needs two checks, which the manifest puts a second apart.
	noticeTime = 3 * time.Second
	// harmlessFailures is how many checks may fail before HAProxy cuts connections, by default and in the shipped configuration.
	harmlessFailures = 2
	// watchedTime is how long after a health check the node counts as being behind a load balancer.
	watchedTime = time.Minute
)

// A Notice is safe for concurrent use.
type Notice struct {
	heeded  chan struct{} // receives a value when a load balancer may be about to cut its connections
	drained chan struct{}

	mu        sync.Mutex
	checkedAt time.Time
	failures  map[checker]int // nil until the notice begins
}

// A checker identifies the sender of health checks. Two senders that look alike only shorten the notice.
type checker struct{ host, agent string }

// NewNotice returns a notice that has not begun.
func NewNotice() *Notice {
	return &Notice{heeded: make(chan struct{}, 1), drained: make(chan struct{})}
}

// Give makes health checks fail, and returns when the node should drain its clients. That is at once if the node has no clients
// and nothing checks its health.
func (n *Notice) Give(ctx context.Context, hasClients bool) {
	n.mu.Lock()
	n.failures = map[checker]int{}
	isWatched := time.Since(n.checkedAt) < watchedTime
	n.mu.Unlock()
	if !isWatched && !hasClients {
		return
	}
	select {
	case <-n.heeded:
	case <-time.After(noticeTime):
	case <-ctx.Done():
	}
}

// Drained reports that no command is in flight. It must be called once, after Give.
func (n *Notice) Drained() { close(n.drained) }

// FailsCheck reports whether a health check has to fail because the node is stopping. It may wait for [Notice.Drained].
func (n *Notice) FailsCheck(r *http.Request) bool {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	failures := n.countCheck(checker{host, r.UserAgent()})
	if failures > harmlessFailures {
		select {
		case n.heeded <- struct{}{}:
		default:
		}
		select {
		case <-n.drained:
		case <-r.Context().Done():
		}
	}
	return failures > 0
}

// countCheck records a health check, and returns how many checks its sender has made since the notice began.
func (n *Notice) countCheck(c checker) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.checkedAt = time.Now()
	if n.failures != nil {
		n.failures[c]++
	}
	return n.failures[c]
}
