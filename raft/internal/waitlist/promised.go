package waitlist

import "github.com/understudy-kv/understudy/raft/message"

// An element that is promised to a waiter may stay in its key, because that waiter can leave or take an element of
// another key. So a new waiter that finds only promised elements must not time out yet. It is answered Parked once as
// many elements have left the key as it had found there. Waiting for an empty key instead could take forever.

// A drain counts the elements that leave the key of a line, for as long as new waiters wait for that.
type drain struct {
	length, taken int       // at the last look
	waiters       []drainer // in the order of their goals
}

// A drainer waits until a drain has counted up to its goal.
type drainer struct {
	waiter *waiter
	goal   int
}

// awaitPromised delays the answer to a new waiter if its keys have promised elements, and reports whether it did.
func (ls *lines) awaitPromised(w *waiter) bool {
	if w.drains > 0 { // it has repeated its request
		return true
	}
	for _, l := range w.lines {
		if l.promised == 0 {
			continue
		}
		ls.updateDrain(l)
		if d := &l.drain; d.length > 0 {
			d.waiters = append(d.waiters, drainer{w, d.taken + d.length})
			w.drains++
		}
	}
	return w.drains > 0
}

// updateDrain counts the elements that have left the key of a line, and releases the waiters that have reached their goals.
func (ls *lines) updateDrain(l *line) {
	if ls.isLocked(l) {
		return
	}
	d, length := &l.drain, ls.length(l)
	if ls.halfApplied() {
		return
	}
	d.length, d.taken = length, d.taken+max(d.length-length, 0)
	for len(d.waiters) > 0 && d.waiters[0].goal <= d.taken {
		w := d.waiters[0].waiter
		d.waiters[0], d.waiters = drainer{}, d.waiters[1:]
		if w.drains--; w.drains == 0 {
			ls.drained = append(ls.drained, w)
		}
	}
}

// answerDrained answers the waiters that updateDrain has released, unless they have left or have a turn.
func (wl *List) answerDrained() {
	for _, w := range wl.drained {
		if w.lines != nil && w.turn == nil {
			wl.notify(w, message.Parked)
		}
	}
	wl.drained = nil
}
