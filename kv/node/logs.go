package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
)

// LogLimits bound the total size of the logs that a node's replicas keep, so that its memory and startup time do not
// grow with the number of partitions. The zero value bounds nothing: each replica then follows [Config.SnapshotBytes]
// and its Raft settings alone.
type LogLimits struct {
	// Operations and Bytes limit the applied entries that no snapshot covers yet, unless the node's state is more than
	// twice as large as its logs. Beyond either limit one replica takes a snapshot.
	Operations, Bytes int
}

// memoryWeight is how many bytes of snapshot it is worth to free a byte of [peer.LogMemory.Replaceable]. Short entries cannot
// leave memory before a snapshot, so a log of them could otherwise take more memory than the state.
const memoryWeight = 2

// logGrew records the size of a log, and asks for a snapshot if the logs are too long in total.
//
// It asks the replica whose log is longest in relation to its state, and keeps the logs at about half the size of the
// state. Under an even load the replicas then take turns, and each writes a snapshot when its log is as long as
// that snapshot. An idle replica with a large state is left alone.
func (n *Node) logGrew(ctx actors.Context, m peer.LogSize) {
	limits := n.config.Logs
	i, hosted := n.find(m.Group)
	if !hosted || limits == (LogLimits{}) {
		return
	}
	n.peers[i].log = m
	var operations, bytes, stateBytes int
	// A snapshot of a small state still costs several syncs, which weigh as much as this many bytes.
	fixedCost := max(limits.Bytes/1024, 1)
	gain := func(l peer.LogSize) float64 { return float64(l.Bytes) / float64(l.StateBytes+fixedCost) }
	best := &n.peers[i]
	for i := range n.peers {
		p := &n.peers[i]
		operations += p.log.Operations
		bytes += p.log.Bytes
		stateBytes += p.log.StateBytes
		if gain(p.log) > gain(best.log) {
			best = p
		}
	}
	beyondLimits := operations > limits.Operations || bytes > limits.Bytes
	// The logs are compared with half of the state. The chosen log counts only half its size, which is its average size
	// between two snapshots. That matters on a node with few replicas.
	memory := 2*n.logMemory.sum.Replaceable - best.logMemory.Replaceable
	worthwhile := 2*bytes-best.log.Bytes+memory*memoryWeight > stateBytes
	// Logs that are held in memory are replaced under a memory limit, even if that costs more.
	crowded := n.logsOutgrowData() && bytes > max(limits.Bytes, n.config.MaxMemory/2)
	if ((beyondLimits && worthwhile) || crowded) && n.space.planner.AdmitSnapshot(ctx.Now(), best.group) {
		best.log.Operations, best.log.Bytes = 0, 0 // until it reports again
		ctx.Mark(markLogsFull)
		ctx.Send(best.ref, journal.Compact{Group: best.group})
	}
}

// logsOutgrowData reports whether the budget would let the logs keep much more in memory than is reasonable for the memory limit.
func (n *Node) logsOutgrowData() bool {
	return n.config.MaxMemory > 0 && n.logMemory.shares.Cached > n.config.MaxMemory/4
}

// shareTrailing returns c with one replica's share of the log entries that may be kept after a snapshot. Only a leader
// with a lagging follower keeps more than its share.
func (l LogLimits) shareTrailing(c raft.Config, partitions int) raft.Config {
	if l != (LogLimits{}) {
		c.LaggingBytes = min(c.TrailingBytes, 2*l.Bytes/partitions) // a node usually leads at most half of the partitions
		c.TrailingBytes /= partitions
	}
	return c
}

// shareLinks returns c with one replica's share of the small lane.
func (n *Node) shareLinks(c raft.Config, partitions int) raft.Config {
	const busyPartitions = 8 // how many partitions can use their whole share of the small lane at once without delaying heartbeats
	if c.SmallLaneBytes > 0 {
		c.SmallLaneBytes = n.config.Scale.Bytes(max(c.SmallLaneBytes*busyPartitions/max(partitions, busyPartitions), 1))
	}
	return c
}
