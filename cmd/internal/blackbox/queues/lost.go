package queues

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// checkLost requires that an element leaves its queue unseen only through a pop whose outcome is unknown. The manual says
// that "an element is lost if the client or its node dies between the pop and the reply", unless the pop moves it. Each lost
// element needs a pop that can have taken it, and that has room for it.
func (c *queueCheck) checkLost() {
	m := lossMatching{queueCheck: c, blamed: map[popRoom][]*queuePush{}}
	for _, push := range c.pushes {
		isLost := c.takerOf[push.queueItem] == nil && (push.OK() || slices.Contains(c.moved, push.element))
		if isLost && !m.blame(push, map[popRoom]bool{}) {
			c.failf(QueuesDeliverOnce, push.Ended, "%s left %s, but no command returned it, and no command with an unknown outcome "+
				"can have taken it beside the other lost elements", push.element, push.key)
		}
	}
}

// A lossMatching assigns lost elements to pops.
type lossMatching struct {
	*queueCheck
	blamed map[popRoom][]*queuePush
}

// A popRoom holds as many elements as its pop may take. The key is empty unless the pop reads each of its keys.
type popRoom struct {
	pop *queuePop
	key string
}

// blame finds a pop for an element, and may give other elements to other pops for that. It tries each room only once.
func (m lossMatching) blame(push *queuePush, tried map[popRoom]bool) bool {
	for _, pop := range m.silentTakers(push) {
		room := popRoom{pop: pop}
		if pop.readsEachKey {
			room.key = push.key
		}
		if tried[room] {
			continue
		}
		tried[room] = true
		if len(m.blamed[room]) < pop.count {
			m.blamed[room] = append(m.blamed[room], push)
			return true
		}
		for i, other := range m.blamed[room] {
			if m.blame(other, tried) {
				m.blamed[room][i] = push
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
		hasEnded := c.calm && !c.slowStart && push.Began > pop.Ended+calmAfterlife
		if isSilent && !c.releasedInTime(pop) && !hasEnded && !c.wasGoneBefore(push, pop) {
			pops = append(pops, pop)
		}
	}
	return pops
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
