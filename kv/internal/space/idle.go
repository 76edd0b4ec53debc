package space

import (
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
)

// idleness tracks whether a node is idle, and what it could free then.
type idleness struct {
	tickBytes int64 // how much logs and states have changed since the last tick
	ticks     int   // the number of consecutive ticks in which little has changed

	// These fields cover the time since the last plan with [Plan.Shrunk].
	peakBytes  int64 // the greatest size of logs and states together
	churnBytes int64 // the sum of tickBytes

	peakDataBytes int64 // the greatest size of the states since the node was last idle for longIdleTicks ticks
}

const (
	// A node is idle after idleAfter quiet ticks. A tick is quiet if its changes are below 1/idlePart of what the node
	// could free.
	idleAfter = 8
	idlePart  = 256
	// longIdleTicks is how many quiet ticks must pass before a node frees what its next writes would need again: the
	// memory of logs and garbage. A load that comes in bursts would otherwise pay for that after each pause.
	longIdleTicks = 80
	// maxIdleTickBytes limits the changes in a quiet tick, unless data was deleted. Otherwise a large node would count a
	// steady load as idle, and its passes would multiply the cost of each write.
	maxIdleTickBytes = 256 << 10
	// maxIgnoredBytes is the most that an idle node does not bother to free.
	maxIgnoredBytes = 4 << 20
)

// reclaimIfIdle begins a pass on an idle node that stores a quarter more than its data, as after many deletions, or
// whose logs take that much memory. It also lets the process return the memory of deleted data, and the garbage that a
// burst of writes has left.
func (p *Planner) reclaimIfIdle() {
	idle, l := &p.idleness, &p.ledger
	held := l.data + l.log
	idle.peakBytes = max(idle.peakBytes, held)
	idle.peakDataBytes = max(idle.peakDataBytes, l.data)
	idle.churnBytes += idle.tickBytes
	obsolete, unused := l.reclaimable()-l.grown, max(idle.peakBytes-held, idle.churnBytes)
	idle.ticks++
	if idle.tickBytes > max(min(max(obsolete, unused)/idlePart, maxIdleTickBytes), l.deleted/idlePart) {
		idle.ticks = 0
	}
	idle.tickBytes = 0
	if idle.ticks < idleAfter || p.reclaimer.pass != nil {
		return
	}

	least := int64(min(p.config.GenerationBytes/4, maxIgnoredBytes))
	if l.Capacity > 0 {
		least = min(least, l.Capacity/16)
	}
	isLongIdle := idle.ticks >= longIdleTicks
	if isLongIdle {
		idle.peakDataBytes = l.data
	} else { // a log that a snapshot has shortened grows again with the next writes
		unused = min(idle.peakBytes-held, idle.peakDataBytes-l.data)
	}
	if unused >= max(least, idle.peakBytes/8) {
		idle.peakBytes, idle.churnBytes, p.plan.Shrunk = held, 0, true
	}
	// New data takes space twice while it moves from the journal to snapshots.
	ample := isLongIdle && p.plan.Status.State == wire.DiskOK
	enough := max(least, l.data/4)
	worthwhile := obsolete >= enough || (ample && l.log >= enough)
	if worthwhile && p.mayBeginPass() {
		p.beginPass(Idle, func(u peer.DiskUse) bool { return u.Log-u.Growth > u.Next/8 || (ample && u.Log > u.Next/8) })
	}
}
