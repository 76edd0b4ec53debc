package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// A hostedPeer is the actor that drives the replica of a group on this node.
type hostedPeer struct {
	group       raft.GroupID
	ref         actors.Ref
	log         peer.LogSize         // as last reported
	evictable   peer.EvictableMemory // likewise
	memoryBytes int                  // likewise
	logMemory   peer.LogMemory       // likewise
	hasLeader   bool                 // likewise
	logLimits   peer.LogLimits       // as last sent
}

// startPeers starts a peer for each partition that the map gives this node, and for each other group
// in the journal, which this node was asked to host. A removed replica keeps its tombstone.
func (n *Node) startPeers(ctx actors.Context, m journal.Recovered) {
	n.damaged, n.newlyDamaged = m.Damaged, m.NewlyDamaged
	if !n.checkMap(ctx, m.States) {
		return
	}
	states := n.deferUnknown(ctx, m.States)
	for _, s := range states {
		if s.Tombstone != nil {
			n.addTombstone(ctx, s.Group, *s.Tombstone)
		}
	}
	for _, partition := range n.config.Map.PartitionsOf(ring.NodeID(ctx.Self().Node)) {
		if group := wire.Group(partition); n.mayHost(group) && !n.wasRemoved(group) {
			n.spawn(ctx, group, n.stateOf(states, group))
		}
	}
	for _, s := range states {
		if s.Tombstone == nil && !n.hosts(s.Group) {
			n.spawn(ctx, s.Group, s.State)
		}
	}
	n.recovered = true
	n.space.planner.Recovered()
	for _, g := range n.toHost {
		n.host(ctx, g)
	}
	n.toHost = nil
	n.hostByMap(ctx)
}

// checkMap halts the node if its journal holds a group that its map does not have, and that no later map can add.
func (n *Node) checkMap(ctx actors.Context, states []journal.GroupState) bool {
	if n.config.Map.Elastic() && n.config.MaxLevel >= store.LayoutLevel {
		return true
	}
	for _, s := range states {
		if !n.config.Map.HasGroup(wire.Partition(s.Group)) {
			ctx.Halt(fmt.Errorf("node %v: the journal contains partition %d, but the cluster map has only %d partitions: start the node "+
				"with its original members, partitions and replication factor",
				ctx.Self().Node, wire.Partition(s.Group), n.config.Map.Partitions()))
			return false
		}
	}
	return true
}

// host starts an empty replica of a group unless this node has one. Until the journal has been read, the existing
// replicas are unknown, so the group is queued.
func (n *Node) host(ctx actors.Context, g raft.GroupID) {
	switch {
	case !n.mayHost(g) || n.hosts(g) || n.wasRemoved(g):
	case n.recovered:
		n.spawn(ctx, g, raft.State{Damaged: n.mayHaveLost(wire.Partition(g))})
	default:
		ctx.Mark(markHostedEarly)
		n.toHost = append(n.toHost, g)
	}
}

