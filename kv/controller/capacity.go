package controller

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// refillShare is the fraction of its memory limit to which a node may be filled with replicas that have no other place.
// The data of a full cluster is a little above the limit, because writes are in flight when a node reaches it.
const refillShare = 1.1

// A ledger holds the weights of partitions and nodes during one round.
type ledger struct {
	partitions []balance.Weight
	// used is each node's memory use once all moves to it are complete. Outgoing replicas count until they are gone.
	used map[ring.NodeID]uint64
	// surplus is the part of used that holds replicas which have already moved away. The node is about to delete them.
	surplus map[ring.NodeID]uint64
	// counted holds the replicas that used includes, and evictable is the part of used that eviction can free.
	counted   map[balance.Replica]bool
	evictable map[ring.NodeID]uint64
	// awaited lists the partitions that need a replica on each node, and are not counted yet.
	awaited map[ring.NodeID][]int
	// stored is the disk space that each node's replicas take now. See [ledger.largestGrowth].
	stored map[ring.NodeID]uint64
	// arriving is the additional disk space that the moves will use on each node.
	arriving map[ring.NodeID]uint64
	// largest is the disk space of each node's largest replica, including the replicas that are arriving.
	largest map[ring.NodeID]uint64
	// planned is each node's memory use in the target placement.
	planned map[ring.NodeID]uint64
	// anyFull is true if a node has reached its memory limit or has a full disk.
	anyFull bool
	// evicts is true if the cluster has an eviction policy, and has found keys to evict.
	evicts bool
	// othersFillFirst caches [round.othersFillFirst].
	othersFillFirst map[ring.NodeID]bool
	// targeted caches [round.targeted].
	targeted map[ring.NodeID][]int
}

func (r *round) newLedger() ledger {
	replicas := balance.ReplicaWeights(r.m, r.statusOf)
	l := ledger{
		partitions: balance.PartitionWeights(r.m, replicas, r.statusOf),
		used:       map[ring.NodeID]uint64{}, arriving: map[ring.NodeID]uint64{},
		largest: map[ring.NodeID]uint64{}, evicts: balance.Evicts(r.m, r.statusOf),
		counted: map[balance.Replica]bool{}, evictable: map[ring.NodeID]uint64{}, stored: map[ring.NodeID]uint64{},
		surplus: map[ring.NodeID]uint64{},
	}
	for _, member := range r.m.Members {
		s := r.nodes[member.ID].status
		l.used[member.ID], l.anyFull = s.DataBytes(), l.anyFull || stopsWrites(member, s)
	}
	for p, whole := range l.partitions {
		for _, id := range r.m.Holders(p) {
			present := replicas[balance.Replica{Partition: p, Node: id}]
			l.used[id] += whole.Memory - present.Memory
			l.counted[balance.Replica{Partition: p, Node: id}] = true
			l.evictable[id] += whole.Evictable
			l.stored[id] += present.Disk
			l.arriving[id] += whole.Disk - present.Disk
			l.largest[id] = max(l.largest[id], present.Disk)
		}
	}
	for _, member := range r.m.Members {
		l.stored[member.ID] += l.largest[member.ID]
		for p := range l.partitions {
			if replica := (balance.Replica{Partition: p, Node: member.ID}); !l.counted[replica] {
				l.surplus[member.ID] += replicas[replica].Memory
			}
		}
	}
	for p := range l.partitions {
		for _, id := range r.m.Holders(p) {
			l.reserveLargest(p, id)
		}
	}
	r.countGoal(&l)
	return l
}

// countGoal fills in the parts of a ledger that depend on the target placement.
func (r *round) countGoal(l *ledger) {
	l.planned, l.awaited = map[ring.NodeID]uint64{}, map[ring.NodeID][]int{}
	l.othersFillFirst, l.targeted = map[ring.NodeID]bool{}, nil
	for p, whole := range l.partitions {
		for _, id := range r.goal.OwnersOf(p) {
			l.planned[id] += whole.Memory
		}
		for _, id := range ring.Without(r.goal.OwnersOf(p), r.m.Holders(p)) {
			if r.needsReplica(p) {
				l.awaited[id] = append(l.awaited[id], p)
			}
		}
	}
}

