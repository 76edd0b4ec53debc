package resp

import (
	"time"

	"github.com/understudy-kv/understudy/raft/waits"
)

// A claim is a connection's wait for bytes of a pool. Thousands of connections may wait at once, so a claim needs neither a
// goroutine nor a timer. One timer for each pool looks for stalled clients, and refuses the claims that have no hope.
type claim struct {
	waiter
	pool   pool
	reason waits.Reason
}

// claim asks for bytes of a pool. Unless the claim has ended when it is returned, wake is called when it does. The caller
// must pass it to [account.settle].
func (a *account) claim(p pool, bytes int64, class priority, reason waits.Reason, wake func()) *claim {
	s, b := a.conn.server, a.pool(p)
	c := &claim{waiter{bytes: bytes, class: class, since: s.uptime(), wake: wake}, p, reason}
	s.beginWait(reason)
	if !s.memory.couldGive(p, bytes) {
		c.end(false)
		return c
	}
	b.join(&c.waiter)
	s.watchClaims(p, b.grants.Load(), c.since)
	return c
}

// settle withdraws a claim that still waits, and reports whether the connection has got its bytes.
func (a *account) settle(c *claim) bool {
	a.conn.server.endWait(c.reason)
	return a.pool(c.pool).leave(&c.waiter) && a.record(c.pool, c.bytes)
}

// await waits for bytes of a pool. It reports false if the connection ends or the claim is refused.
func (a *account) await(p pool, bytes int64, class priority) bool {
	if a.try(p, bytes, 0) {
		return true
	}
	ended := make(chan struct{})
	c := a.claim(p, bytes, class, waits.CommandMemory, func() { close(ended) })
	select {
	case <-ended:
	case <-a.conn.queue.abandoned:
	}
	return a.settle(c)
}

// couldGive reports whether what connections keep leaves room for bytes of a pool.
func (m *memory) couldGive(p pool, bytes int64) bool {
	return p != commonPool || m.leavesRoomFor(bytes)
}

// watchClaims starts the timer of a pool if anybody waits and it is not running. The pool has counted the given number of
// grants since movedAt.
func (s *Server) watchClaims(p pool, grants uint64, movedAt time.Duration) {
	if s.memory.pools[p].contended() && !s.memory.watched[p].Swap(true) {
		time.AfterFunc(s.reclaimInterval()/4, func() { s.checkClaims(p, grants, movedAt) })
	}
}

// checkClaims refuses the claims for which what connections keep leaves no room, and the claims during which the pool has
// served nobody for [Config.WriteTimeout].
func (s *Server) checkClaims(p pool, grants uint64, movedAt time.Duration) {
	b, now := &s.memory.pools[p], s.uptime()
	if latest := b.grants.Load(); latest != grants || p == largeTurn { // the holder of the turn either continues or is closed
		grants, movedAt = latest, now
	}
	patience, oldest := max(s.config.WriteTimeout, 2*s.config.MemoryTimeout), now
	b.refuse(func(w *waiter) bool {
		oldest = min(oldest, w.since)
		return !s.memory.couldGive(p, w.bytes) || now-max(movedAt, w.since) >= patience
	})
	if now-oldest >= s.reclaimInterval() {
		s.reclaim(p)
	}
	s.memory.watched[p].Store(false)
	s.watchClaims(p, grants, movedAt)
}
