// Package ledger is the one calculation of room. It knows what each partition weighs and what each node can hold, and decides
// whether a load fits a node for a purpose. Memory and disk space keep their own units. thresholds.go has all thresholds.
package ledger

import (
	"maps"

	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A Ledger holds the sizes of a cluster. It does not depend on where the replicas are, so it also judges other placements.
type Ledger struct {
	// Partitions has the weight of one replica of each group, except the directory group.
	Partitions []Weight
	Limits     map[ring.NodeID]Limits
	// Surplus is the weight of the replicas that have moved away from each node, which is about to delete them.
	Surplus map[ring.NodeID]Weight
	// Evicts reports that the cluster has an eviction policy, and has found keys to evict.
	Evicts bool
	// AnyFull reports that some partitions refuse writes, because a node is full.
	AnyFull bool

	present Loads  // what each node has reported
	total   Weight // the sum of Partitions
}

// New reads the sizes and limits in a survey.
func New(s survey.Survey) Ledger {
	replicas := replicaWeights(s)
	l := Ledger{
		Partitions: partitionWeights(s, replicas), Evicts: evicts(s),
		Limits: map[ring.NodeID]Limits{}, Surplus: map[ring.NodeID]Weight{}, present: Loads{},
	}
	for p, w := range l.Partitions {
		l.total = l.total.Plus(w)
		for _, id := range s.Map.Holders(p) {
			l.present.Add(id, replicas[Replica{p, id}])
			delete(replicas, Replica{p, id})
		}
	}
	for replica, w := range replicas { // any order: the results are sums
		l.Surplus[replica.Node] = l.Surplus[replica.Node].Plus(w)
		l.present.Add(replica.Node, w)
	}
	for _, member := range s.Map.Members {
		n := limitsOf(s.Status(member.ID), l.present[member.ID])
		n.Evicts = l.Evicts
		l.Limits[member.ID] = n
	}
	l.compareNodes(s.Map.Members)
	return l
}

// OfNode reads one status, for a caller that has no survey of the whole cluster. It knows only memory.
func OfNode(s wire.NodeStatus) (Limits, Load) {
	var present Load
	for _, replica := range s.Replicas {
		present = present.With(Weight{Memory: replica.Summary.MemoryBytes, Evictable: replica.Summary.EvictableBytes})
	}
	return Limits{Memory: s.MaxMemory, Refill: s.MaxMemory}, present
}

// LibraryRoom returns the memory that all function libraries on a node may take, and whether there is a limit. They must leave a part of
// what the node's other lasting data has left, so that writes continue.
func LibraryRoom(s wire.NodeStatus) (bytes uint64, isLimited bool) {
	n, present := OfNode(s)
	available := n.Memory
	for _, replica := range s.Replicas {
		available += replica.Summary.LibraryBytes
	}
	return Optional.Of(available - min(available, present.Lasting())), n.Memory > 0
}

func limitsOf(s wire.NodeStatus, present Load) Limits {
	n := Limits{Memory: s.MaxMemory, Full: s.Full, DiskState: s.Disk.State}
	if s.Disk.Capacity > 0 {
		n.Volume = s.Disk.Capacity
		n.Disk = max(present.DiskSpace()+s.Disk.Room, 1)
		n.Slack = s.Disk.Spare - min(s.Disk.Spare, s.Disk.Room)
	}
	return n
}

// compareNodes sets AnyFull and each [Limits.Refill].
func (l *Ledger) compareNodes(members []ring.Member) {
	l.AnyFull = false
	for _, member := range members {
		n := l.Limits[member.ID]
		n.Refill = n.Memory
		l.Limits[member.ID], l.AnyFull = n, l.AnyFull || (n.RefusesWrites() && !member.LeftBehind)
	}
	for _, burst := range members {
		limit, held := l.Limits[burst.ID].Memory, l.present[burst.ID].Memory
		if limit == 0 || held <= limit {
			continue
		}
		for _, member := range members {
			n := l.Limits[member.ID]
			if difference := max(n.Memory, limit) - min(n.Memory, limit); member.ID != burst.ID && difference < n.Memory/16 {
				n.Refill = max(n.Refill, held)
				l.Limits[member.ID] = n
			}
		}
	}
}

// Loads holds the load of each node.
type Loads map[ring.NodeID]Load

// Add counts a replica on a node.
func (l Loads) Add(id ring.NodeID, w Weight) { l[id] = l[id].With(w) }

// Remove takes a replica off a node.
func (l Loads) Remove(id ring.NodeID, w Weight) { l[id] = l[id].Without(w) }

// Clone returns a copy.
func (l Loads) Clone() Loads { return maps.Clone(l) }

// Loads returns the loads of a placement.
func (l Ledger) Loads(nodesOf func(p int) []ring.NodeID) Loads {
	loads := make(Loads, len(l.Limits))
	for p, w := range l.Partitions {
		for _, id := range nodesOf(p) {
			loads.Add(id, w)
		}
	}
	return loads
}

// Present returns the load that a node has reported.
func (l Ledger) Present(id ring.NodeID) Load { return l.present[id] }

// Room returns the disk space that a node has for more data.
func (l Ledger) Room(id ring.NodeID) uint64 {
	space := l.Limits[id].Disk
	return space - min(space, l.present[id].DiskSpace())
}

// Total returns the weight of one copy of all keys.
func (l Ledger) Total() Weight { return l.total }

// After returns the ledger of the same cluster with the owners of m. Only a node that gains or loses data changes its state.
func (l Ledger) After(m ring.Map) Ledger {
	next, loads := l, l.Loads(m.OwnersOf)
	next.present, next.Surplus, next.Limits = loads, nil, maps.Clone(l.Limits)
	for id, n := range l.Limits { // any order: the nodes are independent
		before, after := l.present[id], loads[id]
		if n.Memory > 0 && after.Replicas != before.Replicas {
			n.Full = after.Lasting() >= n.Memory || (!n.Evicts && after.Memory >= n.Memory)
		}
		if n.DiskState < wire.DiskFull && n.Disk > 0 && after.Replicas > before.Replicas && next.Room(id) == 0 {
			n.DiskState = wire.DiskFull
		} else if n.DiskState == wire.DiskFull && after.Replicas < before.Replicas && next.Room(id) > 0 {
			n.DiskState = wire.DiskLow
		}
		next.Limits[id] = n
	}
	next.compareNodes(m.Members)
	return next
}

// Spread returns the ledger of so many groups, after the keys have been spread evenly over the first count of them. [Ledger.After] then
// gives the nodes their loads.
func (l Ledger) Spread(count, groups int) Ledger {
	l.Partitions = make([]Weight, groups)
	for p := range count {
		l.Partitions[p] = l.total.Times(1, uint64(count))
	}
	return l
}

// Report returns a node's status with the sizes and states of this ledger.
func (l Ledger) Report(id ring.NodeID, s wire.NodeStatus) wire.NodeStatus {
	n := l.Limits[id]
	s.Full, s.Disk.State, s.Disk.Data = n.Full, n.DiskState, l.present[id].Disk
	if n.Disk > 0 {
		s.Disk.Room, s.Disk.Spare = l.Room(id), l.Room(id)+n.Slack
	}
	return s
}

// IsCrowdedOut reports whether other files are filling a node's volume. Moving its little data would not help.
func (l Ledger) IsCrowdedOut(id ring.NodeID) bool {
	n, present := l.Limits[id], l.present[id]
	return present.Memory < n.Volume/100 && l.Room(id) < present.Memory
}

// Weigh returns the weight of keys that take so much memory, if their snapshots are as long as those of the present keys.
func (l Ledger) Weigh(memory, evictable uint64) Weight {
	return Weight{Memory: memory, Disk: uint64(float64(memory) * l.diskPerByte()), Evictable: evictable}
}

func (l Ledger) diskPerByte() float64 {
	if l.total.Disk == 0 || l.total.Memory == 0 {
		return 1
	}
	return float64(l.total.Disk) / float64(l.total.Memory)
}

// Capacity returns how much memory a node's keys can take within its memory limit and its disk space, or zero if there is no limit.
// The argument largest is the disk space of the largest replica that the node may get.
func (l Ledger) Capacity(id ring.NodeID, largest uint64) uint64 {
	n, present := l.Limits[id], l.present[id]
	if n.Disk == 0 {
		return n.Memory
	}
	secondCopy := min(max(largest, present.Largest), present.Largest+l.Room(id)/2, n.Disk)
	onDisk := max(uint64(float64(n.Disk-secondCopy)/l.diskPerByte()), 1)
	if n.Memory == 0 {
		return onDisk
	}
	return min(onDisk, n.Memory)
}
