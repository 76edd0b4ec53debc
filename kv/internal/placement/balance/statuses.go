package balance

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// NewCluster combines the statuses of the members of m. The argument goal is the target placement of m.
func NewCluster(m, goal ring.Map, statusOf func(ring.NodeID) wire.NodeStatus) Cluster {
	c := Cluster{Map: m, Evicts: Evicts(m, statusOf)}
	isPaused := slices.ContainsFunc(m.Members, func(member ring.Member) bool {
		return statusOf(member.ID).Coordinator.LacksRoomFor == m.Resize.Epoch
	})
	keysMove := m.Resizing() && m.Resize.Epoch != 0 && !isPaused // sizes and calls are about to change
	// A scan visits the nodes in turn, and would miss the keys of a leader that moves to a node that it has passed.
	isScanned := slices.ContainsFunc(m.Members, func(member ring.Member) bool { return statusOf(member.ID).Scanned })
	weights := PartitionWeights(m, ReplicaWeights(m, statusOf), statusOf)
	var largest uint64
	for _, w := range weights {
		largest = max(largest, w.Memory)
	}
	for _, member := range m.Members {
		s := statusOf(member.ID)
		n := Node{ID: member.ID, Capacity: Capacity(s, largest), Full: s.Full}
		n.LimitedByDisk = n.Capacity != s.MaxMemory
		if n.LimitedByDisk {
			n.SecondCopy = largest
		}
		n.Ready = serves(member, s) && member.State == ring.Active && s.Disk.State < wire.DiskFull
		cannotWait := m.ChangingRules() && n.share(int64(s.DataBytes())) > HealingShare*whole
		n.KeepsReplicas = (keysMove && !cannotWait) || isCrowdedOut(s)
		n.KeepsLeaders = keysMove || isScanned
		c.Nodes = append(c.Nodes, n)
	}
	// Eviction follows only the memory limit, so it does not protect a disk that fills first.
	diskFillsFirst := !c.Evicts && slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.LimitedByDisk })
	at := c.positions()
	for p := range m.Span() {
		partition := Partition{Owners: goal.Owners[p], Holders: m.Holders(p), Bytes: weights[p].Memory, Evictable: weights[p].Evictable}
		if diskFillsFirst {
			partition.Evictable = 0
		}
		if keysMove && !m.ChangingRules() { // see Grown
			partition.Pinned = slices.Clip(partition.Owners)
		}
		if next := partition.observe(m, p, statusOf); next != partition.Leader { // their calls are about to change
			c.Nodes[at[partition.Leader]].KeepsLeaders = true
			c.Nodes[at[next]].KeepsLeaders = true
		}
		c.Partitions = append(c.Partitions, partition)
	}
	for rule := range m.Layout.Rules.All() {
		if next, stays := m.Resize.Rules.Find(rule.Prefix); keysMove && (!stays || next.Slot != rule.Slot) {
			shrinking := &c.Partitions[m.Partition(rule.Slot)]
			shrinking.Pinned = slices.Concat(shrinking.Pinned, shrinking.Holders)
		}
	}
	for _, e := range m.Balance.Exceptions {
		isFixed := e.Manual || keysMove // see Anticipate
		if isFixed && e.Partition < len(c.Partitions) {
			c.Partitions[e.Partition].respect(e)
		}
	}
	return c
}

// Predict returns m and its goal with the replicas that automatic balancing would move or redirect next.
func Predict(m, goal ring.Map, statusOf func(ring.NodeID) wire.NodeStatus) (ring.Map, ring.Map) {
	return replan(m, goal, func(m, goal ring.Map) Cluster { return NewCluster(m, goal, statusOf) })
}

// PredictAfterMoves is [Predict] for a map whose owners are assumed to have changed since the statuses were sent. The partitions
// have the given weights, and count as healthy unless one of their nodes is failing.
func PredictAfterMoves(m, goal ring.Map, weights []Weight, statusOf func(ring.NodeID) wire.NodeStatus) (ring.Map, ring.Map) {
	isFailing := func(id ring.NodeID) bool {
		member, _ := m.Member(id)
		return !serves(member, statusOf(id))
	}
	return replan(m, goal, func(m, goal ring.Map) Cluster {
		c := NewCluster(m, goal, statusOf)
		for p := range c.Partitions {
			partition := &c.Partitions[p]
			partition.Bytes, partition.Healthy = weights[p].Memory, !slices.ContainsFunc(partition.Holders, isFailing)
		}
		return c
	})
}

