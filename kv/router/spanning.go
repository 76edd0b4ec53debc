package router

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// To a router the coordinator is one more partition, which the nodes of partition 0 hold. It gets the calls whose keys
// lie in several partitions.

// Everywhere, as [Call.Partition], runs the keyless operations of a call on all partitions together. That works for
// [store.Size], [store.Clear] and [store.Swap]. It also works for [store.Scan] and [store.RandomKey], which are then not atomic. Such a
// scan returns the keys of all partitions in their order, and may continue under any layout.
const Everywhere = store.AllPartitions

// partitionOfAll returns the partition of all keys of some operations: [Everywhere] if there are several, and -1 if
// there are no keys.
func partitionOfAll(ops []store.Op, l *ring.Layout) int {
	number := -1
	for i := range ops {
		for key := range ops[i].Keys() {
			of := l.Locate(key)
			if number >= 0 && of != number {
				return Everywhere
			}
			number = of
		}
	}
	return number
}

// MaySpan reports whether a cluster runs calls across partitions, or is new and about to. Until then they wait.
func MaySpan(m wire.ClusterMap) bool {
	return m.Level >= store.KeyspaceLevel || (m.Level == store.FirstLevel && m.Elastic())
}

// maxSpanningScripts limits how many scripts an actor remembers as having used undeclared keys of another partition.
const maxSpanningScripts = 4096

// spanningTime is how long an actor remembers such a script. A rule may have brought its keys together since, or only few
// of its calls may need other partitions.
const spanningTime = 5 * time.Second

// scriptsOf identifies the scripts of a call, together with the slot of its first key.
func scriptsOf(c *Call) (id uint64) {
	for i := range c.Ops {
		if c.Ops[i].IsScript() {
			id += hash(c.Ops[i].Value)
		}
	}
	return id + uint64(ring.Slot(c.Ops[0].Key))
}

// hasSpannedBefore reports whether the scripts of a call have needed the coordinator recently. It is false for
// calls whose order depends on their partition.
func (a *Actor) hasSpannedBefore(c *Call) bool {
	if len(a.spanningScripts) == 0 || a.hasOnePartition() {
		return false
	}
	return (c.Ordered || !c.ByPartition) && store.HasScript(c.Ops) && a.now < a.spanningScripts[scriptsOf(c)]
}

// needsCoordinator reports whether the results of a call say that its script was undone, because it used a key of
// another partition. That is the final outcome of its serial.
func (c *Call) needsCoordinator(results []store.Result) bool {
	a := c.actor
	mayMove := c.home != a.coordinator && a.maps.current.Level >= store.KeyspaceLevel
	return mayMove && store.HasScript(c.Ops) && store.UsesOtherPartition(results)
}

// moveToCoordinator makes the coordinator the home of a call that is in no queue.
func (a *Actor) moveToCoordinator(c *Call) {
	a.note(markScriptSpans)
	if a.spanningScripts == nil || len(a.spanningScripts) >= a.config.Scale.Count(maxSpanningScripts) {
		a.spanningScripts = map[uint64]time.Duration{}
	}
	a.spanningScripts[scriptsOf(c)] = a.now + spanningTime
	c.layout = a.layout.Number
	c.moveHome(a.coordinator)
}

// Unreachable reports whether no leader of a partition has answered for a while. It keeps the search for a leader
// running.
func (a *Actor) Unreachable(partition int) bool {
	return partition < len(a.partitions) && a.partitions[partition].isUnreachable()
}

// lacksLeader is [partition.isUnreachable] without the search.
func (p *partition) lacksLeader() bool { return p.leader == 0 && p.searchedLong }

func (p *partition) isUnreachable() bool {
	if !p.lacksLeader() {
		return false
	}
	p.wantedUntil = p.actor.now + p.actor.config.Resend
	p.markDirty()
	return true
}

// retryBlocked handles the answer that a call has met a lock, or needs a partition that the coordinator cannot reach.
// The call is resent after a pause, which delays no other call. A batch is first split into its members.
func (p *partition) retryBlocked(from actors.NodeID, c *Call) {
	a := p.actor
	a.note(markBlocked)
	c.obstacle = locked
	if p == a.coordinator && c.blockedAt == 0 {
		c.blockedAt = a.now
	}
	switch {
	case !c.isWith(from):
	case !c.isBatch() && c.isBlockedTooLong():
		c.moveTo(expiring)
		a.timers.set(&c.deadline, c, a.now)
	case !c.isBatch() && p.wouldEndInDoubt(c):
		c.moveTo(expiring)
	case !c.isBatch():
		p.retryAfterPause(c)
	case !c.write:
		a.disband(c.batch)
	default:
		c.void()
		p.retry(c)
	}
}

// isBlockedTooLong reports whether the coordinator has been returning a call for the whole default timeout. The deadline
// does not show that, because it moves whenever the call waits for a round that makes progress.
func (c *Call) isBlockedTooLong() bool {
	hasDefaultTimeout := c.Timeout <= 0 && c.ticket == nil && c.deadline.list != nil
	return hasDefaultTimeout && c.blockedAt != 0 && c.actor.now-c.blockedAt >= c.actor.config.Timeout
}

// wouldEndInDoubt reports whether a write that keeps meeting a lock would still be waiting at the leader at its deadline.
// If it is not sent again, it is known to have had no effect.
func (p *partition) wouldEndInDoubt(c *Call) bool {
	a := p.actor
	if !c.write || c.ticket != nil || c.deadline.list == nil || p == a.coordinator {
		return false
	}
	left := time.Duration(c.deadline.tick)*tick - a.now
	return c.refusals > 1 && c.failureCode() == Unavailable && left < a.config.Resend*3/4
}

// retryAfterPause sends a call again after a pause, which delays no other call.
func (p *partition) retryAfterPause(c *Call) {
	a := p.actor
	c.moveTo(awaitingLock)
	if p.blockedPause.list == nil {
		a.timers.set(&p.blockedPause, blockedTimer{p}, a.now+a.config.Silence/4)
	}
}

type blockedTimer struct{ partition *partition }

func (t blockedTimer) expire(actors.Context) {
	for p := t.partition; p.queues[awaitingLock].first != nil; {
		p.retry(p.queues[awaitingLock].first.value)
	}
}
