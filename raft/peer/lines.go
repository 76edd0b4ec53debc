package peer

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/btree"

	"github.com/understudy-kv/understudy/raft/message"
)

// lines decide whose turn it is to take an element. There is a line for each key that is waited for.
// Each element of the key is promised to one waiter, that with the lowest place first. A waiter stands in
// the lines of all its keys until its turn comes, and in none during it.
type lines struct {
	machine Awaitable
	byKey   map[lineKey]*line
	nodes   *btree.FreeListG[*waiter]
	open    bool    // turns are given
	turns   []*turn // whose commands are not proposed yet; some may have ended
}

type lineKey struct {
	key  string
	kind uint8
}

type line struct {
	lineKey
	standing *btree.BTreeG[*waiter]
	members  int // waiters with this key, also during their turn
	promised int // elements
}

type waiter struct {
	owner   *registration
	id      uint64 // as its client calls it
	place   uint64
	rank    uint64
	arrival uint64 // no two have the same
	bytes   int
	lines   []*line // nil when it has left
	turn    *turn   // or nil
}

// A turn lasts from the promise of an element until the command that takes it is answered.
type turn struct {
	waiter *waiter
	line   *line
	push   *heldResponse // that waits for its end, or nil

	called    bool             // the waiter was told
	command   *message.Request // nil until it comes
	sender    client           // of command
	heldUntil time.Duration    // when command is returned unless it has been proposed
}

func (t *turn) accept(command message.Request, sender client, now time.Duration) {
	if t.command == nil {
		t.heldUntil = now + holdTime
	}
	t.command, t.sender = &command, sender
}

func (t *turn) ended() bool { return t.waiter.turn != t }

func (t *turn) awaitsCommand() bool { return t.command == nil && !t.ended() }

// accepts reports whether q is the command of t, or repeats it before it is proposed. A copy that went into the
// log by itself would overtake earlier waiters.
func (t *turn) accepts(q message.Request) bool {
	return t.command == nil || t.command.ID == q.ID && t.sender.turn == nil
}

func comparePlaces(a, b *waiter) int {
	return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.rank, b.rank), cmp.Compare(a.arrival, b.arrival))
}

func newLines(m Awaitable) lines {
	return lines{machine: m, byKey: map[lineKey]*line{}, nodes: btree.NewFreeListG[*waiter](btree.DefaultFreeListSize)}
}

// join puts a new waiter into the lines of its keys.
func (ls *lines) join(w *waiter, keys []string, kind uint8) {
	const degree = 16
	before := func(a, b *waiter) bool { return comparePlaces(a, b) < 0 }
	for _, key := range keys {
		k := lineKey{key, kind}
		l := ls.byKey[k]
		if l == nil {
			l = &line{lineKey: k, standing: btree.NewWithFreeListG(degree, before, ls.nodes)}
			ls.byKey[k] = l
		}
		if _, repeated := l.standing.ReplaceOrInsert(w); !repeated {
			l.members++
			w.lines = append(w.lines, l)
		}
	}
	ls.serve(nil, w.lines...)
}

// leave takes a waiter out of its lines. What it was promised and has not taken goes to the next.
func (ls *lines) leave(w *waiter) {
	push, left := w.endTurn(), w.lines
	w.lines = nil
	for _, l := range left {
		l.standing.Delete(w)
		if l.members--; l.members == 0 {
			delete(ls.byKey, l.lineKey)
		}
	}
	ls.serve(push, left...)
}

// putBack ends the turn of a waiter that has got nothing. It keeps its place.
func (ls *lines) putBack(w *waiter) {
	push := w.endTurn()
	for _, l := range w.lines {
		l.standing.ReplaceOrInsert(w)
	}
	ls.serve(push, w.lines...)
}

// serveKey serves the line, if any, that waits for what a key holds now.
func (ls *lines) serveKey(push *heldResponse, key string) {
	kind, _ := ls.machine.Peek(key)
	if l := ls.byKey[lineKey{key, kind}]; l != nil {
		ls.serve(push, l)
	}
}

// serve promises the spare elements of some lines. Push, unless nil, waits for these turns.
func (ls *lines) serve(push *heldResponse, some ...*line) {
	for _, l := range some {
		for ls.open && l.standing.Len() > 0 && l.promised < maxTurns && ls.hasSpare(l) {
			first, _ := l.standing.Min()
			ls.beginTurn(first, l, push)
		}
	}
}

// hasSpare reports whether the key of a line has elements that are not promised.
func (ls *lines) hasSpare(l *line) bool {
	kind, elements := ls.machine.Peek(l.key)
	return kind == l.kind && elements > l.promised
}

// hasOtherType reports whether the key of a line holds something else than the line waits for.
func (ls *lines) hasOtherType(l *line) bool {
	kind, _ := ls.machine.Peek(l.key)
	return kind != 0 && kind != l.kind
}

func (ls *lines) beginTurn(w *waiter, at *line, push *heldResponse) {
	for _, l := range w.lines {
		l.standing.Delete(w)
	}
	w.turn = &turn{waiter: w, line: at, push: push}
	ls.turns = append(ls.turns, w.turn)
	at.promised++
	if push != nil {
		push.turns++
	}
}

// endTurn ends the turn of w, if any, and returns the response that has waited for it, if any.
func (w *waiter) endTurn() *heldResponse {
	t := w.turn
	if t == nil {
		return nil
	}
	w.turn = nil
	t.line.promised--
	if t.push != nil {
		t.push.turns--
	}
	return t.push
}

// takeDue returns the turns whose commands are to be proposed now, in order. A command stays behind
// those of earlier waiters with a common key, whose elements it would take.
func (ls *lines) takeDue() (due []*turn) {
	slices.SortStableFunc(ls.turns, func(a, b *turn) int { return comparePlaces(a.waiter, b.waiter) })
	stalled := map[*line]bool{}
	ls.turns = slices.DeleteFunc(ls.turns, func(t *turn) bool {
		if t.command != nil && !slices.ContainsFunc(t.waiter.lines, func(l *line) bool { return stalled[l] }) {
			due = append(due, t)
			return true
		}
		if t.ended() {
			return true
		}
		for _, l := range t.waiter.lines {
			stalled[l] = true
		}
		return false
	})
	return due
}