func (r *round) statusOf(id ring.NodeID) wire.NodeStatus { return r.nodes[id].status }

// stopsWrites reports whether a member is full, and its partitions refuse new data for that reason.
func stopsWrites(member ring.Member, s wire.NodeStatus) bool {
	return !member.LeftBehind && (s.Full || s.Disk.State >= wire.DiskFull)
}

// reserve counts a new replica of the group p against a node.
func (l ledger) reserve(p int, id ring.NodeID) {
	if p != ring.Directory {
		l.used[id] += l.partitions[p].Memory
		l.counted[balance.Replica{Partition: p, Node: id}] = true
		l.awaited[id] = slices.DeleteFunc(l.awaited[id], func(other int) bool { return other == p })
		l.evictable[id] += l.partitions[p].Evictable
		l.arriving[id] += l.partitions[p].Disk
		l.reserveLargest(p, id)
	}
}

func (l ledger) sum(partitions []int) (total balance.Weight) {
	for _, p := range partitions {
		total = total.Plus(l.partitions[p])
	}
	return total
}

// unevictable returns the memory that eviction could not free on a node with additional partitions.
func (l ledger) unevictable(id ring.NodeID, more []int) uint64 {
	w := l.sum(more).Plus(balance.Weight{Memory: l.used[id], Evictable: l.evictable[id]})
	return w.Memory - min(w.Memory, w.Evictable)
}

func (l ledger) reserveLargest(p int, id ring.NodeID) {
	growth := l.largestGrowth(p, id)
	l.arriving[id] += growth
	l.largest[id] += growth
}

// largestGrowth returns by how much partition p exceeds a node's largest replica. The largest replica takes disk space
// twice, because its new snapshot is written before the previous one is removed.
func (l ledger) largestGrowth(p int, id ring.NodeID) uint64 {
	return l.partitions[p].Disk - min(l.partitions[p].Disk, l.largest[id])
}

// fullness returns the fraction of its memory limit that a node would use with more additional bytes. An older release
// reports only whether it is full.
func (r *round) fullness(id ring.NodeID, more uint64) float64 {
	switch s := r.nodes[id].status; {
	case s.MaxMemory > 0:
		return float64(r.ledger.used[id]+more) / float64(s.MaxMemory)
	case s.Full:
		return 1
	}
	return 0
}

// lacksCapacity returns why a node has no capacity for a new replica of the group p, or "". The text holds no current
// sizes, so that it is the same for all partitions and rounds.
func (r *round) lacksCapacity(p int, id ring.NodeID) string {
	if p == ring.Directory || r.m.Spare(p) { // these groups hold no keys
		return ""
	}
	if r.withholds(p, id) {
		return r.withholdingReason(p, id)
	}
	if r.yieldsToReplacement(p, id) {
		return fmt.Sprintf("waiting until node %d has received the replicas of node %d, which it replaces", id, r.nodes[id].Replaces)
	}
	if r.lacksDiskSpace(p, id) {
		return fmt.Sprintf("waiting for disk space on node %d: free space on its volume, add nodes, or delete keys", id)
	}
	if r.hasMemoryFor(p, id) {
		return ""
	}
	limit := "its --max-memory"
	if bytes := r.nodes[id].status.MaxMemory; bytes > 0 {
		limit += " of " + mebibytes(bytes)
	}
	return fmt.Sprintf("waiting for room on node %d, which would come too close to %s: "+
		"raise the memory limit, add nodes, or delete keys", id, limit)
}

// yieldsToReplacement reports whether an optional replica of partition p would take the capacity that a node needs for the
// replicas of its predecessor. Those may move later, for example after an election.
func (r *round) yieldsToReplacement(p int, id ring.NodeID) bool {
	awaitsReplicas := r.nodes[r.nodes[id].Replaces] != nil && len(r.ledger.awaited[id]) > 0
	return awaitsReplicas && !r.needsReplica(p) && r.load(id, r.withPrior(p, id)...) > balance.OptionalShare
}

