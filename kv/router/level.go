package router

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
)

// A call waits in awaitingLevel while the cluster lacks its feature level. The map gets a new level first, and the
// partitions get it only when the map is on the disks of all members. That takes as long as any member is down, so a
// call that waits for the level must not delay other calls.

// isPremature reports whether c needs a feature level that not all members are known to have. A leader of an older
// release would log the command and reject it as invalid, and another copy could still run later.
func (a *Actor) isPremature(c *Call) bool {
	level := a.maps.current.Level
	return level < store.Level && (c.neededLevel() > max(level, store.FirstLevel) || (c.partition == a.coordinator && level < store.KeyspaceLevel))
}

// holdBack keeps a premature call until the next map, which is asked for soon.
func (a *Actor) holdBack(c *Call) {
	c.moveTo(awaitingLevel)
	a.maps.doubted = a.maps.doubted || a.exceedsKeyLimit(c)
	if a.maps.upgrade.list == nil {
		a.timers.set(&a.maps.upgrade, upgradeTimer{a}, a.now+a.config.Silence/2)
	}
}

// exceedsKeyLimit reports whether c has a key that is too long for the level of the map. Such a call waits only for a fresh map,
// because an application treats the limit as it treats any other. The first level of a new cluster is about to rise.
func (a *Actor) exceedsKeyLimit(c *Call) bool {
	m := &a.maps.current
	if m.Level >= store.LimitsLevel || (m.Level <= store.FirstLevel && m.Elastic()) {
		return false
	}
	for i := range c.Ops {
		if c.Ops[i].HasLongKey() {
			return true
		}
	}
	return false
}

type upgradeTimer struct{ actor *Actor }

func (u upgradeTimer) expire(ctx actors.Context) { u.actor.askForMap(ctx) }

// handlePremature handles the answer that the partition has yet to reach the feature level of a call. The call gives up
// its serial if it can or must, because an open serial eventually stops all later writes of the write session.
func (p *partition) handlePremature(from actors.NodeID, c *Call) {
	a := p.actor
	c.obstacle = premature
	if c.isPiece() && p.sendWhole(c.whole) {
		return
	}
	if !c.isWith(from) {
		return
	}
	a.note(markPremature)
	switch {
	case c.isPiece() || c.upload != nil: // an upload has a write session of its own
		p.retryAfterPause(c)
	case c.failureCode() == Unavailable:
		a.restartPremature(c)
	case c.batch == nil && !c.session.isHeldUpBy(c.serial, a.config.Scale): // voiding costs an entry of the log
		p.retryAfterPause(c)
	default:
		c.void()
		c.belowLevel = true
		p.retry(c)
	}
}

// restartPremature restarts a premature call whose request can never run. A batch is split, because some of its members
// may not need the level.
func (a *Actor) restartPremature(c *Call) {
	if c.isBatch() {
		c.batch.refusal = batchLacksLevel
		a.disband(c.batch)
		return
	}
	a.restart(c, lacksLevel)
}