// replan returns m and its goal after a few plans for replicas.
func replan(m, goal ring.Map, describe func(m, goal ring.Map) Cluster) (ring.Map, ring.Map) {
	const maxPlans = 4
	for plans := 0; plans < maxPlans && m.Balance.Mode == ring.BalanceOn; plans++ {
		changes := planReplicas(describe(m, goal))
		if len(changes) == 0 {
			break
		}
		next, err := directory.Except(m, Exceptions(changes))
		if err != nil {
			break
		}
		m.Balance = next
		goal, _ = directory.Goal(m) // Except has succeeded, so there is a goal
	}
	return m, goal
}

// Capacity returns how many bytes of memory a node's keys can take within its memory limit and its disk, or zero if there is no
// limit. The argument largest is the size of the largest replica that the node may get. That replica takes disk space twice, because
// it writes a new snapshot before it removes the last. The reported usable space already allows for the node's present replicas.
func Capacity(s wire.NodeStatus, largest uint64) uint64 {
	var present uint64
	for i := range s.Replicas {
		present = max(present, s.Replicas[i].Summary.MemoryBytes)
	}
	secondCopy := min(largest-min(largest, present), s.Disk.Room/2)
	onDisk := max(s.DataBytes()+s.Disk.Room-secondCopy, 1)
	if s.Disk.Capacity > 0 && (s.MaxMemory == 0 || onDisk < s.MaxMemory) {
		return onDisk
	}
	return s.MaxMemory
}

// isCrowdedOut reports whether other files are filling a node's volume. Moving its little data would not help.
func isCrowdedOut(s wire.NodeStatus) bool {
	return s.Disk.Room < s.DataBytes() && s.DataBytes() < s.Disk.Capacity/100
}

func serves(member ring.Member, s wire.NodeStatus) bool {
	return !member.Failing() && s.Recovered && !s.Stuck && !s.Leaving
}

// observe fills in what the holders of partition p report. It returns the node that will lead once the controller has caught up.
func (partition *Partition) observe(m ring.Map, p int, statusOf func(ring.NodeID) wire.NodeStatus) ring.NodeID {
	var term raft.Term
	for _, id := range partition.Holders {
		if s, _ := statusOf(id).Replica(p); s.Raft.Role == raft.Leader && s.Raft.Vote.Term > term {
			term, partition.Leader = s.Raft.Vote.Term, id
			partition.Calls, partition.Served = s.CallRate, s.Calls
		}
	}
	if partition.Leader == 0 {
		return 0
	}
	failing := slices.DeleteFunc(slices.Clone(partition.Holders), func(id ring.NodeID) bool {
		member, _ := m.Member(id)
		s, _ := statusOf(id).Replica(p)
		return serves(member, statusOf(id)) && ring.NodeID(s.Raft.Leader) == partition.Leader && !s.Raft.Damaged && s.Stopped == ""
	})
	partition.Healthy = len(failing) == 0
	remote := reach.Remote(partition.Holders, partition.Leader, func(id ring.NodeID) []wire.Hearing { return statusOf(id).Hearings })
	fit := ring.Without(directory.Candidates(m, p), append(failing, remote...))
	if !ring.SameNodes(partition.Owners, partition.Holders) {
		return partition.Leader
	}
	partition.Electable = fit
	if preferred := partition.Owners[0]; slices.Contains(fit, preferred) {
		return preferred
	}
	return partition.Leader
}

// respect keeps plans from undoing an exception.
func (partition *Partition) respect(e ring.Exception) {
	if !slices.Contains(partition.Owners, e.To) {
		return
	}
	partition.Pinned = append(partition.Pinned, e.To)
	if e.Leads() {
		partition.Electable = nil
	} else {
		partition.Barred = append(partition.Barred, e.From)
	}
}
