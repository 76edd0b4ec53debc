package router

import (
	"errors"

	"github.com/understudy-kv/understudy/kv/internal/waitable"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// When a key moves, its old leader gives all its waiters a turn. Their pops are misplaced, which teaches the router the
// new layout. Each waiter then leaves its lines, and joins the lines of the new partitions.

// errMoved ends a pop whose key has moved. The pop has had no effect, and no caller sees the error.
var errMoved = errors.New("moved")

// hasMoved reports whether w waits for some key at a partition that no longer holds it.
func (w *waiter) hasMoved() bool {
	a := w.call.actor
	if w.call.layout == a.layout.Number {
		return false
	}
	for i := range w.tickets {
		l := w.tickets[i].line
		for _, qualified := range l.keys {
			if _, key := store.SplitKey(qualified); a.partitionOf([]byte(key)) != l.partition.number {
				return true
			}
		}
	}
	return w.spans != (partitionOfAll(w.call.Ops, &a.layout) == Everywhere) // the destination of a move may have moved
}

// verifyLayout reads a key of the line, which is misplaced if the key has moved. A pop that has gone through the
// coordinator does not show that, and the old leader would give its waiter one futile turn after the other.
func (l *line) verifyLayout() {
	db, key := store.SplitKey(l.keys[0])
	l.partition.actor.submit(&Call{Ops: []store.Op{{Kind: store.Exists, DB: db, Key: []byte(key)}}, Linearizable: true, Done: func(*Call) {}})
}

// follow replaces the tickets of a waiter without a pop by tickets for the router's layout.
func (w *waiter) follow() {
	a := w.call.actor
	a.note(markWaiterMoved)
	var place uint64
	if w.parked {
		place = message.CarriedPlace(w.tickets[0].place)
	}
	rank := w.tickets[0].rank
	w.dropTickets()

	op := w.wholeOp()
	wait := waitable.WaitOf(&op)
	p, _ := a.locate(w.call)
	w.takeTickets(wait, p)
	for i := range w.tickets {
		w.tickets[i].rank = rank
		w.tickets[i].setPlace(place)
	}
	if w.resolved != nil {
		w.setConditions(wait)
	}
	w.failAt = a.deadlineAfter(w.call.Timeout)
	w.sendTickets()
}
