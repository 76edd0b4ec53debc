package resp

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A pool is the memory that connections share for commands and replies. Three rules make every wait for it end:
//
//  1. Pending memory is granted only while all other connections together leave enough for the largest command. So one connection
//     can always finish, and then returns what it holds.
//  2. Claims are served in the order in which their commands began, so small commands cannot starve a large command.
//  3. A small claim that would have to wait takes its memory from a side pool instead, so large commands cannot delay a small
//     command. There is one side pool for each use.
//
// A client can still keep memory by being slow. memory_slow_clients.go takes that memory back when the pool is short of it.
type pool struct {
	size          int64 // without the side pools
	sidePoolBytes int64 // of each side pool
	reserve       int64 // the most pending memory that one connection needs
	scale         scale.Percent

	keptBytes   atomic.Int64       // what connections keep: see [account.keep]
	pushBytes   atomic.Int64       // the total of all push queues
	deniedBytes atomic.Int64       // of the latest denial: see [account.noteDenial]
	held        [uses]atomic.Int64 // by all accounts, without the side pools; written under the lock
	waiters     atomic.Int32       // written under the lock

	mu           sync.Mutex
	sidePoolHeld amounts
	small, large [uses]line
	finisher     *account // the last to get pending memory while the pending limit was exceeded, or nil
	grants       uint64   // counts the claims that were served, except from a side pool
}

// A use says whether memory returns by itself.
type use uint8

const (
	// pending memory is held by a connection that may need more before it returns any. It holds a command of unknown size, a
	// transaction, or a command behind others whose replies have no memory yet.
	pending use = iota
	// final memory returns without any further memory. It holds a reply, or the whole first command of a connection.
	final
	uses
)

// amounts holds bytes of each use.
type amounts [uses]int64

func (h *amounts) add(other *amounts) {
	for u, bytes := range other {
		h[u] += bytes
	}
}

func (h *amounts) sum() int64 { return h[pending] + h[final] }

// A claim is a connection's wait for memory. Thousands of connections may wait at once, so a claim needs neither a goroutine nor a
// timer.
type claim struct {
	account *account
	use     use
	bytes   int64
	isSmall bool          // its whole command or reply may use a side pool
	rank    time.Duration // the lowest is served first
	since   time.Duration // the server's uptime when it began
	wake    func()        // is called when the pool ends the wait, and must not block

	granted bool
	ended   atomic.Bool // granted is final
}

// A line holds claims in the order of their ranks.
type line []*claim

// first returns the first claim, or nil.
func (l line) first() *claim {
	if len(l) == 0 {
		return nil
	}
	return l[0]
}

// earlier returns the claim with the lower rank. Both may be nil.
func earlier(a, b *claim) *claim {
	if a == nil || (b != nil && b.rank < a.rank) {
		return b
	}
	return a
}

func (p *pool) init(size, commandBytes int, s scale.Percent) {
	p.sidePoolBytes, p.scale = int64(s.Bytes(size/40)), s
	p.size = int64(size) - int64(uses)*p.sidePoolBytes
	p.reserve = int64(commandBytes + commandBytes/6) // a command in flight has an overhead
}

// usable returns the size, less what connections keep. However many they are, they leave a part of it.
func (p *pool) usable() int64 { return max(p.size-p.keptBytes.Load(), p.size/6) }

// free is negative while the pool is overdrawn.
func (p *pool) free() int64 {
	return p.usable() - p.held[pending].Load() - p.held[final].Load() - p.pushBytes.Load()
}

// pendingLimit returns how much pending memory all connections but one may hold.
func (p *pool) pendingLimit() int64 {
	return max(int64(p.scale.Bytes(int(p.usable()-p.reserve))), 3*p.sidePoolBytes)
}

// pendingLeft returns how much pending memory is left below the limit.
func (p *pool) pendingLeft() int64 { return p.pendingLimit() - p.held[pending].Load() }

// plentifulBytes returns how much must stay free when memory is taken that a connection could do without.
func (p *pool) plentifulBytes() int64 { return p.size * 7 / 8 }

// isSmall reports whether a command or reply of some bytes may use a side pool.
func (p *pool) isSmall(bytes int64) bool { return bytes <= p.sidePoolBytes/4 }

// isScarce reports whether anybody waits, or pending memory is nearly used up.
func (p *pool) isScarce() bool { return p.waiters.Load() > 0 || p.pendingLeft() < p.sidePoolBytes }

// isExhausted reports whether replies and pushes, which cannot wait, have overdrawn the pool as far as they may.
func (p *pool) isExhausted() bool { return p.free() < -p.size/5 }