func (n *Node) spawn(ctx actors.Context, group raft.GroupID, s raft.State) {
	if n.mayHaveLost(wire.Partition(group)) && s.Vote.Term == 0 && len(s.Entries) == 0 && s.Snapshot.Index == 0 {
		ctx.Mark(markHostedDamaged)
	}
	c := peer.Config{
		Group:         group,
		Raft:          n.raftConfig(raft.ID(ctx.Self().Node), wire.Partition(group)),
		State:         s,
		Journal:       n.local(journal.Name),
		Snapshots:     n.local(snapshot.Name),
		Feed:          n.local(wire.FeedName),
		Owner:         ctx.Self(),
		Label:         slog.Int("partition", wire.Partition(group)),
		Machine:       n.config.Machine(group),
		MaxPending:    n.config.MaxPending,
		OnLongJob:     n.config.OnLongJob,
		SnapshotBytes: n.config.SnapshotBytes,
		PieceBytes:    cmp.Or(n.config.PieceBytes, n.snapshotPieceBytes()),
		MemoryStep:    n.memoryStep(),
		Full:          n.full,
		Work:          n.workLimits(),
		Logs:          n.logLimits(0),
		Unmet:         n.unmet,
		Members:       n.members,
		Gated:         group != wire.DirectoryGroup, // a node with a new address must announce that before it can be met
		LevelUnknown:  n.config.Map.Elastic() && n.config.Map.Level <= store.FirstLevel,
		MovedTo:       n.movedTo(n.config.Map, group),
		SharesJournal: sharesJournal(n.config.Map, group),
		Scale:         n.config.Scale,
		Headroom:      n.config.Headroom,
	}
	c.CompareInterval, c.Quarantined = n.config.CompareInterval, n.quarantined.reasons[group]
	c.Opponents, c.CommitSaveInterval = n.quarantined.opponents[group], n.config.Raft.ElectionTimeout/2
	delete(n.quarantined.opponents, group)
	if !n.recovered && s.Vote.Term > 0 {
		c.Waited = ctx.Now() - n.startedAt
	}
	if group == wire.DirectoryGroup {
		c.Label, c.SnapshotBytes = slog.String("group", "directory"), min(c.SnapshotBytes, directorySnapshotBytes)
		c.Work = peer.WorkLimits{}
	}
	ref := ctx.Spawn(message.PeerName(group), peer.New(c))
	if len(n.quotas) > 0 {
		ctx.Send(ref, n.quotas)
	}
	i, _ := n.find(group)
	n.peers = slices.Insert(n.peers, i, hostedPeer{group: group, ref: ref, logLimits: c.Logs})
	n.space.planner.AddReplica(group)
	ctx.Send(ref, n.space.limits)
	for _, id := range n.silent {
		ctx.Send(ref, peer.NodeLiveness{Node: id, Silent: true, Unmet: n.unmet})
	}
}

// raftConfig returns the settings of the replica with the given ID. The group's initial voters come from the map's
// Founders, even if the owners have changed since. With different initial voters after a restart, two majorities of the
// group might not overlap. The first owner of a partition is its preferred leader.
func (n *Node) raftConfig(id raft.ID, partition int) raft.Config {
	sharers := n.config.Map.Span()
	if n.config.Map.Spare(partition) { // a group that is unused now keeps these settings when it gets keys
		sharers = len(n.config.Map.Owners)
	}
	c := n.config.Logs.shareTrailing(n.shareLinks(n.config.Raft, sharers), sharers)
	c = n.logMemory.shareMemory(c, sharers)
	c.ID, c.Voters = id, nil
	founders := raftIDs(n.config.Map.FoundersOf(partition))
	if !slices.Contains(founders, id) {
		c.Founders = founders // the replica was added later, and learns the members from the others
		return c
	}
	c.Voters = founders
	c.Preferred = n.config.Map.OwnersOf(partition)[0] == ring.NodeID(id)
	return c
}

// stateOf finds the state of g in states, which are sorted by group. A group without a state is
// new here, unless the journal has lost records.
func (n *Node) stateOf(states []journal.GroupState, g raft.GroupID) raft.State {
	i, found := slices.BinarySearchFunc(states, g, func(s journal.GroupState, g raft.GroupID) int {
		return cmp.Compare(s.Group, g)
	})
	if !found {
		return raft.State{Damaged: n.mayHaveLost(wire.Partition(g))}
	}
	return states[i].State
}

// forwardLiveness reports to all peers whether another node is alive. That includes peers whose group has no replica on
// that node, because one may be added at any time.
func (n *Node) forwardLiveness(ctx actors.Context, m peer.NodeLiveness) {
	n.silent = slices.DeleteFunc(n.silent, func(id actors.NodeID) bool { return id == m.Node })
	if m.Silent {
		n.silent = append(n.silent, m.Node)
	} else if slices.Contains(n.unmet, m.Node) {
		n.unmet = slices.DeleteFunc(slices.Clone(n.unmet), func(id actors.NodeID) bool { return id == m.Node })
	}
	if n.directory.leads {
		ctx.Send(n.local(controller.Name), controller.Liveness{Node: ring.NodeID(m.Node), Silent: m.Silent})
	}
	m.Unmet = n.unmet
	n.updateGate(ctx)
	for _, p := range n.peers {
		ctx.Send(p.ref, m)
	}
	for _, g := range n.removed {
		ctx.Send(n.local(message.PeerName(g)), m)
	}
}

