package planner

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// Unwanted reports whether a group should keep its voters, instead of finishing its move to other voters.
func (plan Plan) Unwanted(g survey.Group, voters, to []ring.NodeID) bool {
	d, p := plan.decision, g.Partition
	coming, going := ring.Without(to, voters), ring.Without(voters, to)
	if len(coming) == 0 {
		isWanted := len(d.going(p, going)) < len(going)
		return isWanted || len(weakenedBy(g, voters, to)) > 0
	}
	return slices.ContainsFunc(coming, func(id ring.NodeID) bool {
		mustDropDead := d.Health(p, id) == survey.Damaged && len(d.droppedFirst(p, voters)) > 0
		leaver := d.leaver(g, voters, id)
		return mustDropDead || !d.isWanted(p, id, leaver) || d.isOutgrown(p, id, leaver)
	})
}

// isWanted reports whether the group p should still get a replica on a node, as an owner of the goal or as a stand-in.
func (d *decision) isWanted(p int, id, leaver ring.NodeID) bool {
	isBarred := func(other ring.NodeID) bool { return d.Observed[other].Barred && !d.Map.Owns(other, p) }
	switch {
	case d.hasStopped(p, id) || d.member(id).State != ring.Active || d.Map.Dead(d.member(id)):
		return false
	case d.Goal.Owns(id, p):
		return true
	}
	urgency := d.urgency(p, leaver)
	return urgency == Missing || (urgency == Required && slices.ContainsFunc(d.Goal.OwnersOf(p), isBarred))
}

// isOutgrown reports whether a node that receives a replica of the group p has run out of room since the move began. The margins
// keep a little growth from wasting a transfer.
func (d *decision) isOutgrown(p int, id, leaver ring.NodeID) bool {
	if _, holdsKeys := d.weight(p); !holdsKeys {
		return false
	}
	limits, load, allowance := d.Ledger.Limits[id], d.held[id], d.allowance(p, id, leaver)
	outgrewMemory := allowance.Lasting == ledger.Healing && limits.NeededMemory(load, ledger.Optional) > 0
	if outgrewMemory || (allowance.Disk == ledger.Healing && !limits.HasDiskSpace(load, ledger.Optional)) {
		return true
	}
	if d.urgency(p, leaver) == Optional {
		return !limits.HasMemory(load, ledger.ForRequest) || limits.HasFullDisk()
	}
	mayRefill := limits.HasMemory(load, ledger.ForRefill) && limits.HasMemory(d.atGoal[id], ledger.ForRefill)
	return (!limits.HasMemory(load, ledger.ForRequest) && !mayRefill) || limits.IsStarved()
}

// IsFilling reports whether a node needs its relief so urgently that the moves away from it should wait for nothing.
func (plan Plan) IsFilling(id ring.NodeID) bool {
	limits := plan.decision.Ledger.Limits[id]
	return limits.RefusesWrites() || limits.Fill(plan.decision.held[id]) > ledger.Optional.Fill()
}
