package resp

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A semaphore is a window, or turns, that many connections share. What it grants must return without the help of a client: see
// permits. It is safe for concurrent use, and takes its lock only while somebody waits.
type semaphore struct {
	size    int64
	free    atomic.Int64
	waiters atomic.Int32

	mu        sync.Mutex
	waiting   [priorities][]*waiter // each in order of arrival
	lightNext bool                  // it is the turn of a light waiter
}

// A priority decides the order in which waiters are served. Heavy and light waiters take turns. So a modest client waits for
// one greedy client, and not for all of them.
type priority uint8

const (
	heavy priority = iota
	light
	priorities
)

// A waiter is a place in the line of a semaphore.
type waiter struct {
	amount  int64
	granted chan struct{} // closed when it has its amount
}

// forever is a timeout that never ends.
const forever time.Duration = math.MaxInt64

func (s *semaphore) init(size int64) {
	s.size = size
	s.free.Store(size)
}

// try takes an amount if it is free and nobody waits, and reports whether it has.
func (s *semaphore) try(amount int64) bool { return s.waiters.Load() == 0 && s.take(amount) }

func (s *semaphore) take(amount int64) bool {
	for {
		free := s.free.Load()
		if free < amount {
			return false
		}
		if s.free.CompareAndSwap(free, free-amount) {
			return true
		}
	}
}

// acquire waits until an amount is free, and reports whether the caller got it. It gives up after the timeout, or when abandoned,
// which may be nil, is closed.
func (s *semaphore) acquire(abandoned <-chan struct{}, amount int64, timeout time.Duration) bool {
	if s.try(amount) {
		return true
	}
	class := heavy
	if amount <= s.size/64 {
		class = light
	}
	w := &waiter{amount, make(chan struct{})}
	s.join(class, w)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-w.granted:
		return true
	case <-abandoned:
	case <-timer.C:
	}
	return !s.leave(class, w)
}

func (s *semaphore) join(class priority, w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting[class] = append(s.waiting[class], w)
	s.waiters.Add(1)
	s.grant()
}

// leave removes a waiter from its line. It reports false if the waiter has got its amount meanwhile.
func (s *semaphore) leave(class priority, w *waiter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.waiting[class], w)
	if i < 0 {
		return false
	}
	s.waiting[class] = slices.Delete(s.waiting[class], i, i+1)
	s.waiters.Add(-1)
	s.grant() // it may have kept smaller requests waiting
	return true
}

// scarce reports whether more than half is in use, or anybody waits.
func (s *semaphore) scarce() bool { return s.free.Load() < s.size/2 || s.waiters.Load() > 0 }

// release returns an amount.
func (s *semaphore) release(amount int64) {
	s.free.Add(amount)
	if s.waiters.Load() > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.grant()
	}
}

// grant serves the waiters in their order, as long as enough is free. The caller holds the lock.
func (s *semaphore) grant() {
	for s.waiters.Load() > 0 {
		class := heavy
		if len(s.waiting[heavy]) == 0 || (s.lightNext && len(s.waiting[light]) > 0) {
			class = light
		}
		w := s.waiting[class][0]
		if !s.take(w.amount) {
			return
		}
		s.waiting[class], s.lightNext = s.waiting[class][1:], class == heavy
		s.waiters.Add(-1)
		close(w.granted)
	}
}
