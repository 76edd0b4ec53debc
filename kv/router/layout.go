package router

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A router routes by the newest [ring.Layout] that it has seen, which may be outdated. That is safe, because a store
// answers [store.Misplaced] unless it owns the keys. The answer is the final outcome of a serial, and brings the store's
// layout. A write is repeated at its old partition until it has an answer, so write sessions never move.

// Map returns the newest cluster map, with the newest layout. It must not be changed.
func (a *Actor) Map() *wire.ClusterMap { return &a.maps.current }

// hasOnePartition reports whether partition 0 holds all keys.
func (a *Actor) hasOnePartition() bool { return a.layout.Span() == 1 }

// learnLayout notes a committed layout, and routes by it once the map has its groups. It reports whether the routing
// has changed.
func (a *Actor) learnLayout(l ring.Layout) bool {
	newest := &a.maps.newestLayout
	if l.Number > newest.Number {
		*newest = l
	}
	if newest.Number <= a.layout.Number || newest.Span() > len(a.partitions) {
		return false
	}
	a.layout, a.maps.current.Layout = *newest, *newest
	if !a.layout.Changing() {
		a.spanningScripts = nil
	}
	a.raiseFloors(a.lastStamp) // a replica that is far behind may claim a key that was written elsewhere since
	return true
}

// handleMisplaced handles the verdict that a call has reached the wrong partition.
func (p *partition) handleMisplaced(ctx actors.Context, from actors.NodeID, c *Call, l ring.Layout) {
	a := p.actor
	a.note(markMisplaced)
	if a.learnLayout(l) && a.config.OnMap != nil {
		a.config.OnMap(a.maps.current)
	}
	why := misplaced
	switch {
	case l.Number > a.layout.Number:
		a.askForMapAt(ctx, from)
		why = lacksGroups
	case l.Number < a.layout.Number && c.attempt != nil:
		why = replicaBehind
	}
	switch {
	case c.isBatch():
		c.batch.refusal = why
		a.disband(c.batch)
	case c.ticket != nil:
		a.finish(c, errMoved)
	case why == misplaced && c.keyless() && c.Partition != Everywhere:
		c.Results = make([]store.Result, len(c.Ops))
		for i := range c.Results {
			c.Results[i].Code = store.Elsewhere
		}
		a.finish(c, nil)
	default:
		a.restart(c, why)
	}
}

// relocate gives a call its partition under the router's layout. The call has no request, and is in no partition's queue.
func (a *Actor) relocate(c *Call) {
	if c.layout == a.layout.Number {
		return
	}
	c.layout = a.layout.Number
	isPinned := c.batch != nil || c.ticket != nil || (c.keyless() && c.Partition != Everywhere)
	if isPinned {
		return
	}
	if p, err := a.locate(c); err == nil && p != c.home {
		c.moveHome(p)
	}
}

// moveHome changes the partition of a call that is in no partition's queue.
func (c *Call) moveHome(p *partition) {
	c.home.pending.remove(c)
	c.home, c.partition = p, p
	p.pending.add(c)
}

// assumedLayout returns the [store.Command.Assumes] of a call.
func (c *Call) assumedLayout() (assumes uint64) {
	switch {
	case c.partition == c.actor.coordinator:
		return 0
	case c.Partition == Everywhere:
		return c.layout + 1
	case !c.isBatch():
		return c.Assumes
	}
	for _, m := range c.batch.members {
		if member := m.call; member.Partition == Everywhere && (assumes == 0 || member.layout < assumes) {
			assumes = member.layout + 1
		}
	}
	return assumes
}
