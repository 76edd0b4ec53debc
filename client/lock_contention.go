package client

import (
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// contentionMemory is how long a client keeps queueing after it has seen waiters for a lock.
const contentionMemory = 10 * time.Second

// contention decides whether [Client.Lock] begins in the leader's queue. A plain write costs less, but could overtake waiters. The
// reply to Unlock reports waiters, so a worker that comes straight back always queues behind them.
type contention struct {
	isKnown  atomic.Bool               // a lock has been released
	lastSeen atomic.Pointer[time.Time] // when a reply last reported waiters, or nil
}

func (c *contention) noteWaiters() { c.lastSeen.Store(new(time.Now())) }

// isLikely reports whether other clients may be waiting for a lock.
func (c *contention) isLikely() bool {
	lastSeen := c.lastSeen.Load()
	return !c.isKnown.Load() || (lastSeen != nil && time.Since(*lastSeen) < contentionMemory)
}

// canQueue reports whether the cluster has queues for locks.
func (c *Client) canQueue() bool { return c.Map().Level >= store.LimitsLevel }
