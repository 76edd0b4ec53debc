package pubsub

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft"
)

// The feeds of the partitions arrive independently, and a [kv.MessageOrder] says how to merge them. A cursor keeps its
// batch until every message in it has had its turn, and acknowledges the batch only then.

// accept takes a batch of messages, and delivers all messages that need not wait any longer.
func (a *Actor) accept(ctx actors.Context, c *cursor, events []kv.Event) {
	c.pending, c.pendingSince = events, a.now
	c.receivers = make([]uint64, 0, len(events))
	if len(events) == 0 {
		a.follow(ctx, c, false)
		return
	}
	a.pending = append(a.pending, c)
	a.deliverPending(ctx)
}

// deliverPending lets the cursors take turns until each has finished its batch or waits for a batch of another cursor.
func (a *Actor) deliverPending(ctx actors.Context) {
	for moved := true; moved; {
		moved = false
		for _, c := range a.pending {
			for len(c.pending) > 0 && !a.awaitsGroups(c) && a.blocker(c) == nil {
				a.deliverNext(ctx, c)
				moved = true
			}
		}
	}
	a.pending = slices.DeleteFunc(a.pending, func(c *cursor) bool { return len(c.pending) == 0 })
}

func (a *Actor) deliverNext(ctx actors.Context, c *cursor) {
	e := &c.pending[0]
	switch {
	case e.Notification:
		a.deliver(c, e)
	case e.Kind != kv.OrderEnd:
		c.receivers = append(c.receivers, a.deliver(c, e))
	case e.Order != nil:
		c.nextRound = e.Order.Round
		c.nextRound.Round++
		a.reachLayout(c, e.Order.Layout)
	}
	c.delivered = max(c.delivered, raft.Stamp(e.Ends))
	c.pending, c.pendingSince = c.pending[1:], a.now
	if len(c.pending) == 0 {
		c.pending = nil
		a.follow(ctx, c, false)
	}
}

// awaitsGroups reports whether the next event of c has to wait for the feeds of groups that the map lacks.
func (a *Actor) awaitsGroups(c *cursor) bool {
	order := c.pending[0].Order
	if order == nil || order.Layout.Number == 0 {
		return false
	}
	a.learnLayout(order.Layout)
	return order.Layout.Span() > len(a.messages)
}

// blocker returns a cursor that has yet to deliver something before the next event of c, or nil.
func (a *Actor) blocker(c *cursor) *cursor {
	e := &c.pending[0]
	if e.Order == nil {
		return nil
	}
	for _, at := range e.Order.After {
		if other := a.relevant(c, at.Partition); other != nil && !other.hasDelivered(raft.Stamp(at.Stamp)) {
			return other
		}
	}
	for _, partition := range e.Order.Partitions {
		if other := a.relevant(c, partition); other != nil && !other.hasReached(e.Order.Round, e.Rank) {
			return other
		}
	}
	return nil
}

// relevant returns the cursor of a partition if the messages of c have to wait for it. It returns nil for c's own
// partition, and for a cursor on which no subscriber relies.
func (a *Actor) relevant(c *cursor, partition int) *cursor {
	if partition == c.feed.Partition || partition >= len(a.messages) || !a.needsMessages(partition) {
		return nil
	}
	if other := a.messages[partition]; other.state == following || other.state == guessed {
		return other
	}
	return nil
}

// hasDelivered reports whether c has no message up to a stamp left to deliver. Messages before a guessed position are
// older than the subscriptions, so they count as delivered.
func (c *cursor) hasDelivered(stamp raft.Stamp) bool {
	if c.state == guessed {
		return stamp < c.at.Stamp
	}
	return stamp <= c.delivered
}

// hasReached reports whether c has delivered everything that precedes a message of a round.
func (c *cursor) hasReached(round kv.StepID, rank uint32) bool {
	if c.state == guessed {
		return false
	}
	if round.Compare(c.nextRound) < 0 {
		return true
	}
	if len(c.pending) == 0 {
		return false
	}
	next := &c.pending[0]
	return next.Order != nil && next.Order.Round == round && next.Rank >= rank
}

// hasWaitedTooLong reports whether the next event of c should stop waiting. The earlier message may lie behind a burst
// of notifications, so the wait continues while the feed that it ultimately depends on advances.
func (a *Actor) hasWaitedTooLong(c *cursor) bool {
	if waited := a.now - c.pendingSince; waited <= maxSilence || waited > maxCatchUp {
		return waited > maxCatchUp
	}
	for range a.messages {
		c = a.blocker(c)
		if c == nil {
			break
		}
		if len(c.pending) == 0 {
			return a.now-c.pendingSince > maxSilence
		}
	}
	return true
}

// giveUpBlocker ends a wait that has lasted too long. It closes the subscribers that would otherwise receive messages
// out of order.
func (a *Actor) giveUpBlocker(ctx actors.Context, c *cursor) {
	blocker := a.blocker(c)
	if a.awaitsGroups(c) {
		blocker = c
	}
	if blocker == nil {
		return
	}
	p, waited := blocker.feed.Partition, (a.now - c.pendingSince).Truncate(time.Second)
	err := fmt.Errorf("%w: a message has waited for %v for an earlier message of partition %d", ErrLost, waited, p)
	a.abandon(ctx, blocker, err)
}

// abandon closes the subscribers that rely on a cursor of messages, and stops it.
func (a *Actor) abandon(ctx actors.Context, c *cursor, err error) {
	a.loseSubscribers(err)
	a.loseShardSubscribers(c.feed.Partition, err)
	a.stop(ctx, c)
}
