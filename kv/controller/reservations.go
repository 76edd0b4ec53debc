package controller

import (
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A cache keeps every node at its memory limit, so only a small replica fits beside it. For a large replica, such as a queue with
// a backlog, the controller asks the destination to evict keys in advance.

// reserveCapacity chooses for each node the replica for which it should evict keys. A replica that is arriving comes first.
func (r *round) reserveCapacity(misplaced []group) {
	if !r.ledger.evicts {
		return
	}
	reserve := func(p int, id ring.NodeID) {
		if r.reservations[id].Bytes == 0 && r.nodes[id].available() {
			r.reservations[id] = wire.Reservation{Partition: p, Bytes: r.ledger.partitions[p].Memory}
		}
	}
	for _, move := range r.m.Moves {
		for _, id := range ring.Without(move.To, r.m.OwnersOf(move.Partition)) {
			if r.deservesReservation(move.Partition, id) {
				reserve(move.Partition, id)
			}
		}
	}
	for _, g := range misplaced {
		target := r.target(g.p)
		if g.leader == 0 || len(g.weakenedBy(g.owners, target)) > 0 {
			continue
		}
		for _, id := range ring.Without(target, g.owners) {
			lacksOnlyCapacity := r.cannotReceive(g.p, id) == r.lacksCapacity(g.p, id)
			if lacksOnlyCapacity && r.evictsInAdvance(g.p, id) {
				reserve(g.p, id)
			}
		}
	}
}

// deservesReservation reports whether a replica of the group p is too large to join a node's cache, and worth evicting keys for.
func (r *round) deservesReservation(p int, id ring.NodeID) bool {
	limit := r.statusOf(id).MaxMemory
	if p == ring.Directory || limit == 0 || !r.ledger.evicts {
		return false
	}
	isLarge := float64(r.ledger.partitions[p].Memory) > (balance.EvictingShare-1)*float64(limit)
	isWanted := r.m.Balance.Mode == ring.BalanceOn && r.mustMove(p, balance.OptionalShare)
	return isLarge && (isWanted || r.isException(p, id))
}

// evictsInAdvance reports whether a reservation will free enough memory on a node for a replica of the group p.
func (r *round) evictsInAdvance(p int, id ring.NodeID) bool {
	switch {
	case !r.deservesReservation(p, id):
		return false
	case r.ledger.counted[balance.Replica{Partition: p, Node: id}]: // its move begins in this round
		return true
	case r.withholds(p, id) || r.lacksDiskSpace(p, id) || r.memoryLoad(id, p) > balance.OptionalShare:
		return false
	}
	needed := r.ledger.unevictable(id, nil) + r.ledger.partitions[p].Memory
	return float64(needed) <= balance.EvictingShare*float64(r.statusOf(id).MaxMemory)
}
