package planner

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// This file decides how far each move may fill its destination.

// allowance returns how far a node may be filled with a replica of partition p that replaces a leaver. The node zero stands for
// any node outside the goal.
func (d *decision) allowance(p int, id, leaver ring.NodeID) ledger.Allowance {
	switch {
	case d.urgency(p, leaver) == Optional:
		return d.optionalAllowance(p, id, leaver)
	case !d.Goal.Owns(id, p):
		return d.standInAllowance(p)
	case len(d.unforced(p, id)) > 0 && !d.othersFillFirst(id):
		return ledger.ForHealing
	case !d.Ledger.AnyFull && !slices.Contains(d.Map.Owners[p], d.member(id).Replaces):
		return ledger.ForRequest
	}
	allowance := ledger.ForRefill
	if !d.Ledger.Limits[id].HasMemory(d.atGoal[id], allowance) { // it would exceed its limit without restoring all copies
		allowance.Memory, allowance.Lasting = ledger.Full, ledger.Full
	}
	return allowance
}

// standInAllowance is the allowance of a node that takes a needed replica in place of the goal's node.
func (d *decision) standInAllowance(p int) ledger.Allowance {
	if len(d.unforced(p, 0)) > 0 {
		return ledger.ForHealing
	}
	return ledger.ForRequest
}

// optionalAllowance lets the ring's moves go beyond [ledger.Optional] only if that relieves a fuller node.
func (d *decision) optionalAllowance(p int, id, leaver ring.NodeID) ledger.Allowance {
	allowance := ledger.ForOptional
	if len(d.dead) > 0 && !d.othersFillFirst(id) {
		allowance = ledger.ForOptionalBesideDeath
	}
	if d.isException(p, id) || !d.Goal.Owns(id, p) {
		return allowance
	}
	source := d.Ledger.Limits[leaver]
	if fill := source.MemoryFill(d.held[leaver]); fill > ledger.Optional.Fill() {
		limit := min(ledger.Percent((fill-1)*100/ledger.Whole), ledger.Full)
		allowance.Memory, allowance.Lasting = limit, limit
	}
	if source.HasFullDisk() && d.Ledger.Surplus[leaver].Disk == 0 { // deleting a surplus replica may relieve it
		allowance.Disk = ledger.Full
	}
	return allowance
}

// healedNodes returns the nodes whose loss is the reason why partition p needs a replica on the node id. It returns nothing if the
// reason is an operator's request.
func (d *decision) healedNodes(p int, id ring.NodeID) []ring.NodeID {
	going := d.going(p, d.Map.Owners[p])
	failed := filter(going, func(owner ring.NodeID) bool { return d.fails(p, owner) })
	switch {
	case slices.ContainsFunc(going, func(owner ring.NodeID) bool { return d.member(owner).State != ring.Active }):
		return nil
	case len(failed) > 0:
		return failed
	case len(d.dead) > 0: // a large group has already dropped its dead owners
		return d.dead
	case slices.Contains(d.recovering, id):
		return nil
	}
	return d.recovering
}

// unforced returns the [decision.healedNodes] for which no operator has lifted the limit.
func (d *decision) unforced(p int, id ring.NodeID) []ring.NodeID {
	return filter(d.healedNodes(p, id), func(lost ring.NodeID) bool { return !d.member(lost).ForceHeal })
}

// othersFillFirst reports whether all nodes that share a partition with a node are above [ledger.Healing], and as full as that node
// is in the goal. Withholding a replica then gains no room for writes. An example is a node that joins two nearly full survivors.
func (d *decision) othersFillFirst(id ring.NodeID) bool {
	if d.emptiestPeer == nil {
		d.emptiestPeer = d.findEmptiestPeers()
	}
	least, hasPeer := d.emptiestPeer[id]
	return hasPeer && least > ledger.Healing.Fill() && min(d.Ledger.Limits[id].Fill(d.atGoal[id]), ledger.Whole) <= least+ledger.Negligible.Fill()
}

// findEmptiestPeers returns for each node the lowest fill among the working owners of the partitions that the goal gives it. An
// owner that has not reported its limits counts as empty until it is marked as down, because a move cannot be taken back.
func (d *decision) findEmptiestPeers() map[ring.NodeID]ledger.Fill {
	emptiest := map[ring.NodeID]ledger.Fill{}
	for p := range d.Map.Span() {
		for _, owner := range d.Map.Owners[p] {
			if d.fails(p, owner) {
				continue
			}
			fill := d.Ledger.Limits[owner].Fill(d.held[owner])
			for _, id := range d.Goal.Owners[p] {
				if least, known := emptiest[id]; id != owner && (!known || fill < least) {
					emptiest[id] = fill
				}
			}
		}
	}
	return emptiest
}

// isException reports whether an operator or a plan has chosen a node for a replica of partition p.
func (d *decision) isException(p int, id ring.NodeID) bool {
	return d.isManual(p, id) || d.isPlanned(p, id)
}

// isManual reports whether an operator wants a node to hold or lead partition p.
func (d *decision) isManual(p int, id ring.NodeID) bool {
	return slices.ContainsFunc(d.exceptions[p], func(e ring.Exception) bool { return e.To == id && e.Manual })
}

// isPlanned reports whether a plan has chosen a node for a replica of partition p. That may be its place on the ring.
func (d *decision) isPlanned(p int, id ring.NodeID) bool {
	isListed := slices.ContainsFunc(d.exceptions[p], func(e ring.Exception) bool { return e.To == id && !e.Leads() && !e.Manual })
	return isListed || d.history.HasPlanned(ledger.Replica{Partition: p, Node: id})
}
