package directory

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/ring"
)

// A placement is the ring's choice of owners, together with the exceptions to it.
type placement struct {
	m       ring.Map
	byRing  [][]ring.NodeID
	owners  [][]ring.NodeID
	spread  zones.Spread
	usable  map[ring.NodeID]bool // the active members that are not dead
	heirs   map[ring.NodeID]ring.NodeID
	inForce []ring.Exception
	// dormant exceptions have no effect now. They may apply again when a dead or drained node returns.
	dormant []ring.Exception
}

// newPlacement applies the exceptions of m to the ring's owners. A node that replaces another takes over its exceptions.
func newPlacement(m ring.Map, byRing [][]ring.NodeID) *placement {
	l := &placement{
		m: m, byRing: byRing, owners: slices.Clone(byRing), heirs: successors(m),
		spread: zones.NewSpread(m.Members, byRing[:m.Span()]), usable: map[ring.NodeID]bool{},
	}
	members, alive := activeMembers(m)
	for _, member := range members[:alive] {
		l.usable[member.ID] = true
	}
	for _, e := range m.Balance.Exceptions {
		if l.check(l.owners, inherited(e, l.heirs)) == nil {
			l.apply(e)
		} else {
			l.dormant = append(l.dormant, e)
		}
	}
	return l
}

// successors maps each member that is being replaced to the member that has taken its place on the ring.
func successors(m ring.Map) map[ring.NodeID]ring.NodeID {
	heirs := map[ring.NodeID]ring.NodeID{}
	for _, member := range m.Members {
		if old, _ := m.Member(member.Replaces); old.State != ring.Active && member.State == ring.Active {
			heirs[member.Replaces] = member.ID
		}
	}
	return heirs
}

func inherited(e ring.Exception, heirs map[ring.NodeID]ring.NodeID) ring.Exception {
	e.From = cmp.Or(heirs[e.From], e.From)
	e.To = cmp.Or(heirs[e.To], e.To)
	return e
}

// check returns why an exception cannot apply to the given owners of all partitions.
func (l *placement) check(partitions [][]ring.NodeID, e ring.Exception) error {
	p := e.Partition
	if p < 0 || p >= l.m.Span() {
		return fmt.Errorf("partition %d does not exist: choose 0 to %d", p, l.m.Span()-1)
	}
	owners := partitions[p]
	holder := cmp.Or(e.From, e.To)
	switch to, isMember := l.m.Member(e.To); {
	case !isMember:
		return fmt.Errorf("the cluster has no node %d", e.To)
	case to.State != ring.Active:
		return fmt.Errorf("node %d is %v: choose an active node", e.To, to.State)
	case !l.usable[e.To]:
		return fmt.Errorf("node %d is dead: choose a node that is up", e.To)
	case e.Leads() && FollowsMaster(l.m, p):
		return errors.New("the leader of the only partition follows the Sentinel master: use 'understudy node lead'")
	case !slices.Contains(owners, holder):
		return fmt.Errorf("partition %d is placed on %s, and not on node %d", p, NodeNames(owners), holder)
	case e.Leads():
	case slices.Contains(owners, e.To):
		return fmt.Errorf("partition %d is already placed on node %d: choose another destination", p, e.To)
	case !l.spread.Allows(owners, e.From, e.To):
		return fmt.Errorf("a move to node %d would put too many replicas of partition %d in zone %q: choose a node in the zone of node %d",
			e.To, p, to.Zone, e.From)
	}
	return nil
}

// apply puts an exception in force. It keeps the IDs of nodes that are being replaced, because the replacement may be canceled.
func (l *placement) apply(e ring.Exception) {
	l.inForce = append(l.inForce, e)
	e = inherited(e, l.heirs)
	owners := slices.Clone(l.owners[e.Partition])
	if e.Leads() {
		owners[slices.Index(owners, e.To)] = owners[0]
		owners[0] = e.To
	} else {
		owners[slices.Index(owners, e.From)] = e.To
	}
	l.owners[e.Partition] = owners
}

// Except returns the balance with which the [Goal] of m has the given changes, or why a change is not possible. Each change
// refers to the goal that results from the changes before it. The caller checks that the replicas fit.
//
// The result omits the exceptions that have no effect, unless a dead or drained node may yet return.
func Except(m ring.Map, changes []ring.Exception) (ring.Balance, error) {
	if m.Level < BalanceLevel {
		return m.Balance, refuseLevel("balancing needs", BalanceLevel, m.Level)
	}
	plain := m
	plain.Balance = ring.Balance{}
	byRing, err := Goal(plain)
	if err != nil {
		return m.Balance, err
	}
	l := newPlacement(m, byRing.Owners)
	for _, change := range changes {
		if err := l.check(l.owners, change); err != nil {
			return m.Balance, err
		}
		l.apply(change)
		l.shorten(change.Partition)
		l.dormant = slices.DeleteFunc(l.dormant, func(e ring.Exception) bool { return e.Partition == change.Partition && e.To == change.From })
	}
	if len(changes) == 0 {
		l.keepMovedReplicas()
	}
	if len(l.inForce) > ring.MaxExceptions { // capacity matters more than load
		l.inForce = slices.DeleteFunc(l.inForce, func(e ring.Exception) bool { return e.Leads() && !e.Manual })
	}
	if len(l.inForce) > ring.MaxExceptions {
		return m.Balance, fmt.Errorf("the placement is limited to %d exceptions: remove some first", ring.MaxExceptions)
	}
	// Dormant exceptions come first, so that no later exception can make them apply.
	dormant := slices.DeleteFunc(l.dormant, func(e ring.Exception) bool {
		return l.check(l.byRing, inherited(e, l.heirs)) == nil
	})
	if len(l.usable) == len(m.Members) || len(dormant)+len(l.inForce) > ring.MaxExceptions {
		dormant = nil
	}
	return ring.Balance{Mode: m.Balance.Mode, Exceptions: slices.Concat(dormant, l.inForce)}, nil
}

