package client

import (
	"context"
	"sync"
	"time"
)

// releaseTimeout is how long the client tries to release a lock for a caller that is shutting down. It covers the failover after
// a crash of the leader.
const releaseTimeout = 2 * time.Second

// releaseContext returns the context for releasing a lock. A program that shuts down has usually canceled ctx before its
// deferred Unlock runs.
func releaseContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
}

// releases counts the releases of locks and drafts that are in progress, so that [Client.Close] does not cancel them.
type releases struct {
	mu      sync.Mutex
	running int
	ended   chan struct{} // nil unless a Close waits; closed when running reaches zero
}

func (r *releases) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running++
}

func (r *releases) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running--
	if r.running == 0 && r.ended != nil {
		close(r.ended)
		r.ended = nil
	}
}

// await returns when no release is in progress, or after releaseTimeout.
func (r *releases) await() {
	r.mu.Lock()
	if r.running > 0 && r.ended == nil {
		r.ended = make(chan struct{})
	}
	ended := r.ended
	r.mu.Unlock()
	if ended == nil {
		return
	}
	select {
	case <-ended:
	case <-time.After(releaseTimeout):
	}
}
