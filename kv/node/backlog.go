package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A leader keeps the entries that a follower needs after its snapshot. Few replicas catch up at once, so their backlogs
// share one bound, and any of them may use all of it.

// backlogMemory returns the bound. It includes the half of the free share for data that snapshots may not use. A backlog
// that is far larger than the data belongs to a follower that cannot keep up, so a large budget does not raise it further.
func (n *Node) backlogMemory() int {
	const ampleBytes = 512 << 20
	m, stateBytes := &n.logMemory, n.stateBytes()
	return min(m.shares.backlog+max(m.shares.data-stateBytes, 0)/2, max(stateBytes, ampleBytes))
}

// limitBacklogs keeps the backlogs within their bound.
func (n *Node) limitBacklogs(ctx actors.Context) {
	if bytes := n.logMemory.sum.Backlog; bytes > 0 && bytes > n.backlogMemory() {
		n.dropLargestBacklog(ctx)
	}
}

// tickBacklogs drops a backlog if the process needs its memory, because the other shares are full too. That would not help a
// node whose data is far beyond its share.
func (n *Node) tickBacklogs(ctx actors.Context) {
	m := &n.logMemory
	mayHelp := m.sum.Backlog > m.shares.Trailing && n.stateBytes() <= m.shares.data+m.shares.data/4
	if mayHelp && n.config.IsMemoryShort != nil && n.config.IsMemoryShort() {
		n.dropLargestBacklog(ctx)
	}
}

// dropLargestBacklog chooses the largest backlog, so that a slow follower cannot take the memory from a fast follower.
func (n *Node) dropLargestBacklog(ctx actors.Context) {
	m := &n.logMemory
	largest := &n.peers[0]
	for i := range n.peers {
		if n.peers[i].logMemory.Backlog > largest.logMemory.Backlog {
			largest = &n.peers[i]
		}
	}
	m.sum.Backlog -= largest.logMemory.Backlog
	ctx.Send(largest.ref, peer.DropBacklog{Bytes: largest.logMemory.Backlog})
	largest.logMemory.Backlog = 0 // until it reports again
}