// keepMovedReplicas keeps a replica in place when the node from which it has moved leaves the ring. The ring chooses a substitute
// for that node, but the partition has lost nothing.
func (l *placement) keepMovedReplicas() {
	for _, e := range l.dormant {
		p := e.Partition
		if e.Leads() || l.usable[e.From] || p >= l.m.Span() || !l.m.Owns(e.To, p) {
			continue
		}
		for _, substitute := range ring.Without(l.owners[p], l.m.Holders(p)) {
			e.From = substitute
			isChosenLeader := slices.Contains(l.inForce, ring.Exception{Partition: p, To: substitute, Manual: true})
			if slices.Contains(l.byRing[p], substitute) && !isChosenLeader && l.check(l.owners, e) == nil {
				l.apply(e)
				l.shorten(p)
			}
		}
	}
}

// shorten replaces the exceptions of partition p with the fewest that result in the same owners and leader.
func (l *placement) shorten(p int) {
	var lead ring.Exception
	var manual []ring.Exception
	isManual := map[ring.NodeID]bool{}
	for _, e := range l.inForce {
		e = inherited(e, l.heirs)
		switch {
		case e.Partition != p:
		case e.Leads():
			lead = e
		default:
			isManual[e.To] = e.Manual
			if e.Manual {
				manual = append(manual, e)
			}
		}
	}
	wanted := l.owners[p]
	// An operator's exception keeps its source if the zones permit, because plans must not return the replica there.
	if !l.replaceOwners(p, wanted, manual, isManual) {
		l.replaceOwners(p, wanted, nil, isManual)
	}
	isChosen := lead.Manual && lead.To == wanted[0]
	if isChosen || l.owners[p][0] != wanted[0] {
		l.apply(ring.Exception{Partition: p, To: wanted[0], Manual: isChosen})
	}
}

// replaceOwners gives partition p new exceptions that lead from the ring's owners to the wanted owners. It begins with those of the
// preferred exceptions that still serve this purpose, and reports whether every exception is possible at its place in the list.
func (l *placement) replaceOwners(p int, wanted []ring.NodeID, preferred []ring.Exception, isManual map[ring.NodeID]bool) (ok bool) {
	l.owners[p] = l.byRing[p]
	l.inForce = slices.DeleteFunc(l.inForce, func(e ring.Exception) bool { return e.Partition == p })
	ok = true
	replace := func(from, to ring.NodeID) {
		e := ring.Exception{Partition: p, From: from, To: to, Manual: isManual[to]}
		ok = ok && l.check(l.owners, e) == nil
		l.apply(e)
	}
	for _, e := range preferred {
		if slices.Contains(ring.Without(l.owners[p], wanted), e.From) && slices.Contains(ring.Without(wanted, l.owners[p]), e.To) {
			replace(e.From, e.To)
		}
	}
	// Replacements within a zone come first. The others then lead from zones with more replicas to zones with fewer.
	for _, crossesZones := range []bool{false, true} {
		for _, from := range ring.Without(l.owners[p], wanted) {
			missing := ring.Without(wanted, l.owners[p])
			if i := slices.IndexFunc(missing, func(to ring.NodeID) bool { return crossesZones || l.spread.Same(from, to) }); i >= 0 {
				replace(from, missing[i])
			}
		}
	}
	return ok
}

// dropLapsedExceptions removes the exceptions that the command c has made meaningless.
func (d *draft) dropLapsedExceptions(before ring.Map, c Command) {
	exceptions := d.Balance.Exceptions
	d.Balance.Exceptions = nil
	getOtherKeys := d.Span() != before.Span() && c.Steps.Balance == nil
	if len(exceptions) == 0 || getOtherKeys {
		return
	}
	heirs := successors(before)
	namesRemovedNode := func(e ring.Exception) bool { return d.WasRemoved(e.From) || d.WasRemoved(e.To) }
	for _, e := range exceptions {
		if namesRemovedNode(e) {
			e = inherited(e, heirs)
		}
		if !namesRemovedNode(e) {
			d.Balance.Exceptions = append(d.Balance.Exceptions, e)
		}
	}
}
