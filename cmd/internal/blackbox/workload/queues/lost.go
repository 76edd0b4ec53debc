package queues

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// checkLost requires that an element disappears from its queue only through a pop whose outcome is unknown. The manual
// says that "an element is lost if the client or its node dies between the pop and the reply", unless the pop moves it.
// Each lost element must be matched with a pop that can have taken it, and no pop with more elements than its count.
func (c *queueCheck) checkLost() {
	m := lossMatching{queueCheck: c, blamed: map[popSlot][]*queuePush{}}
	for _, push := range c.pushes {
		isLost := c.takerOf[push.queueItem] == nil && (push.OK() || slices.Contains(c.moved, push.element))
		if isLost && !m.blame(push, map[popSlot]bool{}) {
			c.failf(QueuesDeliverOnce, push.Ended, "%s left %s, but no command returned it, and no command with an unknown outcome "+
				"can have taken it beside the other lost elements", push.element, push.key)
		}
	}
}

// A lossMatching assigns lost elements to pops.
type lossMatching struct {
	*queueCheck
	blamed map[popSlot][]*queuePush
}

// A popSlot is the capacity of a pop to explain lost elements. A pop that reads each of its keys has one slot per key.
// Other pops have one slot, whose key is empty.
type popSlot struct {
	pop *queuePop
	key string
}

// blame assigns a lost element to a pop, and reports whether that was possible. It searches for an augmenting path, so
// it may reassign other elements. It tries each slot only once.
func (m lossMatching) blame(push *queuePush, tried map[popSlot]bool) bool {
	for _, pop := range m.silentTakers(push) {
		slot := popSlot{pop: pop}
		if pop.readsEachKey {
			slot.key = push.key
		}
		if tried[slot] {
			continue
		}
		tried[slot] = true
		if len(m.blamed[slot]) < pop.count {
			m.blamed[slot] = append(m.blamed[slot], push)
			return true
		}
		for i, other := range m.blamed[slot] {
			if m.blame(other, tried) {
				m.blamed[slot][i] = push
				return true
			}
		}
	}
	return false
}

// calmAfterlife is how long a pop can still take effect after its client has left, if there are no faults.
const calmAfterlife = time.Second

// silentTakers returns the pops that may have taken an element without returning it.
func (c *queueCheck) silentTakers(push *queuePush) (pops []*queuePop) {
	if c.isBehindLeftover(push) {
		return nil
	}
	moved := slices.Contains(c.moved, push.element)
	for _, pop := range c.pops {
		isSilent := pop.Outcome == driver.Unknown && pop.moves == moved && slices.Contains(pop.keys, push.key)
		if isSilent && !c.releasedInTime(pop) && !c.wasGoneBefore(push, pop) && !c.hasEnded(pop, push.Began) {
			pops = append(pops, pop)
		}
	}
	return pops
}

// hasEnded reports whether a pop with an unknown outcome can no longer take effect at a given time.
func (c *queueCheck) hasEnded(pop *queuePop, at time.Duration) bool {
	end := pop.Ended + calmAfterlife
	return at > end && c.calm.Covers(pop.Began, end)
}

// isBehindLeftover reports whether another element was ahead of an element from its push until the end of the run.
func (c *queueCheck) isBehindLeftover(push *queuePush) bool {
	return slices.ContainsFunc(c.pushes, func(other *queuePush) bool {
		taker := c.takerOf[other.queueItem]
		return taker != nil && taker.isFinal && other.Precedes(push.Timing) && other.isAheadOf(push)
	})
}

// wasGoneBefore reports whether a reply shows that an element had left its queue before a pop began.
func (c *queueCheck) wasGoneBefore(push *queuePush, pop *queuePop) bool {
	return push.OK() && slices.ContainsFunc(c.pops, func(witness *queuePop) bool {
		return witness.Precedes(pop.Timing) && slices.Contains(witness.keys, push.key) && c.shouldHaveTaken(witness, push)
	})
}
