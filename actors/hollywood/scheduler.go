package hollywood

import (
	"runtime"
	"sync"
	"time"
)

// A scheduler runs the actors that have messages, in the order in which they got them. To wake a goroutine
// costs more than most turns do, so it uses as few as it can:
//
//  1. An actor that gets a message while a goroutine runs actors waits for that goroutine.
//  2. A goroutine from outside that brings messages runs the actors itself ([Engine.Visit]), for one
//     timeSlice at most.
//  3. A goroutine that has not got through after a timeSlice calls another one, up to one for each core.
//  4. If no turn has begun for a stallTime, more are started whatever the cores: a long turn of one actor
//     must not delay the heartbeats of another.
//
// Messages for other nodes leave when no actor is ready, or after a timeSlice.
type scheduler struct {
	flush   func() // sends the messages for other nodes
	cores   int
	workers sync.WaitGroup

	mu          sync.Mutex
	first, last *mailbox // of those that are ready
	ready       int
	runners     int             // goroutines that will look for ready mailboxes before they rest
	idle        []chan struct{} // of workers; the last has rested shortest, and its stack is in the cache
	closed      bool

	watchdog   *time.Timer
	watching   bool // the watchdog is set
	progressed bool // a turn has begun since then
}

const (
	timeSlice = time.Millisecond
	stallTime = 10 * time.Millisecond
	// maxIdleWorkers is how many goroutines wait for work at most.
	maxIdleWorkers = 64
)

func newScheduler(flush func()) *scheduler {
	s := &scheduler{flush: flush, cores: runtime.GOMAXPROCS(0)}
	s.watchdog = time.AfterFunc(time.Hour, s.watch)
	s.watchdog.Stop()
	return s
}

// add gives b a turn. It must not have one coming.
func (s *scheduler) add(b *mailbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.first = b
	} else {
		s.last.next = b
	}
	s.last = b
	s.ready++
	if s.runners == 0 {
		s.startWorker()
	}
	if !s.watching {
		s.watching = true
		s.watchdog.Reset(stallTime)
	}
}

// take returns the next mailbox, or nil.
func (s *scheduler) take() *mailbox {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.first
	if b == nil {
		return nil
	}
	s.first, b.next = b.next, nil
	if s.first == nil {
		s.last = nil
	}
	s.ready--
	s.progressed = true
	return b
}

func (s *scheduler) visit(post func()) {
	s.mu.Lock()
	alone := s.runners == 0
	if alone {
		s.runners++
	}
	s.mu.Unlock()
	post()
	if !alone || s.runSlice() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runners--
	s.startWorker()
}

// runSlice runs actors for a timeSlice. It reports whether none is ready any more: then the caller is no
// runner any more.
func (s *scheduler) runSlice() (done bool) {
	for began, over := time.Now(), false; !over && !done; {
		for b := s.take(); b != nil; b = s.take() {
			b.turn()
			if over = time.Since(began) >= timeSlice; over {
				break
			}
		}
		s.flush()
		s.mu.Lock()
		if done = s.ready == 0; done {
			s.runners--
		} else if over && s.ready > 1 && s.runners < s.cores {
			s.startWorker()
		}
		s.mu.Unlock()
	}
	return done
}

// startWorker adds a runner. The caller holds the mutex.
func (s *scheduler) startWorker() {
	if s.closed {
		return
	}
	s.runners++
	if last := len(s.idle) - 1; last >= 0 {
		s.idle[last] <- struct{}{}
		s.idle = s.idle[:last]
		return
	}
	s.workers.Go(s.work)
}

// work is the goroutine of a worker.
func (s *scheduler) work() {
	for wake, needed := make(chan struct{}, 1), true; needed; needed = s.rest(wake) {
		for done := false; !done; done = s.runSlice() {
			runtime.Gosched() // other goroutines that can run may bring more for the same turns
		}
	}
}

// rest waits until the worker is a runner again, and reports false if it is not needed any more.
func (s *scheduler) rest(wake chan struct{}) (needed bool) {
	s.mu.Lock()
	if needed = !s.closed && len(s.idle) < maxIdleWorkers; needed {
		s.idle = append(s.idle, wake)
	}
	s.mu.Unlock()
	if needed {
		_, needed = <-wake
	}
	return needed
}

// watch doubles the runners while all are in long turns. One is started even if no actor is ready, for the
// messages that wait to leave.
func (s *scheduler) watch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watching = s.runners > 0 && !s.closed; !s.watching {
		return
	}
	if !s.progressed {
		for range min(s.runners, s.ready+1) {
			s.startWorker()
		}
	}
	s.progressed = false
	s.watchdog.Reset(stallTime)
}

// close ends the workers and waits for them. Every mailbox must have had its last turn.
func (s *scheduler) close() {
	s.mu.Lock()
	s.closed = true
	s.watchdog.Stop()
	for _, wake := range s.idle {
		close(wake)
	}
	s.idle = nil
	s.mu.Unlock()
	s.workers.Wait()
}
