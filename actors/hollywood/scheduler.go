package hollywood

import (
	"runtime"
	"sync"
	"time"
)

// A scheduler runs the actors that have messages, in the order in which they became ready. Waking a goroutine costs
// more than most turns do, so it uses as few goroutines, called runners, as it can:
//
//  1. If a runner is active, an actor that receives a message waits for that runner.
//  2. An outside goroutine that delivers messages runs the actors itself ([Engine.Visit]), for at most one timeSlice.
//  3. A runner that has not emptied the ready list after a timeSlice starts another runner, up to one per core.
//  4. If no turn has started for a stallTime, more runners are started regardless of the number of cores, so that one
//     actor's long turn does not delay another actor's heartbeats.
//
// Messages to other nodes are flushed when no actor is ready, or after a timeSlice.
//
// The watchdog may need two periods of stallTime to notice a long turn, so such a turn can delay other actors by up to 20 ms.
type scheduler struct {
	flush   func() // sends the messages for other nodes
	cores   int
	workers sync.WaitGroup

	mu          sync.Mutex
	first, last *mailbox // the list of ready mailboxes
	ready       int
	runners     int             // goroutines that will check the ready list before they go idle
	idle        []chan struct{} // wake channels of idle workers; used last in, first out, for a warm stack
	closed      bool

	watchdog   *time.Timer
	watching   bool // the watchdog is set
	progressed bool // a turn has started since the watchdog was set
}

const (
	timeSlice = time.Millisecond
	stallTime = 10 * time.Millisecond
	// maxIdleWorkers limits the number of idle worker goroutines.
	maxIdleWorkers = 64
)

func newScheduler(flush func()) *scheduler {
	s := &scheduler{flush: flush, cores: runtime.GOMAXPROCS(0)}
	s.watchdog = time.AfterFunc(time.Hour, s.watch)
	s.watchdog.Stop()
	return s
}

// add appends b to the ready list. b must not already be scheduled.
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

// runSlice runs actors for up to a timeSlice. It reports whether the ready list is empty, in which case the caller is
// no longer a runner.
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
	for wake, needed := make(chan struct{}, 1), true; needed; needed = s.park(wake) {
		for done := false; !done; done = s.runSlice() {
			runtime.Gosched() // lets other goroutines add messages to the next batches
		}
	}
}

// park blocks an idle worker until it is woken as a runner. It returns false if the worker should exit.
func (s *scheduler) park(wake chan struct{}) (needed bool) {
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

// watch is the watchdog's callback. It doubles the number of runners if all are stuck in long turns. It starts one even
// if no actor is ready, to flush the queued messages to other nodes.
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
