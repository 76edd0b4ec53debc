package blackbox

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of blocking queues. The rules are in the section "Blocking" of docs/redis.md.
const (
	// QueuesDeliverOnce requires that each pushed element is popped once or stays in its queue.
	QueuesDeliverOnce = "queues-deliver-once"
	// QueuesKeepOrder requires that a pop takes the first elements of the first queue that has any.
	QueuesKeepOrder = "queues-keep-order"
	// WaitersServedInOrder requires that blocked clients are served in the order of their arrival.
	WaitersServedInOrder = "waiters-served-in-order"
	// WaitsEnd requires that a wait ends at an element, a timeout, CLIENT UNBLOCK or a closed connection, and only then.
	WaitsEnd = "waits-end"
)

// A queueHistory has all pushes and pops on a few queues. The last pops take everything that is left.
type queueHistory struct {
	pushes []*queuePush
	pops   []*queuePop
	moved  []string // the final content of the list to which pops move elements
	// crowded is set if commands wait on so many keys that the order of waiters is approximate.
	crowded     bool
	wrongClocks bool
	calm        bool
	slowStart   bool
	refusals    map[string][]Period        // see [Config.Refusals]
	waiterMoves map[string][]time.Duration // by the key that they waited for
	healedAt    time.Duration
}

// A queueItem is a unique element and its queue.
type queueItem struct{ key, element string }

// A queuePush is the push of one element.
type queuePush struct {
	timing
	queueItem
	// priority is zero if the queue is first in, first out. Otherwise the lowest priority is popped first.
	priority int
}

// A queuePop is a command that takes up to count elements of a key. It is rejected only by CLIENT UNBLOCK ERROR.
type queuePop struct {
	timing
	text  string
	keys  []string
	count int
	moves bool
	taken []queueItem
	// address is the port to which it was sent.
	address string
	// readsEachKey is set if it takes elements from all of its keys, and not only from the first that has any.
	readsEachKey bool
	// isFinal is set if it stands for the elements that were left at the end.
	isFinal bool

	waits   bool
	timeout time.Duration // zero for none
	waitControl
}

// A queueCheck is the state of one check of a history.
type queueCheck struct {
	*queueHistory
	pushOf     map[queueItem]*queuePush
	takerOf    map[queueItem]*queuePop
	violations []check.Violation
}

func (h *queueHistory) check() []check.Violation {
	c := &queueCheck{queueHistory: h, pushOf: map[queueItem]*queuePush{}, takerOf: map[queueItem]*queuePop{}}
	for _, push := range h.pushes {
		c.pushOf[push.queueItem] = push
	}
	for _, pop := range h.pops {
		c.checkTaken(pop)
	}
	if len(c.violations) > 0 {
		return c.violations
	}
	c.checkMoved()
	c.checkLost()
	if len(c.violations) > 0 {
		return c.violations
	}
	for _, pop := range h.pops {
		c.checkOrder(pop)
		if pop.waits {
			c.checkEnd(pop)
			c.checkStuck(pop)
			c.checkOvertaken(pop)
		}
	}
	return c.violations
}

func (c *queueCheck) failf(rule string, at time.Duration, format string, args ...any) {
	c.violations = append(c.violations, violation(rule, at, format, args...))
}

// checkTaken requires that each element of a reply was pushed before, and is in no other reply.
func (c *queueCheck) checkTaken(pop *queuePop) {
	perKey := map[string]int{}
	for _, item := range pop.taken {
		perKey[item.key]++
		switch push, other := c.pushOf[item], c.takerOf[item]; {
		case push == nil || !push.mayHaveRun() || pop.precedes(push.timing):
			c.failf(QueuesDeliverOnce, pop.ended, "%s returned %s from %s, to which it had not been pushed", pop.text, item.element, item.key)
		case other != nil:
			c.failf(QueuesDeliverOnce, pop.ended, "both %s and %s returned %s", other.text, pop.text, item.element)
		case perKey[item.key] > pop.count:
			c.failf(QueuesDeliverOnce, pop.ended, "%s returned more than %d elements", pop.text, pop.count)
		}
		c.takerOf[item] = pop
	}
}

// releasedInTime reports whether the wait of a pop was ended before any element could have arrived in one of its queues.
func (c *queueCheck) releasedInTime(pop *queuePop) bool {
	arrivedEarlier := func(push *queuePush) bool {
		return push.mayHaveRun() && push.began < pop.releasedAt && slices.Contains(pop.keys, push.key)
	}
	return pop.releasedAt > 0 && !slices.ContainsFunc(c.pushes, arrivedEarlier)
}

// checkMoved requires that the destination has exactly the elements that were moved.
func (c *queueCheck) checkMoved() {
	for i, element := range c.moved {
		isIt := func(push *queuePush) bool { return push.element == element && push.mayHaveRun() }
		if !slices.ContainsFunc(c.pushes, isIt) || slices.Index(c.moved, element) < i {
			c.failf(QueuesDeliverOnce, c.healedAt, "the destination has a copy of %s that was not pushed", element)
		}
	}
	for _, push := range c.pushes {
		taker, moved := c.takerOf[push.queueItem], slices.Contains(c.moved, push.element)
		if taker != nil && taker.moves != moved {
			c.failf(QueuesDeliverOnce, taker.ended, "%s returned %s; the destination has it: %v", taker.text, push.element, moved)
		}
	}
}

// possibleTakers returns the pop that has taken an element, or else all that may have.
func (c *queueCheck) possibleTakers(push *queuePush) []*queuePop {
	if taker := c.takerOf[push.queueItem]; taker != nil {
		return []*queuePop{taker}
	}
	return c.silentTakers(push)
}

