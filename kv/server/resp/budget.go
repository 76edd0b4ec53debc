package resp

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A budget is memory, or turns, that many connections share. It is safe for concurrent use, and takes its lock only while
// somebody waits.
type budget struct {
	size    int64
	free    atomic.Int64 // negative while it is overdrawn
	waiters atomic.Int32
	grants  atomic.Uint64 // counts the waiters that were served

	mu        sync.Mutex
	waiting   [priorities][]*waiter // each in order of arrival
	lightNext bool                  // it is the turn of a light waiter
}

// A priority decides the order in which waiters are served.
type priority uint8

const (
	// Heavy and light waiters take turns. So a modest client waits for one greedy client, and not for all of them.
	heavy priority = iota
	light
	// urgent waiters come first, because they hold memory that the others may be waiting for.
	urgent
	priorities
)

// A waiter is a place in the line of a budget. It needs no goroutine.
type waiter struct {
	bytes int64
	class priority
	since time.Duration // the server's uptime when a claim began
	wake  func()        // is called when the budget ends the wait, and must not block

	granted bool
	ended   atomic.Bool // granted is final
}

func (w *waiter) end(granted bool) {
	w.granted = granted
	w.ended.Store(true)
	w.wake()
}

// forever is a timeout that never ends.
const forever time.Duration = math.MaxInt64

func (b *budget) init(size int64) {
	b.size = size
	b.free.Store(size)
}

// try takes bytes if at least leave bytes remain, and reports whether it has. It overtakes the waiters.
func (b *budget) try(bytes, leave int64) bool {
	for {
		free := b.free.Load()
		if free-bytes < leave {
			return false
		}
		if b.free.CompareAndSwap(free, free-bytes) {
			return true
		}
	}
}

// overdraw takes bytes whether or not they are free.
func (b *budget) overdraw(bytes int64) { b.free.Add(-bytes) }

// acquire is [budget.await] with a timeout.
func (b *budget) acquire(abandoned <-chan struct{}, bytes int64, timeout time.Duration) bool {
	return b.await(abandoned, bytes, heavy, timeout, func() bool { return false })
}

// await waits until the given number of bytes is free, and reports whether the caller got them. It gives up when abandoned,
// which may be nil, is closed, or when continues returns false. That function is called after each interval.
func (b *budget) await(abandoned <-chan struct{}, bytes int64, p priority, interval time.Duration, continues func() bool) bool {
	if !b.contended() && b.try(bytes, 0) {
		return true
	}
	ended := make(chan struct{})
	w := &waiter{bytes: bytes, class: p, wake: func() { close(ended) }}
	b.join(w)
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for waits := true; waits; timer.Reset(interval) {
		select {
		case <-ended:
			waits = false
		case <-abandoned:
			waits = false
		case <-timer.C:
			waits = continues()
		}
	}
	return b.leave(w)
}

// join adds a waiter to its line.
func (b *budget) join(w *waiter) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting[w.class] = append(b.waiting[w.class], w)
	b.waiters.Add(1)
	b.grant()
}

// leave removes a waiter from its line, unless its wait has ended, and reports whether it has got its bytes.
func (b *budget) leave(w *waiter) bool {
	if w.ended.Load() {
		return w.granted
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiting[w.class], w); i >= 0 {
		b.waiting[w.class] = slices.Delete(b.waiting[w.class], i, i+1)
		b.waiters.Add(-1)
		b.grant() // it may have kept smaller requests waiting
	}
	return w.granted
}

// refuse ends the waits for which hopeless returns true.
func (b *budget) refuse(hopeless func(*waiter) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for class, line := range b.waiting {
		b.waiting[class] = slices.DeleteFunc(line, func(w *waiter) bool {
			if !hopeless(w) {
				return false
			}
			b.waiters.Add(-1)
			w.end(false)
			return true
		})
	}
	b.grant()
}

// contended reports whether anybody waits.
func (b *budget) contended() bool { return b.waiters.Load() > 0 }

// scarce reports whether more than half is in use, or anybody waits.
func (b *budget) scarce() bool { return b.free.Load() < b.size/2 || b.contended() }

// used returns how much is taken.
func (b *budget) used() int64 { return b.size - b.free.Load() }

// shortage returns how much would have to be released to serve all waiters and end an overdraft.
func (b *budget) shortage() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	bytes := -b.free.Load()
	for _, line := range b.waiting {
		for _, w := range line {
			bytes += w.bytes
		}
	}
	return bytes
}

// release returns bytes to the budget.
func (b *budget) release(bytes int64) {
	b.free.Add(bytes)
	if b.contended() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.grant()
	}
}

// grant serves the waiters in their order, as long as enough is free. The caller holds the lock.
func (b *budget) grant() {
	b.waiting[urgent] = slices.DeleteFunc(b.waiting[urgent], b.serve)
	for len(b.waiting[urgent]) == 0 && b.contended() {
		p := heavy
		if len(b.waiting[heavy]) == 0 || (b.lightNext && len(b.waiting[light]) > 0) {
			p = light
		}
		if !b.serve(b.waiting[p][0]) {
			return
		}
		b.waiting[p][0] = nil // it refers to its connection
		b.waiting[p], b.lightNext = b.waiting[p][1:], p == heavy
	}
}

// serve grants a waiter's bytes if they are free, and reports whether it has.
func (b *budget) serve(w *waiter) bool {
	if !b.try(w.bytes, 0) {
		return false
	}
	b.waiters.Add(-1)
	b.grants.Add(1)
	w.end(true)
	return true
}
