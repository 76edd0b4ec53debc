package waitlist

import "github.com/understudy-kv/understudy/raft/message"

// An element that is promised to a waiter may never be taken, because that waiter can leave or take an element of
// another key. So a new waiter that finds only promised elements must not time out yet. It is answered Parked once as
// many elements have been removed from the key as the key had on its arrival. Waiting until the key is empty could take
// forever.

// A drain counts the elements that are removed from a line's key, while new waiters are waiting for that count.
type drain struct {
	length, taken int       // the key's length and the number of removed elements at the last update
	waiters       []drainer // sorted by goal
}

// A drainer is a waiter that is answered when drain.taken reaches goal.
type drainer struct {
	waiter *waiter
	goal   int
}

// awaitPromised delays the answer to a new waiter if its keys have promised elements, and reports whether it did.
func (ls *lines) awaitPromised(w *waiter) bool {
	if w.drains > 0 { // a repeated request from a waiter that is already delayed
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
