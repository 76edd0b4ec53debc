package check

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// This file compares placements with and without the map's exceptions. It does not use the code that permits an exception.

// ringPlacement returns the target placement that a map would have without exceptions.
func ringPlacement(m ring.Map) ring.Map {
	m.Balance = ring.Balance{}
	goal, _ := directory.Goal(m) // on an error, the owners stay as they are
	return goal
}

// zonePairs returns how many pairs of owners share a zone. The more evenly they are spread, the fewer there are.
func zonePairs(m ring.Map, owners []ring.NodeID) (pairs int) {
	for i, id := range owners {
		member, _ := m.Member(id)
		pairs += count(m, owners[:i], func(o ring.Member) bool { return o.Zone == member.Zone })
	}
	return pairs
}

// survivesZone reports whether the directory group and all partitions keep a majority without a zone.
func survivesZone(m ring.Map, zone string) bool {
	return !needsZone(m, m.DirectoryOwners, zone) && partitionsSurvive(m, zone)
}

func partitionsSurvive(m ring.Map, zone string) bool {
	return !slices.ContainsFunc(m.Owners[:m.Span()], func(owners []ring.NodeID) bool { return needsZone(m, owners, zone) })
}

func needsZone(m ring.Map, owners []ring.NodeID, zone string) bool {
	return 2*count(m, owners, func(o ring.Member) bool { return o.Zone != zone }) <= len(owners)
}

// WouldNeedZone reports whether a partition with some owners would depend on a zone whose loss all partitions of a map survive.
func WouldNeedZone(m ring.Map, owners []ring.NodeID) bool {
	return slices.ContainsFunc(zoneNames(m), func(zone string) bool { return partitionsSurvive(m, zone) && needsZone(m, owners, zone) })
}

// mustTolerateAsMuch checks that the target placement of a new map tolerates as many failures as the ring's placement.
func (c *Controller) mustTolerateAsMuch(m ring.Map) {
	if len(m.Balance.Exceptions) == 0 {
		return
	}
	goal, _ := directory.Goal(m) // on an error, the owners stay as they are
	byRing := ringPlacement(m)
	copies := func(owners []ring.NodeID) int {
		distinct := slices.Compact(slices.Sorted(slices.Values(owners)))
		return count(m, distinct, func(o ring.Member) bool { return o.State == ring.Active && !dead(m, o) })
	}
	for p, owners := range goal.Owners {
		switch usual := byRing.Owners[p]; {
		case copies(owners) < copies(usual):
			c.violate(BalanceSafe, p, "exceptions place it on nodes %d, which have fewer live copies than the ring's nodes %d", owners, usual)
		case zonePairs(m, owners) > zonePairs(m, usual):
			c.violate(BalanceSafe, p, "exceptions place it on nodes %d, which share more zones than the ring's nodes %d", owners, usual)
		}
	}
	for _, zone := range zoneNames(m) {
		if survivesZone(byRing, zone) && !survivesZone(goal, zone) {
			c.directory.violate(BalanceSafe, 0, "the exceptions %+v make the cluster depend on zone %q", m.Balance.Exceptions, zone)
		}
	}
}

// mustKeepSpread checks that a healthy partition with exceptions does not crowd into one zone on the way to its target.
func (c *Controller) mustKeepSpread(v *view, move ring.Move) {
	m, p := c.directory.newest, move.Partition
	if !slices.ContainsFunc(m.Balance.Exceptions, func(e ring.Exception) bool { return e.Partition == p && !e.Leads() }) {
		return
	}
	goal, _ := directory.Goal(m) // on an error, the owners stay as they are
	owners := m.Owners[p]
	mayStay := func(o ring.Member) bool { return o.State == ring.Active && v.healthy(m, p, o.ID) }
	isOptional := count(m, owners, mayStay) == len(owners) && len(move.To) == len(owners)
	if isOptional && zonePairs(m, move.To) > max(zonePairs(m, owners), zonePairs(m, goal.Owners[p])) {
		c.violate(BalanceSafe, p, "moved from nodes %d to nodes %d, which share more zones, on its way to nodes %d", owners, move.To, goal.Owners[p])
	}
}

// mustObeyOperator checks that a controller balances only while balancing is on, and undoes no move that was made by hand.
func (c *Controller) mustObeyOperator(s directory.Steps) {
	m := c.directory.newest
	if s.Balance == nil || m.Level < directory.BalanceLevel { // a new cluster gets its mode together with the level
		return
	}
	if s.Balance.Mode != m.Balance.Mode {
		c.directory.violate(BalanceRests, 0, "the controller changed the mode of balancing from %d to %d", m.Balance.Mode, s.Balance.Mode)
	}
	if s.Resize.Kind == directory.MoveKeys && m.Balance.Mode == ring.BalanceOn { // all exceptions lapse with the partition count
		return
	}
	next := m
	next.Balance = *s.Balance
	before, _ := directory.Goal(m) // on an error, the owners stay as they are
	after, _ := directory.Goal(next)
	for p, owners := range after.Owners {
		cancelsMove := len(ring.Without(owners, m.Owners[p])) < len(ring.Without(before.Owners[p], m.Owners[p]))
		if m.Balance.Mode != ring.BalanceOn && !slices.Equal(owners, before.Owners[p]) && !cancelsMove {
			c.violate(BalanceRests, p, "the controller placed it on nodes %d instead of %d, although balancing is off", owners, before.Owners[p])
		}
	}
	byRing := ringPlacement(m)
	for _, e := range m.Balance.Exceptions {
		holdsIn := func(goal ring.Map) bool {
			if e.Leads() {
				return goal.Owners[e.Partition][0] == e.To
			}
			return goal.Owns(e.To, e.Partition) && !goal.Owns(e.From, e.Partition)
		}
		isApplicable := e.Leads() || (byRing.Owns(e.From, e.Partition) && !byRing.Owns(e.To, e.Partition))
		if e.Manual && isApplicable && holdsIn(before) && !holdsIn(after) {
			c.violate(BalanceRests, e.Partition, "the controller undid the operator's exception %+v with %+v", e, s.Balance.Exceptions)
		}
	}
}
