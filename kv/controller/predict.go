package controller

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// PredictWithheld returns the replicas that automatic healing would withhold on the way from m to its target placement goal.
// To ask about a failure, mark its nodes as dead in m. A node that has not answered counts as unlimited.
//
// It plays the controller's rounds as if all moves of a round ended together. Where replicas compete for the last free capacity, the real
// order of the moves can favor other replicas.
func PredictWithheld(m, goal ring.Map, answers map[ring.NodeID]wire.NodeStatus) Withheld {
	answerOf := func(id ring.NodeID) wire.NodeStatus { return answers[id] }
	m, goal = balance.Predict(m, goal, answerOf)
	m.Owners = slices.Clone(m.Owners)
	r := round{Controller: &Controller{m: m, goal: goal, deaths: deathsIn(m), nodes: map[ring.NodeID]*node{}}}
	for _, member := range m.Members {
		r.nodes[member.ID] = &node{Member: member, status: answers[member.ID]}
	}
	r.ledger = r.newLedger()
	withheld := r.assumeMoves()
	if len(withheld) == 0 {
		return withheld
	}
	// Balancing leaves a partition alone while it moves, so it may find capacity only now.
	r.m, r.goal = balance.PredictAfterMoves(r.m, r.goal, r.ledger.partitions, answerOf)
	r.countGoal(&r.ledger)
	return r.assumeMoves()
}

// assumeMoves plays rounds until no move can begin, and returns the replicas that are then withheld.
func (r *round) assumeMoves() Withheld {
	for begun := r.assumeRound(); len(begun) > 0; begun = r.assumeRound() {
		for _, replica := range begun {
			r.assumeArrival(replica.Partition, replica.Node)
		}
	}
	return r.findWithheld(r.wouldWait)
}

// assumeRound reserves capacity for the replicas that [round.beginMoves] would add, and returns them. With many partitions it ignores
// maxIncoming, which would take too many rounds.
func (r *round) assumeRound() (begun []balance.Replica) {
	const manyPartitions = 256
	var needed, optional []int
	for p, owners := range r.m.Owners {
		switch {
		case r.m.Spare(p) || ring.SameNodes(owners, r.target(p)):
		case r.needsReplica(p):
			needed = append(needed, p)
		default:
			optional = append(optional, p)
		}
	}
	incoming := map[ring.NodeID]int{}
	for _, p := range append(needed, optional...) {
		ready := filter(ring.Without(r.target(p), r.m.Owners[p]), func(id ring.NodeID) bool {
			isBusy := incoming[id] >= maxIncoming && len(r.m.Owners) < manyPartitions
			return r.ledger.counted[balance.Replica{Partition: p, Node: id}] || (!isBusy && !r.wouldWait(p, id))
		})
		if len(ready) == 0 {
			continue
		}
		id := slices.MinFunc(ready, func(a, b ring.NodeID) int { return cmp.Compare(incoming[a], incoming[b]) })
		incoming[id]++
		begun = append(begun, balance.Replica{Partition: p, Node: id})
		if !r.ledger.counted[balance.Replica{Partition: p, Node: id}] { // otherwise the move is in progress
			r.ledger.reserve(p, id)
			r.assumeEviction(id)
		}
	}
	return begun
}

// assumeArrival makes a node an owner of partition p, in place of the owner that [round.beginMove] would drop.
func (r *round) assumeArrival(p int, id ring.NodeID) {
	r.m.Owners[p] = append(slices.Clip(r.m.Owners[p]), id)
	if len(r.m.Owners[p]) > len(r.target(p)) {
		zone := r.nodes[id].Zone
		r.assumeDropped(p, slices.MinFunc(r.leaving(p), func(a, b ring.NodeID) int {
			return cmp.Or(prefer(r.nodes[a].Failing(), r.nodes[b].Failing()), r.byCrowding(r.m.Owners[p], zone, a, b))
		}))
	}
	if !r.needsReplica(p) {
		for _, other := range r.uncounted(p) {
			r.ledger.awaited[other] = slices.DeleteFunc(r.ledger.awaited[other], func(awaited int) bool { return awaited == p })
		}
	}
}

// assumeDropped removes an owner of partition p, and frees its memory and disk space.
func (r *round) assumeDropped(p int, id ring.NodeID) {
	r.m.Owners[p] = ring.Without(r.m.Owners[p], []ring.NodeID{id})
	l, w := r.ledger, r.ledger.partitions[p]
	delete(l.counted, balance.Replica{Partition: p, Node: id})
	l.used[id] -= min(l.used[id], w.Memory)
	l.evictable[id] -= min(l.evictable[id], w.Evictable)
	l.stored[id] -= min(l.stored[id], w.Disk)
	r.nodes[id].status.Disk.Room += w.Disk
}

// wouldWait reports whether a predicted move would lack capacity. A move that is exempt from [HealingShare] still has a memory limit,
// and an optional move stops short of that limit.
func (r *round) wouldWait(p int, id ring.NodeID) bool {
	size := r.ledger.partitions[p].Memory
	nearsLimit := r.fullness(id, size) > balance.OptionalShare && !r.evictsFor(id, p) && !r.evictsInAdvance(p, id)
	return r.withholds(p, id) || (nearsLimit && r.lacksCapacity(p, id) != "")
}

// assumeEviction returns a node to its memory limit, as far as eviction can.
func (r *round) assumeEviction(id ring.NodeID) {
	l, limit := r.ledger, r.statusOf(id).MaxMemory
	if l.evicts && limit > 0 && l.used[id] > limit {
		freed := min(l.used[id]-limit, l.evictable[id])
		l.used[id] -= freed
		l.evictable[id] -= freed
	}
}
