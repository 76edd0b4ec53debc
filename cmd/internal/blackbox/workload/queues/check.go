package queues

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of blocking queues. The rules are in the section "Blocking" of docs/use/redis.md.
const (
	// QueuesDeliverOnce requires that each pushed element is popped once or stays in its queue.
	QueuesDeliverOnce = "queues-deliver-once"
	// QueuesKeepOrder requires that a pop takes the first elements of the first queue that has any.
	QueuesKeepOrder = "queues-keep-order"
	// WaitersServedInOrder requires that blocked clients are served in the order of their arrival.
	WaitersServedInOrder = "waiters-served-in-order"
)

// A queueHistory has all pushes and pops on a few queues. The last pops take everything that is left.
type queueHistory struct {
	*exempt.Tally
	pushes      []*queuePush
	pops        []*queuePop
	moved       []string // the final content of the list to which pops move elements
	calm        driver.Calm
	keyMoves    map[string][]time.Duration // see [driver.Config.KeyMoves]
	refusals    map[string][]driver.Period // see [driver.Config.Refusals]
	waiterMoves map[string][]time.Duration // see [driver.Config.WaiterMoves]
	healedAt    time.Duration
	faults      driver.Faults
}

// A queueItem is a unique element and its queue.
type queueItem struct{ key, element string }

// A queuePush is the push of one element.
type queuePush struct {
	driver.Timing
	queueItem
	// priority is zero if the queue is first in, first out. Otherwise the lowest priority is popped first.
	priority int
}

// A queuePop is a command that takes up to count elements of a key. Its outcome is Rejected only after CLIENT UNBLOCK
// ERROR.
type queuePop struct {
	driver.Timing
	text  string
	keys  []string
	count int
	moves bool
	taken []queueItem
	// address is the port to which it was sent, and node is the [driver.Node.Address] of that port's node.
	address, node string
	// inPipeline is set if it was sent behind other commands.
	inPipeline bool
	// readsEachKey is set if it takes elements from all of its keys, and not only from the first that has any.
	readsEachKey bool
	// isFinal is set if it stands for the elements that were left at the end.
	isFinal bool

	waits   bool
	timeout time.Duration // zero for none
	driver.WaitControl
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
	c.violations = append(c.violations, driver.NewViolation(rule, at, format, args...))
}

// checkTaken requires that each element of a reply was pushed before, and is in no other reply.
func (c *queueCheck) checkTaken(pop *queuePop) {
	perKey := map[string]int{}
	for _, item := range pop.taken {
		perKey[item.key]++
		switch push, other := c.pushOf[item], c.takerOf[item]; {
		case push == nil || !push.MayHaveRun() || pop.Precedes(push.Timing):
			c.failf(QueuesDeliverOnce, pop.Ended, "%s returned %s from %s, to which it had not been pushed", pop.text, item.element, item.key)
		case other != nil:
			c.failf(QueuesDeliverOnce, pop.Ended, "both %s and %s returned %s", other.text, pop.text, item.element)
		case perKey[item.key] > pop.count:
			c.failf(QueuesDeliverOnce, pop.Ended, "%s returned more than %d elements", pop.text, pop.count)
		}
		c.takerOf[item] = pop
	}
}

// releasedInTime reports whether the wait of a pop was ended before any element could have arrived in one of its queues.
func (c *queueCheck) releasedInTime(pop *queuePop) bool {
	arrivedEarlier := func(push *queuePush) bool {
		return push.MayHaveRun() && push.Began < pop.ReleasedAt && slices.Contains(pop.keys, push.key)
	}
	return pop.ReleasedAt > 0 && !slices.ContainsFunc(c.pushes, arrivedEarlier)
}

