package pubsub

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// The feeds of the partitions arrive independently, and a [store.MessageOrder] says how to merge them. A cursor keeps its
// batch until every message in it has had its turn, and acknowledges the batch only then.
//
// Under an exact selection, [store.Omitted] events stand for the messages of other channels and for the ends of rounds. They
// never wait, so other traffic cannot hold up a quiet subscriber. Instead, each message waits for the earlier rounds.

// accept takes a batch of messages, and delivers all messages that need not wait any longer.
func (a *Actor) accept(ctx actors.Context, c *cursor, events []store.Event) {
	c.pending, c.pendingSince = events, a.now
	c.receivers = make([]uint64, 0, len(events))
	if len(events) == 0 {
		a.follow(ctx, c, false)
		return
	}
	c.eager = false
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
	if a.config.Exact {
		a.fetchBlockers(ctx)
	}
}

// fetchBlockers asks for the batches that pending messages wait for. A leader would not send them by itself if they have
// no selected message.
func (a *Actor) fetchBlockers(ctx actors.Context) {
	for _, c := range a.pending {
		for other := range a.blockers(c) {
			if len(other.pending) == 0 && !other.eager {
				other.eager = true
				a.follow(ctx, other, other.asked)
			}
		}
	}
}

func (a *Actor) deliverNext(ctx actors.Context, c *cursor) {
	e := &c.pending[0]
	switch {
	case e.Kind == store.Omitted:
		a.passRound(c, e.Order)
	case e.Notification:
		a.deliver(c, e)
	case e.Kind != store.OrderEnd:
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

// passRound notes the end of a round that the feed of c has omitted. The order may be nil.
func (a *Actor) passRound(c *cursor, order *store.MessageOrder) {
	if order == nil {
		return
	}
	next := order.Round
	next.Round++
	if c.nextRound.Compare(next) < 0 {
		c.nextRound = next
	}
	for _, p := range order.Partitions {
		if p < len(a.messages) && a.messages[p].expectedRound.Compare(next) < 0 {
			a.messages[p].expectedRound = next
		}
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

// blocker returns the first of [Actor.blockers], or nil.
func (a *Actor) blocker(c *cursor) *cursor {
	for other := range a.blockers(c) {
		return other
	}
	return nil
}

// blockers yields the cursors that may have yet to deliver something before the next event of c.
func (a *Actor) blockers(c *cursor) iter.Seq[*cursor] {
	return func(yield func(*cursor) bool) {
		if a.eachPredecessor(c, yield) && a.config.Exact {
			a.eachEarlierRound(c, yield)
		}
	}
}

// eachPredecessor yields the cursors that have yet to reach a place which the next event of c names. It returns false if
// yield does.
func (a *Actor) eachPredecessor(c *cursor, yield func(*cursor) bool) bool {
	order := c.nextOrder()
	if order == nil {
		return true
	}
	for _, at := range order.After {
		if other := a.relevant(c, at.Partition); other != nil && !other.hasDelivered(raft.Stamp(at.Stamp)) && !yield(other) {
			return false
		}
	}
	for _, partition := range order.Partitions {
		if other := a.relevant(c, partition); other != nil && !other.hasReached(order.Round, c.pending[0].Rank) && !yield(other) {
			return false
		}
	}
	return true
}

// eachEarlierRound yields the cursors that may still have a message of a round that precedes the next event of c.
func (a *Actor) eachEarlierRound(c *cursor, yield func(*cursor) bool) {
	if e := &c.pending[0]; e.Kind == store.Omitted || e.Notification {
		return
	}
	for p, other := range a.messages {
		hasRounds := other.nextRound.Compare(other.expectedRound) < 0
		if hasRounds && a.relevant(c, p) != nil && !a.isPastRoundsBefore(other, c.round()) && !yield(other) {
			return
		}
	}
}

// isPastRoundsBefore reports whether c is known to have no message of an earlier round left. That also holds if its next
// message waits for a cursor that is past those rounds: they had locked their partitions before that message was
// published. Without this rule, the two cursors could wait for each other.
func (a *Actor) isPastRoundsBefore(c *cursor, round store.StepID) bool {
	for range a.messages {
		if c == nil || c.state == guessed {
			break
		}
		if c.round().Compare(round) >= 0 {
			return true
		}
		var predecessor *cursor
		a.eachPredecessor(c, func(other *cursor) bool {
			predecessor = other
			return false
		})
		c = predecessor
	}
	return false
}

// nextOrder returns what the next event of c waits for, or nil.
func (c *cursor) nextOrder() *store.MessageOrder {
	if len(c.pending) == 0 || c.pending[0].Kind == store.Omitted {
		return nil
	}
	return c.pending[0].Order
}

// round returns the earliest round of which c may still have a message.
func (c *cursor) round() store.StepID {
	if order := c.nextOrder(); order != nil && len(order.Partitions) > 0 {
		return order.Round
	}
	return c.nextRound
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
func (c *cursor) hasReached(round store.StepID, rank uint32) bool {
	if c.state == guessed {
		return false
	}
	if round.Compare(c.nextRound) < 0 {
		return true
	}
	next := c.nextOrder()
	return next != nil && next.Round == round && c.pending[0].Rank >= rank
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