// leaderChanged records the leader of a group. Without a directory group, the voters of a group are the only source of
// its owners.
func (n *Node) leaderChanged(ctx actors.Context, m peer.LeaderInfo) {
	if n.handover != nil {
		n.handover.leaderChanged(ctx, m)
	}
	if i, hosted := n.find(m.Group); hosted {
		n.peers[i].hasLeader = m.Leader != raft.None
	}
	p := wire.Partition(m.Group)
	if p == ring.Directory {
		n.directoryLeaderChanged(ctx, m.Leader)
		return
	}
	if leads := m.Leader == raft.ID(n.self); leads != (n.leaders[p] == ring.NodeID(n.self)) {
		ctx.Send(n.local(wire.FeedName), feed.Leads{Partition: p, Leading: leads})
	}
	if p == 0 {
		n.coordination.known = coordinator.Leadership{Leader: actors.NodeID(m.Leader), Term: m.Term}
		n.coordination.oneVoter = len(m.Voters) == 1
		n.updateGate(ctx)
		n.informCoordinator(ctx)
	}
	n.leaders = slices.Clone(n.leaders)
	n.leaders[p] = ring.NodeID(m.Leader)
	n.informWatcher(ctx) // cluster clients count a partition's keys at its leader, and a stopping master prefers a leader as its successor
	var voters []ring.NodeID
	for _, id := range m.Voters {
		voters = append(voters, ring.NodeID(id))
	}
	if !n.config.Map.Elastic() && len(voters) > 0 && !ring.SameNodes(n.owners[p], voters) {
		ctx.Mark(markOwnersMoved)
		n.owners = slices.Clone(n.owners)
		n.owners[p] = voters
	}
}

// peerRemoved replaces a replica that was removed from its group by its tombstone.
func (n *Node) peerRemoved(ctx actors.Context, from actors.Ref, m peer.Removed) {
	if !n.stopPeer(ctx, from, m.Group) {
		return
	}
	n.addTombstone(ctx, m.Group, m.Tombstone)
	if n.handover != nil {
		n.handover.leaderChanged(ctx, peer.LeaderInfo{Group: m.Group, Leader: raft.Anyone}) // another node leads
	}
	n.poll.forget(m.Group)
	if len(n.poll.askers) > 0 {
		n.reportIfComplete(ctx)
	}
}

// stopPeer stops and forgets the peer of a group. It reports false if ref is not that peer.
func (n *Node) stopPeer(ctx actors.Context, ref actors.Ref, g raft.GroupID) bool {
	i, known := n.find(g)
	if !known || ref != n.peers[i].ref {
		return false
	}
	ctx.Stop(ref)
	n.logMemoryChanged(ctx, peer.LogMemory{Group: g})
	n.peers = slices.Delete(n.peers, i, i+1)
	n.space.planner.RemoveReplica(g)
	return true
}

// addTombstone starts the actor that answers for a removed replica, and removes the snapshots of its group. It does so
// at every start, because a crash may have interrupted an earlier removal.
func (n *Node) addTombstone(ctx actors.Context, g raft.GroupID, t raft.Tombstone) {
	ctx.Send(n.local(snapshot.Name), snapshot.Drop{Group: g})
	ctx.Spawn(message.PeerName(g), peer.NewRemovedReplica(peer.RemovedReplicaConfig{
		Group: g, ID: raft.ID(n.self), Tombstone: t, Owner: ctx.Self(), Members: n.members, Unmet: n.unmet,
	}))
	n.removed = append(n.removed, g)
	n.leaderChanged(ctx, peer.LeaderInfo{Group: g, Voters: t.Configuration.Voters})
}

// peerReadded starts a replica that was removed and has become a member of its group again.
func (n *Node) peerReadded(ctx actors.Context, from actors.Ref, m peer.ReAdded) {
	if from != n.local(message.PeerName(m.Group)) || !n.wasRemoved(m.Group) {
		return
	}
	ctx.Stop(from)
	n.removed = slices.DeleteFunc(n.removed, func(g raft.GroupID) bool { return g == m.Group })
	n.spawn(ctx, m.Group, m.State)
}

// wasRemoved reports whether a replica of this node was removed from g.
func (n *Node) wasRemoved(g raft.GroupID) bool { return slices.Contains(n.removed, g) }

// find returns the position of the peer of a group in n.peers, or where to insert it.
func (n *Node) find(g raft.GroupID) (int, bool) {
	return slices.BinarySearchFunc(n.peers, g, func(p hostedPeer, g raft.GroupID) int { return cmp.Compare(p.group, g) })
}

func (n *Node) hosts(g raft.GroupID) bool {
	_, known := n.find(g)
	return known
}
