package waitlist

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/btree"

	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/scale"
)

// lines decides which waiter may take the next element. Each key with waiters has a line, which is a queue ordered by
// the waiters' places. Each element of the key is promised to, or reserved for, the first waiter in the line, which
// starts that waiter's [Turn]. A waiter is queued in the lines of all its keys until its turn starts, and in none
// during its turn.
type lines struct {
	machine      Machine
	halfApplied  func() bool
	scale        scale.Percent
	byKey        map[lineKey]*line
	lineCounts   map[string]int     // how many lines in byKey each key has
	vacancyLines int                // how many lines in byKey await a vacancy
	conditional  map[string][]*line // the lines in byKey that have a condition
	nodes        *btree.FreeListG[*waiter]
	stored       []string  // keys that may have gained elements since their lines were last served
	locked       []*line   // lines that were not served because their keys are locked
	open         bool      // the new leader's grace period is over, so turns may start
	turns        []*Turn   // turns whose commands are not proposed yet; some may have ended
	drained      []*waiter // new waiters that no longer wait for promised elements
}

type lineKey struct {
	key       string
	kind      uint8
	condition string // or empty
}

type line struct {
	lineKey
	standing *btree.BTreeG[*waiter]
	members  int  // waiters with this key, also during their turn
	promised int  // how many elements are promised to waiters
	locked   bool // it is in lines.locked
	drain    drain

	// These fields apply to a line with a condition.
	position  int  // in lines.conditional
	unordered bool // at the last check, its waiters did not compete for elements
}

type waiter struct {
	owner      *registration
	id         uint64 // the ID that the client chose
	place      uint64
	rank       uint64
	arrival    uint64 // final tie-breaker, unique within the List
	bytes      int
	lines      []*line // nil after the waiter has left
	turn       *Turn   // nil unless it is the waiter's turn
	behindLock bool    // it is in List.behindLocks
	drains     int     // how many drains it waits for
}

// A Turn starts when an element is reserved for a waiter, and ends when the waiter's command to take it is answered.
type Turn struct {
	waiter *waiter
	line   *line
	push   *Hold // the hold that waits for the end of this turn, or nil

	called    bool                  // the waiter was sent Ready
	command   *message.Request      // nil until it arrives
	sender    message.ReturnAddress // the sender of command
	heldUntil time.Duration         // when command is answered Parked, unless it has been proposed
	proposed  bool
	unused    int // the sweeps that it has waited for its command
	// rejoined means that the waiter has sent Join since its command arrived. Its client may have given up on the command,
	// and then ignores the response.
	rejoined bool
}

func (t *Turn) accept(command message.Request, sender message.ReturnAddress, now time.Duration) {
	if t.command == nil {
		t.heldUntil, t.rejoined = now+holdTime, false
	}
	t.command, t.sender = &command, sender
}

func (t *Turn) ended() bool { return t.waiter.turn != t }

func (t *Turn) awaitsCommand() bool { return t.command == nil && !t.ended() }

// accepts reports whether q is the first command of this turn, or a retry of it that arrives before it is proposed.
// Such a retry must not be proposed separately, because it would overtake earlier waiters.
func (t *Turn) accepts(q message.Request) bool {
	return t.command == nil || (t.command.ID == q.ID && !t.proposed)
}

func comparePlaces(a, b *waiter) int {
	return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.rank, b.rank), cmp.Compare(a.arrival, b.arrival))
}

func newLines(m Machine, halfApplied func() bool, s scale.Percent) lines {
	return lines{
		machine: m, halfApplied: halfApplied, scale: s, conditional: map[string][]*line{},
		byKey: map[lineKey]*line{}, lineCounts: map[string]int{}, nodes: btree.NewFreeListG[*waiter](btree.DefaultFreeListSize),
	}
}

// peek is [Machine.Peek], except that no key has an element or a vacancy while an entry is half applied. Such a key's
// lines are served when the entry is complete.
func (ls *lines) peek(key string) (kind uint8, elements int) {
	if !ls.halfApplied() {
		return ls.machine.Peek(key)
	}
	ls.stored = append(ls.stored, key)
	return 0, 0
}

// storeAll marks every key that has a line as possibly changed.
func (ls *lines) storeAll() {
	for k := range ls.byKey { // any order: they are sorted next
		ls.stored = append(ls.stored, k.key)
	}
	slices.Sort(ls.stored)
	ls.stored = slices.Compact(ls.stored)
}

func (ls *lines) addLine(k lineKey) *line {
	const degree = 16
	before := func(a, b *waiter) bool { return comparePlaces(a, b) < 0 }
	l := &line{lineKey: k, standing: btree.NewWithFreeListG(degree, before, ls.nodes)}
	ls.byKey[k] = l
	ls.lineCounts[k.key]++
	if l.awaitsVacancy() {
		ls.vacancyLines++
	}
	if l.condition != "" {
		ls.addConditional(l)
	}
	return l
}

