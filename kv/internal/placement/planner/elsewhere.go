package planner

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// assignElsewhere finds other nodes for the replicas of one urgency that the goal's nodes have refused.
//
// A *stand-in* takes a missing copy, or the share of a node to which moves fail. It needs no change of the goal, so it works without
// balancing and in any zone, and the replica moves on as soon as it can. Other replicas are redirected by an exception.
func (a *assignment) assignElsewhere(t *task, urgency Urgency, mayEvict bool) {
	if urgency == Missing {
		for found := true; found && a.lacksCopy(t.Partition, t.result); {
			found = a.assignStandIn(t, Missing, mayEvict)
		}
		return
	}
	for _, refusal := range t.refusals {
		switch {
		case refusal.Urgency != urgency || !slices.Contains(t.coming, refusal.Node):
		case refusal.Cause == MovesHaveFailed && urgency == Required && a.assignStandIn(t, Required, mayEvict):
			t.coming = without(t.coming, refusal.Node)
		case a.redirect(t, refusal, mayEvict):
			t.coming, t.isRedirected = without(t.coming, refusal.Node), true
		}
	}
}

// lacksCopy reports whether some owners of the group p leave it with fewer copies than the goal has.
func (d *decision) lacksCopy(p int, owners []ring.NodeID) bool {
	lost := filter(d.going(p, owners), func(id ring.NodeID) bool { return d.isLost(p, id) })
	return len(owners)-len(lost) < len(d.Goal.OwnersOf(p))
}

// assignStandIn reports whether a node outside the goal has taken a replica. A zone of the goal is preferred. Another zone is for
// a missing copy, and only if that makes the group stronger.
func (a *assignment) assignStandIn(t *task, urgency Urgency, mayEvict bool) bool {
	p := t.Partition
	keepsZones := func(id ring.NodeID) bool {
		staying := filter(without(t.result, a.leaver(t.Group, t.result, id)), func(owner ring.NodeID) bool { return !a.isLost(p, owner) })
		return a.spread().Joins(staying, a.Goal.OwnersOf(p), id)
	}
	strengthens := func(id ring.NodeID) bool {
		next := with(without(t.result, a.leaver(t.Group, t.result, id)), id)
		return a.spread().Strengthens(t.result, next, func(owner ring.NodeID) bool { return !a.isLost(p, owner) })
	}
	next := arrival{urgency: urgency}
	if _, holdsKeys := a.weight(p); holdsKeys {
		next.allowance = a.standInAllowance(p)
	}
	next.node = a.claim(t, mayEvict, next.allowance, keepsZones)
	if next.node == 0 && urgency == Missing {
		next.node = a.claim(t, mayEvict, next.allowance, strengthens)
	}
	if next.node != 0 {
		t.admit(next, a.leaver(t.Group, t.result, next.node))
	}
	return next.node != 0
}

// A receiver is a node that may take the replicas of other nodes.
type receiver struct {
	id ring.NodeID
	// room is the free memory, scaled by a constant. Nodes without a limit are ordered by their replicas.
	room     int64
	replicas int
}

// maxCandidates is how many receivers of each zone are tried for a replica.
const maxCandidates = 8

func compareRoom(a, b receiver) int {
	return cmp.Or(cmp.Compare(b.room, a.room), cmp.Compare(a.replicas, b.replicas))
}

func (a *assignment) receiver(id ring.NodeID, mayEvict bool) receiver {
	const unlimited = 1 << 44
	limits, load := a.Ledger.Limits[id], a.final[id]
	fill := limits.Peak(load)
	if mayEvict {
		fill = limits.Fill(load)
	}
	return receiver{id, int64(ledger.Healing.Fill()-fill) * int64(min(cmp.Or(a.Ledger.Capacity(id, 0), unlimited), unlimited)), load.Replicas}
}

// sortReceivers sets byRoom.
func (a *assignment) sortReceivers(mayEvict bool) {
	a.byRoom = [][]receiver{}
	positions := map[string]int{}
	for _, id := range a.receivers() {
		zone := a.member(id).Zone
		if _, known := positions[zone]; !known {
			positions[zone], a.byRoom = len(a.byRoom), append(a.byRoom, nil)
		}
		a.byRoom[positions[zone]] = append(a.byRoom[positions[zone]], a.receiver(id, mayEvict))
	}
	for _, list := range a.byRoom {
		slices.SortStableFunc(list, compareRoom)
	}
}