// heldBytes returns what commands, replies and pushes hold.
func (p *pool) heldBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held[pending].Load() + p.held[final].Load() + p.sidePoolHeld.sum() + p.pushBytes.Load()
}

// shortage returns how much memory has been lacking since the last call.
func (p *pool) shortage() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes := max(-p.free(), 0) + p.deniedBytes.Swap(0)
	for _, c := range p.claims() {
		bytes += c.bytes
	}
	return bytes
}

// refuse ends the claims that are hopeless, and those that began before a moment.
func (p *pool) refuse(before time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.claims() {
		if c.since < before || p.isHopeless(c) {
			p.end(c, false)
		}
	}
	p.grant()
}

// grantCount returns a number that changes as long as the claims advance.
func (p *pool) grantCount() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.grants
}

// reconsider is called when memory has been returned without the lock.
func (p *pool) reconsider() {
	if p.waiters.Load() > 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.grant()
	}
}

// The caller of the remaining methods holds the lock.

func (p *pool) claims() []*claim {
	return slices.Concat(p.small[pending], p.small[final], p.large[pending], p.large[final])
}

func (p *pool) lineOf(c *claim) *line {
	if c.isSmall {
		return &p.small[c.use]
	}
	return &p.large[c.use]
}

// isHopeless reports whether what connections keep leaves too little for a claim.
func (p *pool) isHopeless(c *claim) bool {
	if c.use == pending {
		return c.account.held[pending]+c.bytes > p.usable()-p.pendingLimit()
	}
	return c.account.held[pending]+c.bytes > p.usable()-p.sidePoolBytes
}

// join adds a claim to its line, and serves it if it can.
func (p *pool) join(c *claim) {
	l := p.lineOf(c)
	*l = slices.Insert(*l, sort.Search(len(*l), func(i int) bool { return (*l)[i].rank > c.rank }), c)
	c.account.claims = append(c.account.claims, c)
	p.waiters.Add(1)
	if c.account.closed || p.isHopeless(c) {
		p.end(c, false)
	}
	p.grant()
}

// end removes a claim from its line.
func (p *pool) end(c *claim, granted bool) {
	isClaim := func(other *claim) bool { return other == c }
	if l := p.lineOf(c); l.first() == c {
		(*l)[0] = nil // it refers to its connection
		*l = (*l)[1:]
	} else {
		*l = slices.DeleteFunc(*l, isClaim)
	}
	c.account.claims = slices.DeleteFunc(c.account.claims, isClaim)
	p.waiters.Add(-1)
	c.granted = granted
	c.ended.Store(true)
	c.wake()
}

// grant serves all claims that can be served.
func (p *pool) grant() {
	for c := p.next(); c != nil; c = p.next() {
		p.charge(c.account, c.use, c.bytes)
		if c.use == pending && p.pendingLeft() < 0 {
			p.finisher = c.account
		}
		p.grants++
		p.end(c, true)
	}
	for u := range uses {
		for c := p.small[u].first(); c != nil && p.sidePoolHeld[u]+c.bytes <= p.sidePoolBytes; c = p.small[u].first() {
			p.sidePoolHeld[u] += c.bytes
			c.account.sidePoolHeld[u] += c.bytes
			p.end(c, true)
		}
	}
}

// next returns the claim that may have its memory now, or nil.
func (p *pool) next() *claim {
	first := earlier(p.small[final].first(), p.large[final].first())
	if c := earlier(p.small[pending].first(), p.large[pending].first()); c != nil && p.couldFinish(c.account) {
		first = earlier(first, c)
	}
	if first != nil && first.bytes <= p.free() {
		return first
	}
	// The first claim may be waiting for pending memory, whose holders must then get past it.
	var holders []*claim
	switch {
	case first != nil && first.bytes > p.usable()-p.held[pending].Load():
		holders = p.claims()
	case p.finisher != nil:
		holders = p.finisher.claims
	}
	for _, c := range holders {
		if c.account.held[pending] > 0 && c.bytes <= p.free() && (c.use == final || p.couldFinish(c.account)) {
			return c
		}
	}
	return nil
}

// couldFinish reports whether the pending memory of all others leaves an account enough for the largest command. The limit falls
// when connections are added, so there may be no such account. The first to ask then becomes the finisher.
func (p *pool) couldFinish(a *account) bool {
	return p.pendingLeft()+a.held[pending] >= 0 || p.finisher == nil || p.finisher == a
}

// charge adds bytes to an account, or removes them if they are negative.
func (p *pool) charge(a *account, u use, bytes int64) {
	a.held[u] += bytes
	p.held[u].Add(bytes)
	if f := p.finisher; f != nil && (f.held[pending] == 0 || p.pendingLeft() >= 0) {
		p.finisher = nil
	}
}
