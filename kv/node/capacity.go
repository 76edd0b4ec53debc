package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/space"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A capacity says how much more a node can store. A write takes memory and disk space on every replica, so heartbeats
// carry the capacity to the leaders of the node's partitions. The root actor sends its own capacity to the heartbeats
// actor, which sends back the capacities of the other members.
type capacity struct {
	Node       actors.NodeID
	MemoryFull bool
	Quota      peer.Quota
	Disk       space.Capacity
}

// capacityOf returns the capacity that a heartbeat reports.
func capacityOf(id actors.NodeID, b Heartbeat) capacity {
	disk := space.Capacity{State: b.Disk, Credit: b.DiskCredit, Slack: b.DiskSlack, Reclaiming: b.DiskReclaiming}
	disk.DeletionsOnly = b.DiskDeletionsOnly
	return capacity{Node: id, MemoryFull: b.Full && b.Disk == wire.DiskOK, Quota: b.Quota, Disk: disk}
}

// announceCapacity passes this node's capacity to the heartbeats. While its disk is frozen, the node neither stores nor
// deletes data, so it sets no limits. A disk that is blocked for lack of space is still reported.
func (n *Node) announceCapacity(ctx actors.Context) {
	c := n.capacity
	if n.stuck && c.Disk.State != wire.DiskBlocked {
		c = capacity{Node: c.Node}
	}
	ctx.Send(n.local(heartbeatsName), c)
}

// setCapacity records this node's capacity. The other members are informed immediately if the disk has changed its
// state, has less credit, or has begun to reclaim space.
func (h *heartbeats) setCapacity(ctx actors.Context, c capacity) {
	old := h.capacity.Disk
	stateChanged := c.Disk.State != old.State || c.Disk.DeletionsOnly != old.DeletionsOnly
	urgent := stateChanged || c.Disk.Credit < old.Credit || (c.Disk.Reclaiming && !old.Reclaiming)
	urgent = urgent || c.concernsWaitingWriters(h.capacity)
	h.capacity = c
	for i := 0; urgent && h.started && i < len(h.members); i++ {
		h.send(ctx, h.members[i].id)
	}
}

// noteCapacity informs the node if a heartbeat shows that the capacity of a member has changed. A member that is silent,
// or does not hear this node, counts as having plenty of space, because it must not block the others.
func (h *heartbeats) noteCapacity(ctx actors.Context, m *member, b Heartbeat) {
	c := capacityOf(m.id, b)
	if b.Deaf {
		c = capacity{Node: m.id}
	}
	if c.MemoryFull != m.capacity.MemoryFull || c.Quota != m.capacity.Quota || c.Disk != m.capacity.Disk {
		m.capacity = c
		ctx.Send(h.owner, c)
	}
}