// hasMemoryFor reports whether a node may use the memory for a new replica of partition p.
func (r *round) hasMemoryFor(p int, id ring.NodeID) bool {
	w := r.ledger.partitions[p]
	after := r.fullness(id, w.Memory)
	switch {
	case after <= balance.OptionalShare:
		return true
	case r.isException(p, id):
		return r.evictsFor(id, p) && r.memoryLoad(id, p) <= balance.OptionalShare
	case after < 1 && r.mustMove(p, after):
		return true
	}
	return (r.mayOverfill(p, id) && r.fitsRefilled(id, w.Memory)) || (r.evictsFor(id, p) && r.mustMove(p, balance.OptionalShare))
}

// lacksDiskSpace reports whether a new replica of partition p would fill the volume of a node.
func (r *round) lacksDiskSpace(p int, id ring.NodeID) bool {
	s := r.nodes[id].status
	needed := r.ledger.arriving[id] + r.ledger.partitions[p].Disk + r.ledger.largestGrowth(p, id)
	if r.mayOverfill(p, id) && s.Disk.Spare > 0 {
		return s.Disk.State >= wire.DiskStarved || needed > s.Disk.Spare
	}
	if r.isException(p, id) && r.diskLoad(id, p) > balance.OptionalShare {
		return true
	}
	shortOfSpace := func(owner ring.NodeID) bool { return r.nodes[owner].status.Disk.State >= wire.DiskFull }
	if !r.mustMove(p, 1) && !slices.ContainsFunc(r.leaving(p), shortOfSpace) {
		needed += uint64((1 - balance.OptionalShare) * float64(min(s.Disk.Room+s.DataBytes(), s.Disk.Capacity)))
	}
	return s.Disk.State >= wire.DiskFull || (s.Disk.Capacity > 0 && needed > s.Disk.Room)
}

// leaving returns the owners of partition p that are not in its target.
func (r *round) leaving(p int) []ring.NodeID { return ring.Without(r.m.Owners[p], r.target(p)) }

// needsReplica reports whether partition p lacks a replica, or has one that cannot stay.
func (r *round) needsReplica(p int) bool {
	return len(r.m.Owners[p]) < len(r.target(p)) || slices.ContainsFunc(r.leaving(p), func(id ring.NodeID) bool {
		n := r.nodes[id]
		return n.State != ring.Active || n.Failing() || r.stoppedForGrace(n, p)
	})
}

// mustMove reports whether a new replica of partition p is worth filling a node to the given share of its
// memory limit: the partition needs a replica, or the replica that it replaces is on a node that stays fuller.
func (r *round) mustMove(p int, fullness float64) bool {
	staysFuller := func(id ring.NodeID) bool {
		lasting := r.fullness(id, 0)
		if limit := r.statusOf(id).MaxMemory; limit > 0 {
			lasting -= float64(r.ledger.surplus[id]) / float64(limit)
		}
		return lasting > fullness
	}
	return r.needsReplica(p) || slices.ContainsFunc(r.leaving(p), staysFuller)
}

// mayOverfill reports whether a new replica of partition p is worth making a node full. A full node stops writes, so the
// partition must need the replica, and writes must have stopped anyway, or the node must take the place of another.
func (r *round) mayOverfill(p int, id ring.NodeID) bool {
	return r.needsReplica(p) && (r.ledger.anyFull || slices.Contains(r.leaving(p), r.nodes[id].Replaces))
}

// fitsRefilled reports whether a node stays within its [refillBytes], both with more additional bytes and with its whole
// share. Otherwise it would exceed its limit without restoring all copies.
func (r *round) fitsRefilled(id ring.NodeID, more uint64) bool {
	most := refillBytes(r.m, id, r.statusOf)
	return most > 0 && max(r.ledger.used[id]+more, r.ledger.planned[id]) <= most
}

// evictsFor reports whether a node can take additional partitions, and return to its memory limit by evicting keys.
func (r *round) evictsFor(id ring.NodeID, more ...int) bool {
	return r.ledger.evicts && r.fullness(id, r.ledger.sum(more).Memory) <= balance.EvictingShare && r.memoryLoad(id, more...) < 1
}

