package queues

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// The director is a client that blocks a few waiters on empty queues, without a timeout. It then ends the wait of some,
// and pushes elements for the others. Nobody else uses these queues, so a missed wakeup leaves a waiter blocked
// forever.

// A waiterRound is one pass through the director's script.
type waiterRound struct {
	*queues
	director *driver.Client
	set      *queueSet
	key      string // the queue that receives the elements
	waiters  []*driver.Waiter
	crowds   bool // the waiters repeat their keys, if those fit into a command
	running  sync.WaitGroup
}

func (q *queues) directWaiters(c *driver.Client) {
	waiters := make([]*driver.Waiter, 3)
	for i := range waiters {
		waiters[i] = c.NewWaiter(q.options())
		defer waiters[i].Close()
	}
	for c.TakePause() {
		if s := q.newSet(c); s != nil {
			round := &waiterRound{queues: q, director: c, set: s, key: driver.Pick(c.Rand, s.keys)}
			round.play(waiters[:1+c.Rand.IntN(len(waiters))])
		}
		c.SleepUnless(c.Pause, c.Stopped) // a round has many commands
	}
}

func (r *waiterRound) play(candidates []*driver.Waiter) {
	c := r.director
	for _, w := range candidates {
		if w.Identify() {
			r.waiters = append(r.waiters, w)
		}
	}
	// In a rush, the pushes race with the arrival of the waiters.
	rush := c.Rand.IntN(4) == 0
	r.crowds = r.set.kind != streamQueue && c.Rand.IntN(8) == 0
	for _, w := range r.waiters {
		r.block(w)
		if !rush {
			w.AwaitParked()
		}
	}
	if !rush {
		c.Linger()
	}
	for _, w := range r.waiters {
		switch c.Rand.IntN(8) {
		case 0, 1:
			w.Release()
		case 2, 3:
			w.SendBehind()
		}
	}
	for range r.waiters {
		if !r.serve(rush) {
			break
		}
	}
	for _, w := range r.waiters {
		w.Release()
	}
	c.Wait(r.running.Wait)
}

// block sends a blocking command that includes the round's key.
func (r *waiterRound) block(w *driver.Waiter) {
	// A node with many waiters sends a single stand-in for the waiters of a key that has more than 32. Repeating the
	// keys triggers that.
	const crowd = 40
	keys := r.set.drawKeys(w.Client)
	if !slices.Contains(keys, r.key) {
		keys[0] = r.key
	}
	const maxBlockingBytes = 1 << 20 // see docs/reference/limits.md
	if r.crowds && crowd*len(strings.Join(keys, "")) <= maxBlockingBytes {
		keys = slices.Repeat(keys, crowd)
	}
	step := r.set.drawBlockingPop(w.Client, keys, 1, 0)
	for !slices.Contains(step.pop.keys, r.key) {
		step = r.set.drawBlockingPop(w.Client, keys, 1, 0)
	}
	w.Block(&r.running, step.Command, &step.pop.WaitControl, func(result driver.Result) {
		if result.Outcome == driver.Rejected && driver.ErrorCode(result.Value) != "UNBLOCKED" {
			w.Judge(step.Command, result.Value)
		}
		r.set.record(w.Client, step, result, 0)
	})
}

func (r *waiterRound) blockedWaiters() []*driver.Waiter {
	return slices.DeleteFunc(slices.Clone(r.waiters), func(w *driver.Waiter) bool { return !w.Blocked })
}

// serve pushes one element, or in a rush one for each waiter, and waits until they are taken. The first waiter may be
// unblocked at about the same time. It reports whether the round can continue.
func (r *waiterRound) serve(rush bool) bool {
	c, blocked, n := r.director, r.blockedWaiters(), 1
	if len(blocked) == 0 {
		return false
	}
	if rush {
		n = len(blocked)
	}
	var racing sync.WaitGroup
	if first := blocked[0]; c.Rand.IntN(2) == 0 && first.Seen.Unblock.Outcome == 0 {
		c.GoIn(&racing, func() {
			c.Sleep(time.Duration(first.Rand.Int64N(int64(r.pushTime) + 1)))
			first.Unblock()
		})
	}
	step := r.drawPush(c, r.set, r.key, n)
	began := c.Now()
	if r.set.kind != streamQueue && len(step.pushes) == 1 && c.Rand.IntN(3) == 0 {
		r.pushIndirectly(step)
	} else {
		r.set.send(c, c.DrawWay(), step)
	}
	r.pushTime = min(c.Now()-began, 2*r.pushTime+10*time.Millisecond) // a fault should not delay the next race
	c.Wait(racing.Wait)
	left := max(len(blocked)-len(step.pushes), 0)
	return step.pushes[0].OK() && c.Eventually(func() bool { return len(r.blockedWaiters()) <= left })
}

// pushIndirectly pushes an element to another key, and transfers it to the queue with a command that is not a push.
func (r *waiterRound) pushIndirectly(step queueStep) {
	c := r.director
	staging := fmt.Sprint(r.key, ".", step.pushes[0].element)
	step.Words[1] = staging
	transfer := driver.Write("LMOVE", staging, r.key, "LEFT", r.set.either("RIGHT", "LEFT"))
	switch choice := c.Rand.IntN(3); {
	case choice == 0:
		transfer = driver.Write("RENAMENX", staging, r.key)
	case choice == 1:
		transfer = driver.Write("COPY", staging, r.key)
	case r.set.kind == sortedSetQueue:
		transfer = driver.Write("ZUNIONSTORE", r.key, 2, r.key, staging)
	}
	result := c.Send(c.DrawAtomicWay(), step.Command, transfer)[1]
	if result.OK() && string(result.Text) == "0" { // the queue was not empty
		result.Outcome = driver.Rejected
	}
	r.set.record(c, step, result, 0)
}