func (ls *lines) removeLine(l *line) {
	delete(ls.byKey, l.lineKey)
	ls.lineCounts[l.key]--
	if ls.lineCounts[l.key] == 0 {
		delete(ls.lineCounts, l.key)
	}
	if l.awaitsVacancy() {
		ls.vacancyLines--
	}
	if l.condition != "" {
		ls.removeConditional(l)
	}
}

// join puts a new waiter into the lines of its keys.
func (ls *lines) join(w *waiter, q *message.Wait) {
	for i, key := range q.Keys {
		k := lineKey{key: key, kind: q.Type}
		if i < len(q.Conditions) {
			k.condition = q.Conditions[i]
		}
		l := ls.byKey[k]
		if l == nil {
			l = ls.addLine(k)
		}
		if _, repeated := l.standing.ReplaceOrInsert(w); !repeated {
			l.members++
			w.lines = append(w.lines, l)
		}
	}
	ls.serve(nil, w.lines...)
}

// leave removes a waiter from its lines. An element that was reserved for it and not taken goes to the next waiter.
func (ls *lines) leave(w *waiter) {
	push, left := w.endTurn(), w.lines
	w.lines = nil
	for _, l := range left {
		l.standing.Delete(w)
		if l.members--; l.members == 0 {
			ls.removeLine(l)
		}
	}
	ls.serve(push, left...)
}

// putBack ends the turn of a waiter whose command found no element. The waiter keeps its place.
func (ls *lines) putBack(w *waiter) {
	push := w.endTurn()
	for _, l := range w.lines {
		l.standing.ReplaceOrInsert(w)
	}
	ls.serve(push, w.lines...)
}

// serveKey serves the lines that the key's current value could satisfy.
func (ls *lines) serveKey(push *Hold, key string) {
	first, _ := ls.peek(key)
	last := first
	if first == message.MovedKey {
		first, last = 0, message.MaxWaitType
	}
	for kind := int(first); kind <= int(last); kind++ {
		if l := ls.byKey[lineKey{key: key, kind: uint8(kind)}]; l != nil {
			ls.serve(push, l)
		}
	}
	ls.serve(push, ls.conditional[key]...)
}

// serve starts a turn for each unreserved element of the given lines' keys. If push is not nil, it waits for these
// turns.
func (ls *lines) serve(push *Hold, some ...*line) {
	for _, l := range some {
		for ls.open && l.standing.Len() > 0 && l.promised < ls.scale.Count(maxTurns) && ls.hasUnreserved(l) {
			first, _ := l.standing.Min()
			ls.beginTurn(first, l, push)
		}
		if len(l.drain.waiters) > 0 {
			ls.updateDrain(l)
		}
	}
}

// hasUnreserved reports whether the line's key has elements that are not promised to a waiter.
func (ls *lines) hasUnreserved(l *line) bool { return !ls.isLocked(l) && ls.length(l) > l.promised }

// length returns how many elements the key of a line has for its waiters.
func (ls *lines) length(l *line) int {
	if l.condition != "" {
		return ls.available(l)
	}
	switch kind, elements := ls.peek(l.key); {
	case kind != l.kind && kind != message.MovedKey:
		return 0
	case kind == 0 && !ls.halfApplied():
		return 1 // the vacancy
	default:
		return elements
	}
}

// hasOtherType reports whether the key of a line holds a different type than the line waits for.
func (ls *lines) hasOtherType(l *line) bool {
	kind, _ := ls.peek(l.key)
	return kind != 0 && kind != l.kind && l.condition == "" && !l.awaitsVacancy()
}

func (ls *lines) beginTurn(w *waiter, at *line, push *Hold) {
	for _, l := range w.lines {
		l.standing.Delete(w)
	}
	if at.awaitsVacancy() { // any command may remove an expired key, and no reply should wait for a stranger's lock
		push = nil
	}
	w.turn = &Turn{waiter: w, line: at, push: push}
	ls.turns = append(ls.turns, w.turn)
	at.promised++
	if push != nil {
		push.turns++
	}
}

// endTurn ends the turn of w, if any, and returns the hold that has waited for it, if any.
func (w *waiter) endTurn() *Hold {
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

// takeDue returns the turns whose commands are to be proposed now, in order. A command waits for the
// commands of earlier waiters with a common key, because it would otherwise take their elements.
func (ls *lines) takeDue() (due []*Turn) {
	slices.SortStableFunc(ls.turns, func(a, b *Turn) int { return comparePlaces(a.waiter, b.waiter) })
	stalled := map[*line]bool{}
	ls.turns = slices.DeleteFunc(ls.turns, func(t *Turn) bool {
		if t.command != nil && !slices.ContainsFunc(t.waiter.lines, func(l *line) bool { return stalled[l] }) {
			due = append(due, t)
			return true
		}
		if t.ended() {
			return true
		}
		for _, l := range t.waiter.lines {
			stalled[l] = !l.unordered
		}
		return false
	})
	return due
}
