package blackbox

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// A director blocks a few clients without a timeout on empty queues. It then ends the wait of some, and pushes elements
// for the others. Nobody else uses these queues, so a missed wakeup leaves a client blocked for good.

// A waiterRound is one pass through the director's script.
type waiterRound struct {
	*queues
	director *client
	set      *queueSet
	key      string // the queue that receives the elements
	waiters  []*waiter
	running  sync.WaitGroup
}

func (q *queues) directWaiters(c *client) {
	waiters := make([]*waiter, 3)
	for i := range waiters {
		waiters[i] = c.newWaiter(q.options())
		defer waiters[i].close()
	}
	for c.pause() {
		if s := q.newSet(c); s != nil {
			round := &waiterRound{queues: q, director: c, set: s, key: pick(c.rand, s.keys)}
			round.play(waiters[:1+c.rand.IntN(len(waiters))])
		}
		c.sleepUnless(c.Pause, c.stopped) // a round has many commands
	}
}

func (r *waiterRound) play(candidates []*waiter) {
	c := r.director
	for _, w := range candidates {
		if w.identify() {
			r.waiters = append(r.waiters, w)
		}
	}
	// In a rush, the pushes race with the arrival of the waiters.
	rush := c.rand.IntN(4) == 0
	r.set.crowded = r.set.kind != streamQueue && c.rand.IntN(8) == 0
	for _, w := range r.waiters {
		r.block(w)
		if !rush {
			w.awaitParked()
		}
	}
	if !rush {
		c.linger()
	}
	for _, w := range r.waiters {
		switch c.rand.IntN(8) {
		case 0, 1:
			w.release()
		case 2, 3:
			w.sendBehind()
		}
	}
	for range r.waiters {
		if !r.serve(rush) {
			break
		}
	}
	for _, w := range r.waiters {
		w.release()
	}
	c.wait(r.running.Wait)
}

// block sends a blocking command that includes the round's key.
func (r *waiterRound) block(w *waiter) {
	// A node sends stand-ins for the waiters of a key when it has more than 32 of them, and many in total.
	const crowd = 40
	keys := r.set.drawKeys(w.client)
	if !slices.Contains(keys, r.key) {
		keys[0] = r.key
	}
	if r.set.crowded {
		keys = slices.Repeat(keys, crowd)
	}
	step := r.set.drawBlockingPop(w.client, keys, 1, 0)
	for !slices.Contains(step.pop.keys, r.key) {
		step = r.set.drawBlockingPop(w.client, keys, 1, 0)
	}
	w.block(&r.running, step.command, &step.pop.waitControl, func(result result) {
		if result.outcome == Rejected && errorCode(result.Value) != "UNBLOCKED" {
			w.judge(step.command, result.Value)
		}
		r.set.record(w.client, step, result, 0)
	})
}

func (r *waiterRound) blockedWaiters() []*waiter {
	return slices.DeleteFunc(slices.Clone(r.waiters), func(w *waiter) bool { return !w.blocked })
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
	if first := blocked[0]; c.rand.IntN(2) == 0 && first.seen.unblock.outcome == 0 {
		c.goIn(&racing, func() {
			c.sleep(time.Duration(first.rand.Int64N(int64(r.pushTime) + 1)))
			first.unblock()
		})
	}
	step := r.drawPush(c, r.set, r.key, n)
	began := c.now()
	if r.set.kind != streamQueue && len(step.pushes) == 1 && c.rand.IntN(3) == 0 {
		r.pushIndirectly(step)
	} else {
		r.set.send(c, c.drawWay(), step)
	}
	r.pushTime = min(c.now()-began, 2*r.pushTime+10*time.Millisecond) // a fault should not delay the next race
	c.wait(racing.Wait)
	left := max(len(blocked)-len(step.pushes), 0)
	return step.pushes[0].ok() && c.eventually(func() bool { return len(r.blockedWaiters()) <= left })
}

// pushIndirectly pushes an element to another key, and transfers it to the queue with a command that is not a push.
func (r *waiterRound) pushIndirectly(step queueStep) {
	c := r.director
	staging := fmt.Sprint(r.key, ".", step.pushes[0].element)
	step.words[1] = staging
	transfer := write("LMOVE", staging, r.key, "LEFT", r.set.either("RIGHT", "LEFT"))
	switch choice := c.rand.IntN(3); {
	case choice == 0:
		transfer = write("RENAMENX", staging, r.key)
	case choice == 1:
		transfer = write("COPY", staging, r.key)
	case r.set.kind == sortedSetQueue:
		transfer = write("ZUNIONSTORE", r.key, 2, r.key, staging)
	}
	result := c.send(c.drawAtomicWay(), step.command, transfer)[1]
	if result.ok() && string(result.Text) == "0" { // the queue was not empty
		result.outcome = Rejected
	}
	r.set.record(c, step, result, 0)
}
