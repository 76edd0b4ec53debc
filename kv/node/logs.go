package node

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
)

// LogLimits bound what all replicas of a node together keep of their logs, so that its memory and
// the time of a start do not grow with the number of partitions. The zero value bounds nothing:
// each replica then follows [Config.SnapshotBytes] and its Raft settings alone.
type LogLimits struct {
	// Operations and Bytes limit what was applied and is in no snapshot. Beyond either, the
	// replica that has most takes a snapshot. So replicas take turns, even under an even load.
	Operations, Bytes int
}

// The limits grow with the snapshots of a node, which keeps the cost of snapshots for each write
// constant. Short writes are bounded more tightly than long ones: they take several times their
// length in memory, and the disk has room to spare for them.
const (
	stateBytesPerOperation = 2 << 10
	logBytesPerStateByte   = 2
)

// logGrew takes note of the size of a log, and asks for a snapshot if all are too long together.
func (n *Node) logGrew(ctx actors.Context, m peer.LogSize) {
	limits := n.config.Logs
	i, hosted := n.find(m.Group)
	if !hosted || limits == (LogLimits{}) {
		return
	}
	n.peers[i].log = m
	var operations, bytes, stateBytes int
	for _, p := range n.peers {
		operations += p.log.Operations
		bytes += p.log.Bytes
		stateBytes += p.log.StateBytes
	}
	var longer func(a, b hostedPeer) int
	switch {
	case operations > max(limits.Operations, stateBytes/stateBytesPerOperation):
		longer = func(a, b hostedPeer) int { return cmp.Compare(a.log.Operations, b.log.Operations) }
	case bytes > max(limits.Bytes, stateBytes*logBytesPerStateByte):
		longer = func(a, b hostedPeer) int { return cmp.Compare(a.log.Bytes, b.log.Bytes) }
	default:
		return
	}
	i, _ = n.find(slices.MaxFunc(n.peers, longer).group)
	longest := &n.peers[i]
	longest.log.Operations, longest.log.Bytes = 0, 0 // until it reports again
	ctx.Mark(markLogsFull)
	ctx.Send(longest.ref, journal.Compact{Group: longest.group})
}

// shareTrailing returns c with a replica's share of what may be kept from before snapshots. Only
// a leader whose follower lags keeps more.
func (l LogLimits) shareTrailing(c raft.Config, partitions int) raft.Config {
	if l != (LogLimits{}) {
		c.LaggingBytes = min(c.TrailingBytes, 2*l.Bytes/partitions) // a node leads half at most, as a rule
		c.TrailingBytes /= partitions
	}
	return c
}
