package controller

import (
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// HealingShare is the fraction of a node's memory limit, and of its disk space for data, that automatic healing may fill.
// Memory that eviction can free does not count. A partition that lacks a replica still accepts writes, whereas a full node
// stops all its partitions from growing.
const HealingShare = balance.HealingShare

// sameLoad is the difference up to which two nodes count as equally full. Machines of one type report slightly different sizes.
const sameLoad = 0.02

// Withheld tells the controller's node which replicas healing has no capacity for. It is sent whenever they change.
type Withheld []wire.Withheld

// lost reports whether a node should hold replicas, but cannot provide its replica of partition p.
func (r *round) lost(n *node, p int) bool {
	return n.State == ring.Active && (n.Failing() || r.stoppedForGrace(n, p))
}

// healedNodes returns the nodes whose loss is the reason why partition p should get a replica on the node id. It returns
// nothing if the move has another reason, such as an operator's request.
func (r *round) healedNodes(p int, id ring.NodeID) []ring.NodeID {
	leaving := r.leaving(p)
	if slices.ContainsFunc(leaving, func(owner ring.NodeID) bool { return r.nodes[owner].State != ring.Active }) {
		return nil
	}
	if lost := filter(leaving, func(owner ring.NodeID) bool { return r.lost(r.nodes[owner], p) }); len(lost) > 0 {
		return lost
	}
	// A large group has already dropped its dead owners. A death also moves some replicas between the other nodes.
	// The missing replica may belong on a node that was due to get one before the death.
	lacksReplica := len(r.m.Owners[p]) < r.m.Replicas
	if len(r.deaths.nodes) > 0 && (lacksReplica || !r.deaths.goalBefore.Owns(id, p)) {
		return r.deaths.nodes
	}
	// A node that has just returned may have capacity for the missing replica, but balancing chooses it only once it is stable.
	if lacksReplica && !slices.Contains(r.deaths.recovering, id) {
		return r.deaths.recovering
	}
	return nil
}

// unforced returns the [round.healedNodes] for which no operator has lifted the limit.
func (r *round) unforced(p int, id ring.NodeID) []ring.NodeID {
	return filter(r.healedNodes(p, id), func(lost ring.NodeID) bool { return !r.nodes[lost].ForceHeal })
}

// Works reports whether a node's status shows no failure for which its replicas could be rebuilt elsewhere.
func Works(s wire.NodeStatus) bool {
	stopped := func(replica message.Status) bool { return replica.Stopped != "" }
	return s.Recovered && !s.Stuck && s.Disk.State < wire.DiskFull && !slices.ContainsFunc(s.Replicas, stopped)
}

// deaths holds the active members that are dead, and the target placement that the cluster would have if they were alive.
type deaths struct {
	nodes      []ring.NodeID
	goalBefore ring.Map
	// recovering holds the other active members whose downtime has not yet returned to zero.
	recovering []ring.NodeID
}

func deathsIn(m ring.Map) (d deaths) {
	m.Members = slices.Clone(m.Members)
	for i, member := range m.Members {
		switch {
		case member.State != ring.Active:
		case m.Dead(member):
			d.nodes = append(d.nodes, member.ID)
			m.Members[i].Down, m.Members[i].LeftBehind = false, false
		case member.Downtime > 0:
			d.recovering = append(d.recovering, member.ID)
		}
	}
	if len(d.nodes) > 0 {
		d.goalBefore, _ = directory.Goal(m) // on error, Goal returns the current owners
	}
	return d
}

// keepsHeadroom reports whether a new replica of partition p on a node is subject to [HealingShare].
func (r *round) keepsHeadroom(p int, id ring.NodeID) bool {
	relievesFullNode := !r.needsReplica(p) && r.mustMove(p, max(balance.OptionalShare, r.load(id)))
	return len(r.unforced(p, id)) > 0 && !relievesFullNode && !r.othersFillFirst(id)
}

// withholds reports whether automatic healing leaves a new replica of partition p off a node, to keep capacity for writes.
func (r *round) withholds(p int, id ring.NodeID) bool {
	return r.load(id, r.withPrior(p, id)...) > HealingShare && r.keepsHeadroom(p, id)
}

// withPrior returns p and the partitions that have a prior claim to a node's capacity. Mere rebalancing yields to lost replicas.
func (r *round) withPrior(p int, id ring.NodeID) []int {
	if r.needsReplica(p) {
		return []int{p}
	}
	return append(slices.Clip(r.ledger.awaited[id]), p)
}

// withholdingReason explains why [round.withholds] is true, and what an operator can do.
func (r *round) withholdingReason(p int, id ring.NodeID) string {
	text := "waiting for room on node %d, because healing stops at %.0f%% of its memory limit: add a node, raise the limit, or delete keys"
	if r.memoryLoad(id, r.withPrior(p, id)...) <= HealingShare {
		text = "waiting for disk space on node %d, because healing stops at %.0f%% of its space for data: add a node, free space, or delete keys"
	}
	if !slices.ContainsFunc(r.unforced(p, id), func(lost ring.NodeID) bool { return r.lost(r.nodes[lost], p) }) {
		return fmt.Sprintf(text, id, 100*HealingShare)
	}
	command := "heal"
	if directory.Heal.CheckLevel(r.m.Level) != nil {
		command = "drain"
	}
	for _, lost := range slices.Sorted(slices.Values(r.unforced(p, id))) {
		command += fmt.Sprint(" ", lost)
	}
	return fmt.Sprintf(text+". To use the room that is kept for writes, run 'understudy node %s'", id, 100*HealingShare, command)
}

// load returns how close a node would be to refusing writes with additional partitions, where 1 means full.
func (r *round) load(id ring.NodeID, more ...int) float64 {
	return max(r.memoryLoad(id, more...), r.diskLoad(id, more...))
}

func (r *round) memoryLoad(id ring.NodeID, more ...int) float64 {
	limit := r.statusOf(id).MaxMemory
	if limit == 0 {
		return 0
	}
	return float64(r.ledger.unevictable(id, more)) / float64(limit)
}

func (r *round) diskLoad(id ring.NodeID, more ...int) float64 {
	disk := r.statusOf(id).Disk
	if disk.Capacity == 0 {
		return 0
	}
	var growth uint64
	for _, p := range more {
		growth = max(growth, r.ledger.largestGrowth(p, id))
	}
	stored := r.ledger.stored[id]
	return float64(stored+r.ledger.arriving[id]+r.ledger.sum(more).Disk+growth) / float64(max(stored+disk.Room, 1))
}

// othersFillFirst reports whether all nodes that share a partition with a node are above [HealingShare], and as full as
// that node would be with all its replicas. Withholding a replica then gains no capacity for writes. An example is a node that
// joins two nearly full survivors.
func (r *round) othersFillFirst(id ring.NodeID) bool {
	if answer, known := r.ledger.othersFillFirst[id]; known {
		return answer
	}
	var missing []int
	least := math.Inf(1)
	for _, p := range r.targeted(id) {
		if r.m.Spare(p) {
			continue
		}
		if !r.ledger.counted[balance.Replica{Partition: p, Node: id}] {
			missing = append(missing, p)
		}
		for _, owner := range r.m.Owners[p] {
			if n := r.nodes[owner]; owner != id && n.serves() && !r.lost(n, p) {
				least = min(least, r.load(owner))
			}
		}
	}
	answer := !math.IsInf(least, 1) && least > HealingShare && min(r.load(id, missing...), 1) <= least+sameLoad
	r.ledger.othersFillFirst[id] = answer
	return answer
}

// targeted returns the partitions whose target includes a node.
func (r *round) targeted(id ring.NodeID) []int {
	if r.ledger.targeted == nil {
		r.ledger.targeted = map[ring.NodeID][]int{}
		for p := range r.m.Owners {
			for _, owner := range r.target(p) {
				r.ledger.targeted[owner] = append(r.ledger.targeted[owner], p)
			}
		}
	}
	return r.ledger.targeted[id]
}

// findWithheld lists the lost replicas that have not begun to move, and for which lacksCapacity is true.
func (r *round) findWithheld(lacksCapacity func(p int, id ring.NodeID) bool) (list Withheld) {
	partitions := map[ring.NodeID][]int{}
	for p := range r.m.Owners {
		if !r.needsReplica(p) {
			continue
		}
		blocked := filter(r.uncounted(p), func(id ring.NodeID) bool { return len(r.healedNodes(p, id)) > 0 && lacksCapacity(p, id) })
		// A working replica stays until its own destination has capacity, so it is not missing.
		staying := filter(r.leaving(p), func(id ring.NodeID) bool { return !r.lost(r.nodes[id], p) })
		for _, id := range blocked[:max(len(blocked)-len(staying), 0)] {
			partitions[id] = append(partitions[id], p)
		}
	}
	for _, id := range r.memberIDs() {
		if len(partitions[id]) == 0 {
			continue
		}
		total := r.ledger.sum(partitions[id])
		w := wire.Withheld{Node: id, Partitions: partitions[id], Memory: total.Memory, Disk: total.Disk}
		if r.memoryLoad(id, w.Partitions...) > HealingShare {
			w.NeededLimit = uint64(float64(r.ledger.unevictable(id, w.Partitions))/HealingShare) + 1
		}
		list = append(list, w)
	}
	return list
}

// uncounted returns the nodes that should hold the keys of partition p, and against which the ledger does not count them yet.
func (r *round) uncounted(p int) []ring.NodeID {
	return filter(ring.Without(r.target(p), r.m.Owners[p]), func(id ring.NodeID) bool {
		return !r.m.Spare(p) && !r.ledger.counted[balance.Replica{Partition: p, Node: id}]
	})
}

// reportWithheld sends the round's withheld replicas to the controller's node if they have changed.
func (r *round) reportWithheld() {
	if reflect.DeepEqual(r.withheld, r.reportedWithheld) {
		return
	}
	if len(r.reportedWithheld) == 0 {
		r.ctx.Log().Warn("some lost replicas are not rebuilt, because the other nodes lack room: see 'understudy status'")
	}
	r.reportedWithheld = r.withheld
	r.ctx.Send(actors.Ref{Node: r.ctx.Self().Node, Name: wire.Name}, r.withheld)
}