// claim assigns room for a group's replica on the node that it fills least, and returns that node. It considers the nodes of the
// suitable zones, outside the group and its goal, that have room both now and in the end. The result is zero if there is none.
func (a *assignment) claim(t *task, mayEvict bool, allowance ledger.Allowance, suitsZoneOf func(ring.NodeID) bool) ring.NodeID {
	if a.byRoom == nil {
		a.sortReceivers(mayEvict)
	}
	p := t.Partition
	w, holdsKeys := a.weight(p)
	excluded := slices.Concat(a.Map.Holders(p), t.result, a.Goal.OwnersOf(p))
	bestZone, best, bestFill := -1, 0, ledger.Fill(0)
	for zone, list := range a.byRoom {
		if !suitsZoneOf(list[0].id) {
			continue
		}
		for i, r := range list[:min(len(list), maxCandidates+len(excluded))] {
			limits, after := a.Ledger.Limits[r.id], a.final[r.id].With(w)
			if (bestZone >= 0 && limits.Peak(after) >= bestFill) || slices.Contains(excluded, r.id) {
				continue
			}
			hasRoom := limits.LackFor(a.final[r.id], w, allowance) == ledger.Nothing && limits.LackFor(a.held[r.id], w, allowance) == ledger.Nothing
			fits := !holdsKeys || (hasRoom && (mayEvict || !limits.MustEvict(after)))
			if fits && a.stopped(p, r.id) == "" && (a.lacksCopy(p, t.result) || !a.isLeftByHand(p, r.id)) {
				bestZone, best, bestFill = zone, i, limits.Peak(after)
			}
		}
	}
	if bestZone < 0 {
		return 0
	}
	id := a.byRoom[bestZone][best].id
	list := slices.Delete(a.byRoom[bestZone], best, best+1)
	a.final.Add(id, w)
	i, _ := slices.BinarySearchFunc(list, a.receiver(id, mayEvict), compareRoom)
	a.byRoom[bestZone] = slices.Insert(list, i, a.receiver(id, mayEvict))
	return id
}

// redirect reports whether an exception can take a replica away from a node that has refused it. The replica stays where it is if it
// can. Balancing redirects every replica that lacks room. Without balancing, only the moves of earlier plans are canceled.
func (a *assignment) redirect(t *task, refusal Wait, mayEvict bool) bool {
	p, from := t.Partition, refusal.Node
	_, holdsKeys := a.weight(p)
	isBalanced := a.Map.Balance.Mode == ring.BalanceOn && refusal.ConcernsRoom() && !a.Map.Resizing()
	isCanceled := refusal.Urgency == Optional && refusal.Cause != WouldWeaken && a.isPlanned(p, from)
	if !holdsKeys || a.isManual(p, from) || (!isBalanced && !isCanceled) {
		return false
	}
	to, leaver := a.keeper(t, from), a.leaver(t.Group, t.result, from)
	if (to == 0 || refusal.Urgency != Optional) && isBalanced {
		keepsZones := func(id ring.NodeID) bool { return a.spread().Allows(a.Goal.Owners[p], from, id) }
		to = a.claim(t, mayEvict, a.allowance(p, 0, leaver), keepsZones)
		if to != 0 {
			t.result = with(without(t.result, leaver), to)
		}
	}
	if to != 0 {
		a.addRedirection(refusal, to, a.Map.Resizing())
	}
	return to != 0
}

// keeper returns an owner that could keep its replica of a partition instead of passing it to a node, or zero.
func (d *decision) keeper(t *task, instead ring.NodeID) ring.NodeID {
	p := t.Partition
	for _, id := range d.going(p, t.result) {
		mayStay := d.urgency(p, id) == Optional && slices.Contains(t.start, id) && !d.isLeftByHand(p, id)
		if mayStay && d.spread().Allows(d.Goal.Owners[p], instead, id) {
			return id
		}
	}
	return 0
}

// isLeftByHand reports whether an operator has moved the replica of partition p off a node.
func (d *decision) isLeftByHand(p int, id ring.NodeID) bool {
	return slices.ContainsFunc(d.exceptions[p], func(e ring.Exception) bool { return e.From == id && e.Manual })
}

func (a *assignment) addRedirection(refusal Wait, to ring.NodeID, mayPass bool) {
	change := balance.Change{Exception: ring.Exception{Partition: refusal.Partition, From: refusal.Node, To: to}, Reason: refusal.String()}
	a.redirections = append(a.redirections, redirection{change, mayPass})
}
