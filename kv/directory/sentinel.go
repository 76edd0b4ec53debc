package directory

import "github.com/understudy-kv/understudy/ring"

// StandaloneLevel is the feature level from which the map records standalone ports and the Sentinel settings.
const StandaloneLevel = 11

// switchMaster applies a [SwitchMaster] command. If several nodes try to replace the same master, the first one wins,
// so clients switch only once.
func (d *draft) switchMaster(nodes []ring.NodeID) *Refusal {
	if refusal := SwitchMaster.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	if len(nodes) != 2 {
		return refuse(Rejected, "a switch of the master names 2 nodes, not %d", len(nodes))
	}
	_, refusal := d.find(nodes[1])
	if refusal == nil && d.SentinelMaster == nodes[0] {
		d.SentinelMaster = nodes[1]
	}
	return refusal
}

// updateMasterEpoch gives a new master its fencing token, which is the epoch of the new map. The master of an upgraded cluster
// gets its first token when the feature level rises.
func (d *draft) updateMasterEpoch(before ring.Map) {
	needsToken := d.ActingMaster() != before.ActingMaster() || d.MasterEpoch == 0
	if needsToken && d.ActingMaster() != 0 && d.Level >= FencingLevel {
		d.MasterEpoch = d.Epoch + 1
	}
}
