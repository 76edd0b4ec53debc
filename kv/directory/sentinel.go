package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// PlannedSwitch returns the command that replaces a healthy master. The master drains its clients first if the feature level
// permits that.
func PlannedSwitch(m ring.Map, next ring.NodeID) Command {
	c := Command{Kind: HandOver, Nodes: []ring.NodeID{m.ActingMaster(), next}}
	if m.Level < FencingLevel {
		c.Kind = SwitchMaster
	}
	return c
}

// EndHandover returns the command that finishes the handover in m, or cancels it if the successor cannot serve.
func EndHandover(m ring.Map, successorServes bool) Command {
	if successorServes {
		return Command{Kind: FinishHandover, Nodes: []ring.NodeID{m.OutgoingMaster}}
	}
	return Command{Kind: SwitchMaster, Nodes: []ring.NodeID{m.OutgoingMaster, m.OutgoingMaster}}
}

// switchMaster applies a [SwitchMaster] or [HandOver] command. If several nodes try to replace the same master, the first one
// wins, so clients switch only once.
func (d *draft) switchMaster(kind Kind, nodes []ring.NodeID) *Refusal {
	if refusal := kind.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	if len(nodes) != 2 {
		return refuse(Rejected, "a switch of the master names 2 nodes, not %d", len(nodes))
	}
	_, refusal := d.find(nodes[1])
	switch {
	case refusal != nil || d.ActingMaster() != nodes[0]:
	case kind == SwitchMaster:
		d.SentinelMaster, d.OutgoingMaster = nodes[1], 0
	case d.OutgoingMaster == 0:
		d.beginHandover(nodes[1])
	}
	return refusal
}

// beginHandover chooses the next master. The acting master keeps its role for now if it may have clients to drain.
func (d *draft) beginHandover(next ring.NodeID) {
	acting, _ := d.Member(d.ActingMaster())
	d.SentinelMaster, d.OutgoingMaster = next, 0
	mayHaveClients := acting.Standalone != "" && !acting.Down
	if mayHaveClients && acting.ID != next && d.Level >= FencingLevel {
		d.OutgoingMaster = acting.ID
	}
}

// finishHandover applies a [FinishHandover] command.
func (d *draft) finishHandover(nodes []ring.NodeID) *Refusal {
	if slices.Contains(nodes, d.OutgoingMaster) {
		d.OutgoingMaster = 0
	}
	return FinishHandover.CheckLevel(d.Level)
}

// updateMasterEpoch gives a new master its fencing token, which is the epoch of the new map. The master of an upgraded cluster
// gets its first token when the feature level rises.
func (d *draft) updateMasterEpoch(before ring.Map) {
	needsToken := d.ActingMaster() != before.ActingMaster() || d.MasterEpoch == 0
	if needsToken && d.ActingMaster() != 0 && d.Level >= FencingLevel {
		d.MasterEpoch = d.Epoch + 1
	}
}