// refillBytes returns how much data a node may hold for the sake of redundancy, or zero if it reports no memory limit.
// If a burst of writes has taken another node with about the same limit above it, that node shows what such a node can hold.
func refillBytes(m ring.Map, id ring.NodeID, status func(ring.NodeID) wire.NodeStatus) uint64 {
	limit := status(id).MaxMemory
	held := limit
	for _, member := range m.Members {
		other := status(member.ID)
		difference := max(other.MaxMemory, limit) - min(other.MaxMemory, limit)
		if member.ID != id && difference < limit/16 {
			held = max(held, other.DataBytes())
		}
	}
	return uint64(refillShare * float64(held))
}

// outgrown reports whether a node that receives a replica of the group p has run out of capacity since the move began.
func (r *round) outgrown(p int, id ring.NodeID) bool {
	if p == ring.Directory || r.m.Spare(p) {
		return false
	}
	if r.load(id) > balance.OptionalShare && r.keepsHeadroom(p, id) { // the margin keeps a little growth from wasting a transfer
		return true
	}
	memoryFull, disk := r.fullness(id, 0) >= 1 && !r.evictsFor(id), r.nodes[id].status.Disk.State
	if r.needsReplica(p) {
		return (memoryFull && !r.fitsRefilled(id, 0)) || disk >= wire.DiskStarved
	}
	return memoryFull || disk >= wire.DiskFull
}

// A Shortage is a node whose memory limit or disk is too small for the replicas that a placement gives it.
type Shortage struct {
	Node ring.NodeID
	// Sizes is a human-readable description of what the node would need and what it has.
	Sizes string
	// Incoming are the partitions that the node would receive.
	Incoming []int
}

// Shortages returns the nodes that cannot receive all replicas that goal adds to m, based on the members' statuses. A
// node that has not answered, or runs an older release, counts as unlimited. Memory that eviction can free does not count.
func Shortages(m, goal ring.Map, answers map[ring.NodeID]wire.NodeStatus) (list []Shortage) {
	answer := func(id ring.NodeID) wire.NodeStatus { return answers[id] }
	replicas := balance.ReplicaWeights(m, answer)
	weights := balance.PartitionWeights(m, replicas, answer)
	anyFull := slices.ContainsFunc(m.Members, func(member ring.Member) bool { return stopsWrites(member, answers[member.ID]) })
	evictsForIt := balance.Evicts(m, answer)
	for _, member := range m.Members {
		s, status := Shortage{Node: member.ID}, answers[member.ID]
		var holds, needs balance.Weight
		for p, w := range weights {
			holds = holds.Plus(replicas[balance.Replica{Partition: p, Node: s.Node}])
			if goal.Owns(s.Node, p) {
				needs = needs.Plus(w)
			}
			if goal.Owns(s.Node, p) && !m.Owns(s.Node, p) {
				s.Incoming = append(s.Incoming, p)
			}
		}
		condition := ""
		if evictsForIt {
			needs.Memory -= min(needs.Memory, needs.Evictable)
			condition = " for data that cannot be evicted"
		}
		most := balance.Weight{Memory: status.MaxMemory, Disk: status.Disk.Room}
		if anyFull || member.Replaces != 0 { // see mayOverfill
			most = balance.Weight{Memory: refillBytes(m, s.Node, answer), Disk: max(status.Disk.Room, status.Disk.Spare)}
		}
		switch {
		case len(s.Incoming) == 0:
			continue
		case status.MaxMemory > 0 && needs.Memory >= most.Memory:
			s.Sizes = fmt.Sprintf("node %d would need %s%s, but its --max-memory is %s (it holds %s now)",
				s.Node, mebibytes(needs.Memory), condition, mebibytes(status.MaxMemory), mebibytes(holds.Memory))
		case status.Disk.Capacity > 0 && needs.Disk > holds.Disk+most.Disk:
			s.Sizes = fmt.Sprintf("node %d would need %s more disk space, but its volume has room for only %s",
				s.Node, mebibytes(needs.Disk-holds.Disk), mebibytes(status.Disk.Room))
		default:
			continue
		}
		list = append(list, s)
	}
	return list
}

func mebibytes(bytes uint64) string {
	return strconv.FormatFloat(math.Round(float64(bytes)/(1<<20)*100)/100, 'f', -1, 64) + " MiB"
}
