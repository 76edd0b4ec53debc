package hollywood

import (
	"container/heap"
	"math"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// timerFired tells a process to check for due timers.
type timerFired struct{}

// timers are the pending timers of one process. They share one Go timer, which fires no later than the earliest of them
// is due. Most timers are canceled long before that, which only updates the heap. A timer that has left the heap is
// never delivered, even if timerFired is already in the mailbox.
type timers struct {
	fire    func() // called by the Go timer; must cause calls to next and rearm
	pending pending
	count   uint64
	runtime *time.Timer
	armed   time.Duration // when the Go timer fires; valid while set is true
	set     bool          // true from arm until timerFired has been handled
}

type timer struct {
	due   time.Duration
	order uint64 // creation order, which breaks ties between equal deadlines
	m     actors.Message
	index int // position in pending, or gone
}

const gone = -1

func (ts *timers) add(now, d time.Duration, m actors.Message) (cancel func()) {
	t := &timer{due: later(now, d), order: ts.count, m: m}
	ts.count++
	heap.Push(&ts.pending, t)
	ts.arm(now)
	return func() { ts.cancel(t) }
}

func (ts *timers) cancel(t *timer) {
	if t.index != gone {
		heap.Remove(&ts.pending, t.index)
	}
}

// next removes the earliest timer if it is due, and returns its message.
func (ts *timers) next(now time.Duration) (m actors.Message, due bool) {
	if len(ts.pending) == 0 || ts.pending[0].due > now {
		return nil, false
	}
	return heap.Pop(&ts.pending).(*timer).m, true
}

// rearm is called after timerFired has been handled.
func (ts *timers) rearm(now time.Duration) {
	ts.set = false
	if len(ts.pending) > 0 {
		ts.arm(now)
	}
}

// arm sets the Go timer, unless it is already set to fire early enough. A spurious wake-up is cheaper than stopping the
// timer on every cancellation.
func (ts *timers) arm(now time.Duration) {
	first := ts.pending[0].due
	if ts.set && ts.armed <= first {
		return
	}
	ts.armed, ts.set = first, true
	if ts.runtime == nil {
		ts.runtime = time.AfterFunc(first-now, ts.fire)
	} else {
		ts.runtime.Reset(first - now)
	}
}

// stop cancels the Go timer, which would otherwise keep the process in memory until it fires.
func (ts *timers) stop() {
	if ts.runtime != nil {
		ts.runtime.Stop()
	}
}

// later returns now+d, saturating on overflow, because callers pass the maximum duration to mean never.
func later(now, d time.Duration) time.Duration {
	if d > math.MaxInt64-now {
		return math.MaxInt64
	}
	return now + max(d, 0)
}

// pending is a min-heap of timers, ordered by deadline.
type pending []*timer

func (p pending) Len() int { return len(p) }

func (p pending) Less(i, j int) bool {
	if p[i].due != p[j].due {
		return p[i].due < p[j].due
	}
	return p[i].order < p[j].order
}

func (p pending) Swap(i, j int) {
	p[i], p[j] = p[j], p[i]
	p[i].index, p[j].index = i, j
}

func (p *pending) Push(x any) {
	t := x.(*timer)
	t.index = len(*p)
	*p = append(*p, t)
}

func (p *pending) Pop() any {
	last := len(*p) - 1
	t := (*p)[last]
	(*p)[last] = nil
	*p = (*p)[:last]
	t.index = gone
	return t
}