// isAheadOf reports whether an element must be popped before another if their queue has both.
func (push *queuePush) isAheadOf(other *queuePush) bool {
	if push.priority != 0 {
		return push.key == other.key && push.priority < other.priority
	}
	return push.key == other.key && push.precedes(other.timing)
}

// checkOrder requires that a pop has left no element that it should have taken. Only an element that was in its queue
// throughout the pop counts, because a timeout need not have found all keys empty at one moment (docs/guarantees.md).
func (c *queueCheck) checkOrder(pop *queuePop) {
	for i, item := range pop.taken {
		for _, later := range pop.taken[i+1:] {
			if c.pushOf[later].isAheadOf(c.pushOf[item]) {
				c.failf(QueuesKeepOrder, pop.ended, "%s returned %s before %s", pop.text, item.element, later.element)
			}
		}
	}
	for _, push := range c.pushes {
		mayTakeFirst := func(other *queuePop) bool { return !pop.precedes(other.timing) }
		if !pop.ok() || !push.ok() || !slices.Contains(pop.keys, push.key) || slices.ContainsFunc(c.possibleTakers(push), mayTakeFirst) {
			continue
		}
		if c.shouldHaveTaken(pop, push) {
			c.failf(QueuesKeepOrder, pop.ended, "%s returned %v, although %s was in %s", pop.text, pop.taken, push.element, push.key)
		}
	}
}

// shouldHaveTaken decides this for an element that was not popped before the end of the pop.
func (c *queueCheck) shouldHaveTaken(pop *queuePop, push *queuePush) bool {
	present, sameKey := push.precedes(pop.timing), 0
	for _, item := range pop.taken {
		if push.isAheadOf(c.pushOf[item]) && (present || push.priority == 0) {
			return true
		}
		if item.key == push.key {
			sameKey++
		}
	}
	switch {
	case !present:
		return false
	case len(pop.taken) == 0:
		return true
	case sameKey > 0:
		return sameKey < pop.count
	}
	return slices.Index(pop.keys, push.key) < slices.Index(pop.keys, pop.taken[0].key)
}

// checkEnd requires a reason for the way in which a wait has ended.
func (c *queueCheck) checkEnd(pop *queuePop) {
	unblocked := pop.unblock.mayHaveRun() && pop.unblock.began < pop.ended
	timedOut := pop.timeout > 0 && (c.wrongClocks || pop.ended-pop.began >= pop.timeout)
	switch {
	case pop.outcome == Rejected && !(unblocked && pop.unblockWithError):
		c.failf(WaitsEnd, pop.ended, "%s was unblocked with an error that nobody had asked for", pop.text)
	case pop.ok() && len(pop.taken) == 0 && !timedOut && !(unblocked && !pop.unblockWithError):
		c.failf(WaitsEnd, pop.ended, "%s timed out after %v", pop.text, pop.ended-pop.began)
	case len(pop.taken) > 0 && c.releasedInTime(pop):
		c.failf(WaitsEnd, pop.ended, "%s returned %v, which was pushed after its wait had been ended", pop.text, pop.taken)
	}
}

// checkStuck requires that a healed cluster leaves no client blocked beside an element.
func (c *queueCheck) checkStuck(pop *queuePop) {
	for _, push := range c.pushes {
		until := pop.ended
		for _, taker := range c.possibleTakers(push) {
			until = min(until, taker.began)
		}
		since := max(pop.began, push.ended, c.healedAt)
		if push.ok() && slices.Contains(pop.keys, push.key) && until-since > recoveryTime {
			c.failf(WaitsEnd, until, "%s stayed blocked for %v while %s was in %s", pop.text, until-since, push.element, push.key)
		}
	}
}

// strictOrderTime is a time within which no timeout after a fault ends the order of waiters. The shortest is that a new leader waits
// 500 ms for blocked clients to return, by a clock that may be 20% fast.
const strictOrderTime = 400 * time.Millisecond

// checkOvertaken requires that no client that blocked after first was served while first was still waiting.
func (c *queueCheck) checkOvertaken(first *queuePop) {
	if first.parkedAt == 0 || c.crowded || (first.outcome != Succeeded && first.outcome != Rejected) {
		return
	}
	// The order across a move is best effort (docs/partitions.md).
	for _, key := range first.keys {
		if slices.ContainsFunc(c.waiterMoves[key], func(at time.Duration) bool { return first.began < at && at < first.ended }) {
			return
		}
	}
	waitedUntil := first.unblock.began
	if len(first.taken) > 0 {
		waitedUntil = c.pushOf[first.taken[0]].began
		if first.unblock.mayHaveRun() {
			waitedUntil = min(waitedUntil, first.unblock.began)
		}
	}
	if !c.calm {
		waitedUntil = min(waitedUntil, first.began+strictOrderTime)
	}
	for _, pop := range c.pops {
		if len(pop.taken) == 0 || pop.began < first.parkedAt || pop.ended > waitedUntil {
			continue
		}
		// A leader skips the clients of a node that seems to have exited (docs/redis.md, "Blocking").
		duringWait := func(p Period) bool { return p.From < pop.ended && first.began < p.To }
		if slices.ContainsFunc(c.refusals[first.address], duringWait) {
			continue
		}
		item := pop.taken[0]
		if pop.parkedAt > 0 && pop.parkedAt < c.pushOf[item].began && slices.Contains(first.keys, item.key) {
			c.failf(WaitersServedInOrder, pop.ended, "%s received %s, although %s had blocked earlier", pop.text, item.element, first.text)
		}
	}
}