// checkMoved requires that the destination has exactly the elements that were moved.
func (c *queueCheck) checkMoved() {
	for i, element := range c.moved {
		isIt := func(push *queuePush) bool { return push.element == element && push.MayHaveRun() }
		if !slices.ContainsFunc(c.pushes, isIt) || slices.Index(c.moved, element) < i {
			c.failf(QueuesDeliverOnce, c.healedAt, "the destination has a copy of %s that was not pushed", element)
		}
	}
	for _, push := range c.pushes {
		taker, moved := c.takerOf[push.queueItem], slices.Contains(c.moved, push.element)
		if taker != nil && taker.moves != moved {
			c.failf(QueuesDeliverOnce, taker.Ended, "%s returned %s; the destination has it: %v", taker.text, push.element, moved)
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
	return push.key == other.key && push.Precedes(other.Timing)
}

// checkOrder requires that a pop has left no element that it should have taken. Only an element that was in its queue
// throughout the pop counts, because a timeout need not have found all keys empty at one moment (docs/start/guarantees.md).
func (c *queueCheck) checkOrder(pop *queuePop) {
	for i, item := range pop.taken {
		for _, later := range pop.taken[i+1:] {
			if c.pushOf[later].isAheadOf(c.pushOf[item]) {
				c.failf(QueuesKeepOrder, pop.Ended, "%s returned %s before %s", pop.text, item.element, later.element)
			}
		}
	}
	for _, push := range c.pushes {
		mayTakeFirst := func(other *queuePop) bool { return !pop.Precedes(other.Timing) }
		if !pop.OK() || !push.OK() || !slices.Contains(pop.keys, push.key) || slices.ContainsFunc(c.possibleTakers(push), mayTakeFirst) {
			continue
		}
		if c.shouldHaveTaken(pop, push) {
			c.failf(QueuesKeepOrder, pop.Ended, "%s returned %v, although %s was in %s", pop.text, pop.taken, push.element, push.key)
		}
	}
}

// shouldHaveTaken reports whether a pop must have returned an element, given that no other command took the element
// before the pop ended.
func (c *queueCheck) shouldHaveTaken(pop *queuePop, push *queuePush) bool {
	present, sameKey := push.Precedes(pop.Timing), 0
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
	unblocked := pop.Unblock.MayHaveRun() && pop.Unblock.Began < pop.Ended
	switch {
	case pop.Outcome == driver.Rejected && !(unblocked && pop.UnblockWithError):
		c.failf(driver.WaitsEnd, pop.Ended, "%s was unblocked with an error that nobody had asked for", pop.text)
	case pop.OK() && len(pop.taken) == 0 && !(unblocked && !pop.UnblockWithError) && !c.mayTimeOut(pop):
		c.failf(driver.WaitsEnd, pop.Ended, "%s timed out after %v", pop.text, pop.Ended-pop.Began)
	case len(pop.taken) > 0 && c.releasedInTime(pop):
		c.failf(driver.WaitsEnd, pop.Ended, "%s returned %v, which was pushed after its wait had been ended", pop.text, pop.taken)
	}
}

func (c *queueCheck) mayTimeOut(pop *queuePop) bool {
	if pop.timeout == 0 {
		return false
	}
	wait := driver.Period{From: pop.Began, To: pop.Ended}
	return wait.Length() >= pop.timeout || c.Excuses(exempt.DrainedPop, c.wasDrained(pop)) ||
		c.Excuses(exempt.FastTimers, wait.Length()+c.faults.ClockGain(wait) >= pop.timeout)
}

// wasDrained reports whether a stopping node may have let a pop time out early. The rule is in the section "Draining clients" of
// docs/reference/limits.md. A node that has crashed sends no reply.
func (c *queueCheck) wasDrained(pop *queuePop) bool {
	isStop := func(f driver.Fault) bool { return f.Effect == driver.Down }
	return pop.inPipeline && slices.ContainsFunc(c.faults.Of(pop.node, driver.Period{From: pop.Ended, To: pop.Ended}), isStop)
}

// checkStuck requires that a healed cluster leaves no client blocked while one of its queues has an element.
func (c *queueCheck) checkStuck(pop *queuePop) {
	for _, push := range c.pushes {
		until := pop.Ended
		for _, taker := range c.possibleTakers(push) {
			until = min(until, taker.Began)
		}
		since := max(pop.Began, push.Ended, c.healedAt)
		if push.OK() && slices.Contains(pop.keys, push.key) && until-since > driver.RecoveryTime {
			c.failf(driver.WaitsEnd, until, "%s stayed blocked for %v while %s was in %s", pop.text, until-since, push.element, push.key)
		}
	}
}

// strictOrderTime is how long waiters certainly keep their order, even after a fault. The shortest relevant timeout is
// the 500 ms that a new leader waits for blocked clients to return, and its clock may be 20% fast.
const strictOrderTime = 400 * time.Millisecond

// checkOvertaken requires that no client that blocked after first was served while first was still waiting.
func (c *queueCheck) checkOvertaken(first *queuePop) {
	if first.ParkedAt == 0 || (first.Outcome != driver.Succeeded && first.Outcome != driver.Rejected) {
		return
	}
	waitedUntil := first.Unblock.Began
	if len(first.taken) > 0 {
		waitedUntil = c.pushOf[first.taken[0]].Began
		if first.Unblock.MayHaveRun() {
			waitedUntil = min(waitedUntil, first.Unblock.Began)
		}
	}
	for _, pop := range c.pops {
		if len(pop.taken) == 0 || pop.Began < first.ParkedAt || pop.Ended > waitedUntil {
			continue
		}
		item := pop.taken[0]
		overtakes := pop.ParkedAt > 0 && pop.ParkedAt < c.pushOf[item].Began && slices.Contains(first.keys, item.key)
		if overtakes && !c.mayBeOvertaken(first, pop.Ended) {
			c.failf(WaitersServedInOrder, pop.Ended, "%s received %s, although %s had blocked earlier", pop.text, item.element, first.text)
		}
	}
}

// mayBeOvertaken reports whether a later client may have been served before a waiter, by a given time.
func (c *queueCheck) mayBeOvertaken(first *queuePop, at time.Duration) bool {
	duringWait := func(p driver.Period) bool { return p.From < at && first.Began < p.To }
	mayBeAbsent := at > first.Began+strictOrderTime && !c.calm.Covers(first.Began, at)
	return c.Excuses(exempt.SkippedWaiter, mayBeAbsent || slices.ContainsFunc(c.refusals[first.address], duringWait)) ||
		c.Excuses(exempt.MovedWaiter, slices.ContainsFunc(first.keys, func(key string) bool { return c.mayHaveFollowed(first, key, at) }))
}

// mayHaveFollowed reports whether a waiter may have followed a key to another partition, which moved before a given time.
func (c *queueCheck) mayHaveFollowed(waiter *queuePop, key string, before time.Duration) bool {
	const noticeTime = 2 * time.Second // how long a healthy node may take to learn of a move
	isNews := func(moved time.Duration) bool {
		isRecent := moved > waiter.Began-noticeTime
		return moved < before && (isRecent || len(c.faults.Of(waiter.node, driver.Period{From: moved, To: waiter.Began})) > 0)
	}
	duringWait := func(at time.Duration) bool { return waiter.Began < at && at < waiter.Ended }
	return slices.ContainsFunc(c.keyMoves[key], isNews) && slices.ContainsFunc(c.waiterMoves[key], duringWait)
}
