package node

import (
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A replica is stranded if only its link to the leader is cut. It then applies no deletions. If that keeps its node full,
// all other partitions of the node refuse data too. The node therefore asks a member that it can hear to take over.

// strandedTimeouts is for how many election timeouts replicas must lack a leader. An ordinary failover ends sooner.
const strandedTimeouts = 3

// rescueStranded is called periodically.
func (n *Node) rescueStranded(ctx actors.Context) {
	stranded := n.strandedPartitions()
	if len(stranded) > 0 && ctx.Now() < n.strandedSince+strandedTimeouts*n.config.Raft.ElectionTimeout {
		return
	}
	n.strandedSince = ctx.Now()
	for _, p := range stranded {
		heard := slices.DeleteFunc(slices.Clone(n.owners[p]), func(id ring.NodeID) bool { return id == ring.NodeID(n.self) || n.isSilent(id) })
		if len(heard) > 0 {
			to := actors.NodeID(heard[ctx.Rand()%uint64(len(heard))])
			ctx.Send(actors.Ref{Node: to, Name: wire.Name}, message.TransferRequest{ID: uint64(wire.Group(p)), To: raft.ID(to)})
		}
	}
}

// strandedPartitions returns the partitions whose replicas may be stranded, if this node is full and that can harm
// other partitions.
func (n *Node) strandedPartitions() (partitions []int) {
	isFull := n.capacity.MemoryFull || n.capacity.Disk.State >= wire.DiskFull
	if !isFull || len(n.silent) == 0 || n.config.Map.Span() == 1 {
		return nil
	}
	for _, hosted := range n.peers {
		p := wire.Partition(hosted.group)
		if p < len(n.leaders) && n.leaders[p] == 0 && slices.ContainsFunc(n.owners[p], n.isSilent) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

func (n *Node) isSilent(id ring.NodeID) bool { return slices.Contains(n.silent, actors.NodeID(id)) }

// takeOver passes the request of a stranded replica's node to the leader. The request's ID is the group.
func (n *Node) takeOver(ctx actors.Context, from actors.Ref, q message.TransferRequest) {
	g := raft.GroupID(q.ID)
	p := wire.Partition(g)
	if from.Node.IsClient() || p < 0 || p >= len(n.leaders) || n.leaders[p] == 0 || n.leads(p) || n.handover != nil {
		return
	}
	ctx.Send(actors.Ref{Node: actors.NodeID(n.leaders[p]), Name: message.PeerName(g)}, message.TransferRequest{To: raft.ID(n.self)})
}
