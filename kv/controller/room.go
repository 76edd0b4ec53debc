package controller

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// rebalanceShare is how much of its memory limit a node may fill with replicas that could stay where they
// are. The rest is left for writes: a full node stops all partitions that it holds from growing.
const rebalanceShare = 0.9

// A ledger holds what partitions and nodes weigh in one round.
type ledger struct {
	size []uint64 // by partition: the bytes of its largest replica
	// used is what each node holds once all moves to it are done. Replicas that leave count until they are gone.
	used map[ring.NodeID]uint64
}

// partitionSizes returns the memory that the largest replica of each partition takes.
func partitionSizes(m ring.Map, status func(ring.NodeID) wire.NodeStatus) []uint64 {
	sizes := make([]uint64, m.Partitions())
	for p := range sizes {
		for _, id := range m.Holders(p) {
			replica, _ := status(id).Replica(p)
			sizes[p] = max(sizes[p], replica.Summary.MemoryBytes)
		}
	}
	return sizes
}

func (r *round) newLedger() ledger {
	l := ledger{
		size: partitionSizes(r.m, func(id ring.NodeID) wire.NodeStatus { return r.nodes[id].status }),
		used: map[ring.NodeID]uint64{},
	}
	for _, member := range r.m.Members {
		l.used[member.ID] = r.nodes[member.ID].status.DataBytes()
	}
	for p, size := range l.size {
		for _, id := range r.m.Holders(p) {
			replica, _ := r.nodes[id].status.Replica(p)
			l.used[id] += size - replica.Summary.MemoryBytes
		}
	}
	return l
}

// reserve counts a new replica of the group p against a node.
func (l ledger) reserve(p int, id ring.NodeID) {
	if p != ring.Directory {
		l.used[id] += l.size[p]
	}
}

// fullness returns the share of its memory limit that a node uses with so many more bytes. An older release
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

// lacksRoom returns why a node has no room for a new replica of the group p, or "". The text holds no current
// sizes, so that it is the same for all partitions and rounds.
func (r *round) lacksRoom(p int, id ring.NodeID) string {
	if p == ring.Directory {
		return ""
	}
	after := r.fullness(id, r.ledger.size[p])
	if after < 1 && (after <= rebalanceShare || r.mustMove(p, after)) {
		return ""
	}
	limit := "its --max-memory"
	if bytes := r.nodes[id].status.MaxMemory; bytes > 0 {
		limit += " of " + mebibytes(bytes)
	}
	return fmt.Sprintf("waiting for room on node %d, which would come too close to %s: "+
		"raise the memory limit, add nodes, or delete keys", id, limit)
}

// mustMove reports whether a new replica of partition p is worth filling a node to the given share of its
// memory limit: the partition lacks a replica, or the replica that it replaces cannot stay or is on a fuller node.
func (r *round) mustMove(p int, fullness float64) bool {
	owners, target := r.m.Owners[p], r.target(p)
	return len(owners) < len(target) || slices.ContainsFunc(ring.Without(owners, target), func(id ring.NodeID) bool {
		n := r.nodes[id]
		return n.State != ring.Active || n.Down || r.stoppedForGrace(n, p) || r.fullness(id, 0) > fullness
	})
}

// outgrown reports whether a node that receives a replica of the group p has run out of room since the move began.
func (r *round) outgrown(p int, id ring.NodeID) bool {
	return p != ring.Directory && r.fullness(id, 0) >= 1
}

// A Shortage is a node whose memory limit is too low for the replicas that a placement gives it.
type Shortage struct {
	Node ring.NodeID
	// Holds is what the node's keys and values take now, Needs what they would take, and Limit its memory
	// limit. All are in bytes.
	Holds, Needs, Limit uint64
	// Incoming are the partitions that the node would receive.
	Incoming []int
}

// String gives the sizes.
func (s Shortage) String() string {
	return fmt.Sprintf("node %d would need %s, and its --max-memory is %s (it holds %s now)",
		s.Node, mebibytes(s.Needs), mebibytes(s.Limit), mebibytes(s.Holds))
}

// Shortages returns the nodes that cannot receive all replicas that goal adds to m, judging by the answers of
// the members. A node that has not answered, or runs an older release, counts as unlimited.
func Shortages(m, goal ring.Map, answers map[ring.NodeID]wire.NodeStatus) (list []Shortage) {
	sizes := partitionSizes(m, func(id ring.NodeID) wire.NodeStatus { return answers[id] })
	for _, member := range m.Members {
		s := Shortage{Node: member.ID, Holds: answers[member.ID].DataBytes(), Limit: answers[member.ID].MaxMemory}
		for _, p := range goal.PartitionsOf(member.ID) {
			if s.Needs += sizes[p]; !m.Owns(member.ID, p) {
				s.Incoming = append(s.Incoming, p)
			}
		}
		if s.Limit > 0 && s.Needs >= s.Limit && len(s.Incoming) > 0 {
			list = append(list, s)
		}
	}
	return list
}

func mebibytes(bytes uint64) string {
	return strconv.FormatFloat(math.Round(float64(bytes)/(1<<20)*100)/100, 'f', -1, 64) + " MiB"
}
