package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/space"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// Package space makes all decisions about the disk. The node only passes measurements to it and carries out its plans.

// spaceTick fires every [space.TickInterval].
type spaceTick struct{}

// DiskLost notifies a node that its data directory is gone. Its partitions then reject new data as if its disk were full,
// and the node starts no compaction for the sake of disk space, because that would fail and stop it.
type DiskLost struct{}

// diskSpace holds the node's planner, and the parts of its plans that the node has already sent.
type diskSpace struct {
	planner   *space.Planner
	limits    peer.DiskLimits   // the limits last sent to the peers
	reserve   actors.Reserve    // the reserve last set on the disk
	keepFree  snapshot.KeepFree // the value last sent to the snapshot manager
	keepsLogs bool              // see [journal.Size]
	logged    wire.DiskState    // the state that was logged last
	nextLog   time.Duration     // until then, only a worse state is logged
}

// receiveSpace handles the messages about disk space.
func (n *Node) receiveSpace(ctx actors.Context, m actors.Message) {
	planner, now, volume := n.space.planner, ctx.Now(), actors.SpaceOf(ctx.Disk())
	switch m := m.(type) {
	case spaceTick:
		change := n.config.Map.Resize
		planner.SetMembers(n.members)
		planner.SetLeftBehind(leftBehind(n.config.Map))
		before := ring.Layout{Count: change.From, Rules: n.config.Map.Layout.Rules}
		planner.SetSpreading(n.config.Map.Resizing() && change.Epoch != 0 && change.Spreads(before))
		n.carryOut(ctx, planner.Tick(now, volume))
		n.makeRoomForRepair(ctx)
		n.tickArchive(ctx)
		n.tickBacklogs(ctx)
		n.rescueStranded(ctx)
		n.reportHashingClients(ctx)
		ctx.After(space.TickInterval, spaceTick{})
		return
	case peer.DiskUse:
		if due := planner.ReportReplica(now, volume, m); !due {
			return
		}
	case journal.Size:
		planner.ReportJournal(now, m)
		n.space.keepsLogs = m.KeepsLogs
	case snapshot.Transfers:
		planner.ReportTransfers(m)
	case DiskLost:
		planner.ReportLoss()
	case peer.SpaceRequest:
		planner.Request(now, m)
	case capacity:
		planner.ReportMember(m.Node, m.Disk)
	}
	n.carryOut(ctx, planner.Plan(now, volume))
}

// makeRoomForRepair lets the journal give up the logs that it keeps for damaged replicas, if they may block the repair.
func (n *Node) makeRoomForRepair(ctx actors.Context) {
	if !n.space.keepsLogs || n.space.logged == wire.DiskOK {
		return
	}
	var led journal.Led
	for _, p := range n.peers {
		if p.hasLeader {
			led = append(led, p.group)
		}
	}
	ctx.Send(n.local(journal.Name), led)
}

func leftBehind(m ring.Map) (ids []actors.NodeID) {
	for i := range m.Members {
		if member := &m.Members[i]; member.LeftBehind {
			ids = append(ids, actors.NodeID(member.ID))
		}
	}
	return ids
}

// withDiskStates returns a copy of the hearings with the states that the other nodes have announced for their disks.
func (n *Node) withDiskStates(hearings []wire.Hearing) []wire.Hearing {
	hearings = slices.Clone(hearings)
	for i := range hearings {
		hearings[i].Disk = n.space.planner.MemberState(hearings[i].Node)
	}
	return hearings
}

// carryOut sends the decisions of a plan to the actors that act on them.
func (n *Node) carryOut(ctx actors.Context, plan *space.Plan) {
	s := &n.space
	if plan.Capacity != n.capacity.Disk {
		n.capacity.Disk = plan.Capacity
		n.announceCapacity(ctx)
	}
	n.reportDiskState(ctx, plan.Status)
	if meter, metered := ctx.Disk().(actors.SpaceMeter); metered && plan.Reserve != s.reserve {
		s.reserve = plan.Reserve
		meter.Reserve(plan.Reserve)
	}
	if plan.KeepFree != s.keepFree {
		s.keepFree = plan.KeepFree
		ctx.Send(n.local(snapshot.Name), plan.KeepFree)
	}
	switch plan.Began {
	case space.Short:
		ctx.Mark(markReclaimedShort)
	case space.Idle:
		ctx.Mark(markReclaimedIdle)
	}
	for _, g := range plan.Snapshots {
		ctx.Send(n.local(message.PeerName(g)), journal.Compact{Group: g})
	}
	if plan.Renew {
		ctx.Send(n.local(journal.Name), journal.Renew{Optional: plan.Optional})
	}
	if l := plan.Limits; !l.Equal(s.limits) {
		s.limits = l
		for _, p := range n.peers {
			ctx.Send(p.ref, l)
		}
	}
	for _, a := range plan.Answers {
		ctx.Send(n.local(message.PeerName(a.Group)), a.SpaceAnswer)
	}
	if plan.Shrunk && n.config.OnShrunk != nil {
		n.config.OnShrunk()
	}
}

// reportDiskState logs a worse state at once and a better one after a pause, so that a node at the limit does not
// fill the log. It also alerts the controller to a full disk.
func (n *Node) reportDiskState(ctx actors.Context, status wire.DiskStatus) {
	s := &n.space
	state := min(status.State, wire.DiskFull)
	if state == s.logged || (state < s.logged && ctx.Now() < s.nextLog) {
		return
	}
	log := ctx.Log().With("free_MiB", status.Free>>20, "volume_MiB", status.Capacity>>20)
	if state == wire.DiskFull {
		ctx.Mark(markDiskFull)
		n.alertController(ctx)
	}
	switch {
	case status.State == wire.DiskBlocked:
		log.Error("the disk is full and the reserve is used up: this node cannot write at all; free space on the volume")
	case state == wire.DiskFull:
		log.Error("the disk is full: this node's partitions reject writes that need more space, but still serve reads and deletes; delete " +
			"keys or free space on the volume")
	case s.logged == wire.DiskFull:
		log.Warn("the disk has free space again: accepting writes", "room_MiB", status.Room>>20)
	case state == wire.DiskLow:
		log.Warn("the disk is nearly full: delete keys or free space on the volume before writes are rejected",
			"room_MiB", status.Room>>20)
	default:
		log.Info("the disk is no longer nearly full")
	}
	s.logged, s.nextLog = state, ctx.Now()+10*time.Second
}
