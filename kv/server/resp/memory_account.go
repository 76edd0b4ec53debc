package resp

import (
	"sync/atomic"
	"time"
)

// An account records what one connection holds of the pool. It is safe for concurrent use.
type account struct {
	server    *Server
	pool      *pool
	pace      pace
	keptBytes atomic.Int64 // see keep

	// These are guarded by the pool's lock.
	held, sidePoolHeld amounts
	claims             []*claim      // at most one of the reader and one of the writer
	pendingSince       time.Duration // the server's uptime when it last began to hold pending memory
	closed             bool
}

// holds returns the memory that the connection holds, apart from its pushes and from what it keeps.
func (a *account) holds() amounts {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	held := a.held
	held.add(&a.sidePoolHeld)
	return held
}

// isWaiting reports whether the connection has a claim.
func (a *account) isWaiting() bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return len(a.claims) > 0
}

// isFinisher reports whether other connections can get pending memory only after this one.
func (a *account) isFinisher() bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.pool.finisher == a
}

// try takes bytes if nobody waits and at least leave bytes remain free. It stays within the pending limit.
func (a *account) try(u use, bytes, leave int64) bool {
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiters.Load() > 0 || p.free()-bytes < leave || (u == pending && bytes > p.pendingLeft()) {
		return false
	}
	return a.take(u, bytes)
}

// tryBeforeOthers takes final memory if at least leave bytes remain free, even if others wait. They may be waiting for what the
// connection holds.
func (a *account) tryBeforeOthers(bytes, leave int64) bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.pool.free()-bytes >= leave && a.take(final, bytes)
}

// tryAhead takes pending memory with which a connection runs ahead of its unanswered commands. A slow client gets none, because it
// would gain nothing.
func (a *account) tryAhead(bytes int64) bool {
	granted := !a.isSlow() && a.try(pending, bytes, 0)
	if !granted {
		a.noteDenial(bytes)
	}
	return granted
}

// noteDenial is called when a connection waits for its own replies instead of taking some bytes. If the pool is the reason and the
// client is not slow, that counts as a shortage.
func (a *account) noteDenial(bytes int64) {
	if p := a.pool; !a.isSlow() && (p.isScarce() || bytes > min(p.free(), p.pendingLeft())) {
		p.deniedBytes.Store(bytes)
	}
}

// overdraw takes final memory for something that already exists. It reports false if the connection has ended.
func (a *account) overdraw(bytes int64) bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.take(final, bytes)
}

// take charges the account, unless it is closed. The caller holds the pool's lock.
func (a *account) take(u use, bytes int64) bool {
	if a.closed {
		return false
	}
	if u == pending && a.held[pending]+a.sidePoolHeld[pending] == 0 {
		a.pendingSince = a.server.uptime()
	}
	a.pool.charge(a, u, bytes)
	a.server.watchClients()
	return true
}

// A demand is a connection's request for memory.
type demand struct {
	use    use
	bytes  int64
	whole  int64 // the size of the command or reply that needs the bytes, as far as it is known
	urgent bool  // the connection holds final memory that cannot return before it has these bytes
}

// claim asks for memory on behalf of a connection that has no earlier command to answer. It calls wake when the claim ends, which
// may be at once.
func (a *account) claim(d demand, wake func()) *claim {
	p, now := a.pool, a.server.uptime()
	c := &claim{account: a, use: d.use, bytes: d.bytes, isSmall: p.isSmall(d.whole), since: now, wake: wake}
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.held[pending]+a.sidePoolHeld[pending] == 0 {
		a.pendingSince = now
	}
	if !d.urgent {
		c.rank = a.pendingSince + a.pace.handicap()
	}
	p.join(c)
	a.server.watchClients()
	return c
}

// settle cancels a claim that still waits, and reports whether the connection has got its bytes.
func (a *account) settle(c *claim) bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if !c.ended.Load() {
		a.pool.end(c, false)
		a.pool.grant() // it may have kept smaller claims waiting
	}
	return c.granted
}

// release returns bytes to the pool.
func (a *account) release(u use, bytes int64) {
	if bytes == 0 {
		return
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if !a.closed {
		a.giveBack(u, bytes)
	}
}

// giveBack is release for a caller that holds the pool's lock.
func (a *account) giveBack(u use, bytes int64) {
	p, toSidePool := a.pool, min(bytes, a.sidePoolHeld[u])
	a.sidePoolHeld[u] -= toSidePool
	p.sidePoolHeld[u] -= toSidePool
	p.charge(a, u, toSidePool-bytes)
	a.pace.noteReturn(bytes, a.held.sum()+a.sidePoolHeld.sum())
	if p.waiters.Load() > 0 {
		p.grant()
	}
}

// releaseAll returns a holding, and clears it.
func (a *account) releaseAll(h *amounts) {
	for u := range uses {
		a.release(u, h[u])
	}
	*h = amounts{}
}

// keep takes memory for something that may last as long as the connection, and reports whether there was enough. It never
// waits, because such memory may never return.
//
// Connections, blocked commands, subscriptions and watched keys take such memory. At the smallest budget, they may keep 90 MiB
// together, so that 10,000 clients can block. Commands and replies still get about a fifth of the pool: see [pool.usable]. A
// node with that many busy connections therefore exceeds the clients' share, mostly with goroutine stacks, and relies on the
// garbage collector's headroom.
func (a *account) keep(bytes int) bool {
	n, limit := int64(bytes), int64(a.server.memory.Kept)
	if a.keptBytes.Load()+n > modestBytes {
		limit /= 2
	}
	if a.pool.keptBytes.Add(n) > limit && n > 0 {
		a.pool.keptBytes.Add(-n)
		return false
	}
	a.keptBytes.Add(n)
	return true
}

// forget undoes keep. Only the connection's reader calls the two.
func (a *account) forget(bytes int) {
	if bytes > 0 {
		a.keptBytes.Add(-int64(bytes))
		a.pool.keptBytes.Add(-int64(bytes))
		a.pool.reconsider()
	}
}

// close returns everything. The connection has no claim any more.
func (a *account) close() {
	a.forget(int(a.keptBytes.Load()))
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	for u := range uses {
		a.giveBack(u, a.held[u]+a.sidePoolHeld[u])
	}
	a.closed = true
}
