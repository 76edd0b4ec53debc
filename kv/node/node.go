// Package node is the root actor of a server process. It opens the journal, starts a peer for each partition that the
// cluster map assigns to this node, and answers requests for the cluster map and for the node's status.
//
// A node starts in this order:
//
//  1. Its [Node] starts the heartbeats. They read the disk IDs and run IDs, assign an ID to an empty disk, and record
//     this run (disks.go, runs.go).
//  2. Once both IDs are durable, they exchange heartbeats with the other members. The node halts if a member knows it
//     with a different disk or a later run.
//  3. If the disk is new, the node waits until enough members have recorded it. The node has then joined, and starts
//     the snapshot manager and the journal.
//  4. The journal reads its log and reports what it has recovered. The node starts a peer for each replica, and an
//     actor for each tombstone.
//  5. A peer restores its snapshot, if it has one, and starts its replica.
//
// From step 3 on it adopts each newer map, from its replica of the directory group or from a node whose heartbeat names
// a higher epoch (clustermap.go).
package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/internal/space"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// A Config describes a node. The node's own address determines which member of Map it is.
type Config struct {
	// Map is the newest cluster map. Its owners may have changed since an earlier start of the node, but its initial
	// voters (Founders) must not.
	Map ring.Map
	// OnMap, unless nil, is called with each newer map. It must not block.
	OnMap func(ring.Map)
	// Users are the users that were saved with Map. UsersDamaged reports that newer users may have been lost. See
	// [LoadUsers].
	Users        directory.Users
	UsersDamaged bool
	// OnUsers, unless nil, is called when the users or the admission change. It must not block.
	OnUsers func(directory.Users, directory.Admission)
	// OnShrunk, unless nil, is called when an idle node has released a lot of memory, or has left a lot of garbage. It
	// must not block.
	OnShrunk func()
	// OnLongJob is [peer.Config.OnLongJob].
	OnLongJob func()
	// MapForClients, unless nil, returns a copy of a map with the addresses that are advertised to clients. The process
	// may know them before the directory group does.
	MapForClients func(ring.Map) ring.Map
	// Controller holds the timing settings of the controller, which runs while this node leads the directory group.
	Controller controller.Config
	// Router holds the settings of the router through which the coordinator reaches the partitions.
	Router router.ActorConfig
	// Raft holds the settings that all groups have in common: ID, Voters, Founders and
	// Preferred are filled in for each.
	Raft raft.Config
	// MaxPending and SnapshotBytes are passed to [peer.Config], and GenerationBytes to [journal.Config].
	MaxPending      int
	SnapshotBytes   int
	GenerationBytes int
	// Logs bounds the logs of all replicas together.
	Logs LogLimits
	// MaxMemory, unless zero, limits the bytes of all stores together: see [kv.Store.MemoryBytes].
	MaxMemory int
	// MemoryBudget is the memory that the whole node may use, in bytes. It sizes the node's buffers. Zero means that it is
	// unknown, and selects their largest sizes.
	MemoryBudget int64
	// LogBytes, unless zero, replaces the part of MemoryBudget for logs and snapshots. It is for simulations.
	LogBytes int
	// PieceBytes is how much of a snapshot, or of a copy of the journal, is written at a
	// time. Zero selects the default of each.
	PieceBytes int
	// FeedBytes limits the memory for recent messages and changed keys, and TrackingBytes the memory for the keys that
	// clients track. Zero selects the default of each.
	FeedBytes, TrackingBytes int
	// Snapshots limits how snapshots are sent and fetched.
	Snapshots snapshot.Config
	// StatusTimeout is how long a [wire.StatusRequest] waits for peers that do not answer.
	StatusTimeout time.Duration
	// PeerPortOpen and RedisPortOpen are reported in [wire.NodeStatus].
	PeerPortOpen, RedisPortOpen bool
	// OldClients, unless nil, returns the [wire.NodeStatus.OldClients] and StaleClients. It must not block.
	OldClients func() (connected uint64, stale []uint64)
	// Process, unless nil, returns the [wire.NodeStatus.Process]. It must not block.
	Process func() wire.ProcessStatus
	// DiskStalled, unless nil, reports a stall that the journal cannot notice because it is idle. It must not block.
	DiskStalled func() bool
	// TestLink, unless nil, adds the results of the transport's link tests to a hearing. It must not block.
	TestLink func(*wire.Hearing)
	// MaxLevel is the highest feature level that the node supports. Zero selects [kv.Level]. The simulator sets a
	// lower one to run a node as an older release.
	MaxLevel uint64
	// Machine returns a new, empty state machine for a group. If nil, it is [NewMachine] with [kv.SessionTTL], or
	// [NewDirectory].
	Machine func(raft.GroupID) peer.StateMachine
	// Scale reduces the batch sizes and buffers of the journal, replicas, feeds and subscriptions, and Headroom is
	// [peer.Config.Headroom]. Both are for simulations. Router and Machine have their own scale.
	Scale    scale.Percent
	Headroom int
}

// Default returns the settings of a node in production.
func Default(m ring.Map) Config {
	return Config{
		Map:        m,
		Controller: controller.Default(),
		Raft: raft.Config{
			ElectionTimeout:   time.Second,
			HeartbeatInterval: 100 * time.Millisecond,
			QuiesceAfter:      20,
			ClockDrift:        0.2, // NTP may slew one clock by up to a twelfth, and another clock the other way
			Leases:            true,
			FastFailover:      true,
			SpareInterval:     10 * time.Millisecond,
			BatchBytes:        1 << 20,
			InflightMessages:  64,
			InflightBytes:     16 << 20,
			UncommittedBytes:  64 << 20,
			ApplyBytes:        128 << 10,
			TrailingBytes:     4 << 20,
			CatchUpBytes:      256 << 20,
			SmallLaneBytes:    32 << 10,
		},
		MaxPending:      1 << 14,
		SnapshotBytes:   32 << 20,
		GenerationBytes: journal.DefaultGenerationBytes,
		Logs:            LogLimits{Operations: 128 << 10, Bytes: 64 << 20},
		Snapshots:       snapshot.Config{BytesPerSecond: 64 << 20},
		StatusTimeout:   time.Second,
	}
}

// A Node is the root actor. Create one with [New] and spawn it under [wire.Name].
type Node struct {
	config       Config
	self         actors.NodeID
	startedAt    time.Duration
	joined       bool
	work         workLedger
	joinedAt     time.Duration
	recovered    bool
	damaged      bool           // the journal has lost records at some time, perhaps whole groups
	newlyDamaged bool           // this process found the damage
	stuck        bool           // the disk does not answer
	caughtUp     bool           // it has caught up with all leaders at least once
	toHost       []raft.GroupID // groups to host once the journal was read
	peers        []hostedPeer   // sorted by group
	removed      []raft.GroupID // groups from which the replica here was removed
	groups       addedGroups
	// owners and leaders are newer than config.Map. Both are replaced, never changed in place, because replies refer to
	// them.
	owners  [][]ring.NodeID
	leaders []ring.NodeID
	clock   peer.ClockOffset // the latest offset and the highest stamp that a peer has reported
	survey  survey
	silent  []actors.NodeID // members that send no heartbeats
	// members lists the map's members, sorted. unmet lists the members that have not recorded this node's current run.
	// Both are replaced, never changed in place.
	members, unmet  []actors.NodeID
	directory       directoryState
	users           usersState
	coordination    coordination
	full            peer.FullNodes
	quotas          peer.Quotas
	nextFullWarning time.Duration
	space           diskSpace
	logMemory       logMemory
	syncs           syncMeter
	capacity        capacity // this node's capacity
	// handover is nil unless this node is going to be stopped.
	handover *handover
	// retired is the error with which the node halts as soon as its disk has recorded it.
	retired error
}

// A hostedPeer is the actor that drives the replica of a group on this node.
type hostedPeer struct {
	group       raft.GroupID
	ref         actors.Ref
	log         peer.LogSize         // as last reported
	evictable   peer.EvictableMemory // likewise
	memoryBytes int                  // likewise
	logMemory   peer.LogMemory       // likewise
	logLimits   peer.LogLimits       // as last sent
}

// CaughtUp notifies a node that its replicas have caught up with their leaders, which [NodeStatus] then reports. The
// node's process sends it after querying the other nodes.
type CaughtUp struct{}

// New returns a node that does nothing before it is started.
func New(c Config) *Node {
	if c.Machine == nil {
		c.Machine = func(g raft.GroupID) peer.StateMachine {
			if g == wire.DirectoryGroup {
				return NewDirectory(ring.Map{})
			}
			return NewMachine(time.Duration(kv.SessionTTL))
		}
	}
	c.MaxLevel = min(cmp.Or(c.MaxLevel, kv.Level), kv.Level)
	groups := len(c.Map.Owners)
	return &Node{
		config: c, owners: c.Map.Owners, leaders: make([]ring.NodeID, groups), groups: addedGroups{atStart: groups, stored: groups},
		syncs: syncMeter{window: c.Controller.Stable / 2},
	}
}

// Receive handles one message.
func (n *Node) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if n.retired != nil {
		n.receiveRetired(ctx, m)
		return
	}
	switch m := m.(type) {
	case actors.Started:
		n.start(ctx)
	case outdated:
		n.retire(ctx, m.Reason)
	case joined:
		n.joined, n.joinedAt = true, ctx.Now()
		snapshots := n.config.Snapshots
		snapshots.Owner = ctx.Self()
		ctx.Spawn(snapshot.Name, snapshot.New(snapshots))
		j := journal.New(journal.Config{
			Owner: ctx.Self(), GenerationBytes: n.config.GenerationBytes, CopyBytes: n.config.PieceBytes, ReportSize: true,
			SyncReportInterval: n.config.Controller.Interval, Scale: n.config.Scale,
			LongEntryBytes: n.logMemory.longEntryBytes, BufferBytes: n.logMemory.shares.buffer,
		})
		n.expectAddedGroups(j, ring.NodeID(ctx.Self().Node))
		ctx.Spawn(journal.Name, j)
		if first := n.config.Map; first.Elastic() {
			ctx.Spawn(mapWriterName, &mapWriter{owner: ctx.Self(), first: first.Epoch, newest: directory.State{Map: first, Users: n.config.Users}})
		}
	case journal.Recovered:
		n.startPeers(ctx, m)
	case journal.DiskStall:
		n.stuck = m.Stalled
	case journal.SyncTimes:
		n.syncs.add(ctx.Now(), m)
	case journal.Compact:
		ctx.Send(n.local(message.PeerName(m.Group)), m)
	case wire.Host:
		n.host(ctx, m.Group)
	case peer.LeaderInfo:
		n.leaderChanged(ctx, m)
	case peer.LogSize:
		n.logGrew(ctx, m)
	case peer.WorkClaims:
		n.workClaimed(ctx, m)
	case peer.LogMemory:
		n.logMemoryChanged(ctx, m)
	case peer.MemoryUse:
		n.memoryChanged(ctx, m)
	case peer.EvictableMemory:
		n.evictableChanged(ctx, m)
	case capacity:
		n.setFull(ctx, m)
		n.receiveSpace(ctx, m)
	case spaceTick, DiskLost, peer.DiskUse, peer.SpaceRequest, journal.Size, snapshot.Transfers:
		n.receiveSpace(ctx, m)
	case peer.ClockOffset:
		n.clock = peer.ClockOffset{Ahead: m.Ahead, Applied: max(m.Applied, n.clock.Applied)}
	case peer.NodeLiveness:
		n.forwardLiveness(ctx, m)
	case peer.NodeEnded:
		for _, p := range n.peers {
			ctx.Send(p.ref, m)
		}
	case peer.Removed:
		n.peerRemoved(ctx, from, m)
		n.checkMemory(ctx)
	case peer.ReAdded:
		n.peerReadded(ctx, from, m)
	case wire.MapRequest:
		ctx.Send(from, n.clusterMap(ctx, from))
	case newerMap:
		ctx.Send(actors.Ref{Node: m.At, Name: wire.Name}, wire.MapRequest{})
	case wire.ClusterMap:
		if !from.Node.IsClient() {
			n.receiveMap(ctx, from, m)
		}
	case ring.Map:
		n.adoptState(ctx, directory.State{Map: m})
	case directory.State:
		n.adoptState(ctx, m)
	case usersTick:
		n.tickUsers(ctx)
	case mapStored:
		n.directory.storedLevel, n.users.stored = m.Level, m.UsersVersion
		n.groupsStored(ctx, m.Groups)
	case upgraded:
		n.directory.upgraded = m
		n.hostByMap(ctx)
	case message.Request:
		n.receiveUpgrade(ctx, from, m)
	case controller.Waits:
		n.directory.waits = m
	case wire.StatusRequest:
		n.receiveStatusRequest(ctx, asker{from, m.ID})
	case message.Status:
		n.receiveStatus(ctx, from, m)
	case wire.CoordinatorStatus:
		n.coordination.status = m
	case wire.WatchReach:
		ctx.Send(n.local(heartbeatsName), watchReach{from})
	case hearings:
		n.receiveHearings(ctx, m)
	case surveyTimeout:
		n.report(ctx)
	case CaughtUp:
		n.caughtUp = true
	case Leave:
		ctx.Send(n.local(heartbeatsName), m)
		n.leave(ctx, from)
	case retryHandOver:
		n.handOver(ctx)
	case message.Response:
		if !n.confirmUsers(ctx, from, m) {
			n.transferRefused(ctx, from, m)
		}
	}
}

// start starts the heartbeats. The journal and the peers start once the heartbeats have confirmed that the disk is the
// one that other nodes know.
func (n *Node) start(ctx actors.Context) {
	n.self, n.startedAt = ctx.Self().Node, ctx.Now()
	n.capacity.Node = n.self
	n.startLogMemory(ctx)
	n.space.planner = space.New(space.Config{
		Self: n.self, Partitions: n.config.Map.Span(), PieceBytes: n.config.PieceBytes, GenerationBytes: n.config.GenerationBytes,
	})
	if n.mayServe(ctx, n.config.Map) {
		n.updateMembers()
		ctx.Spawn(heartbeatsName, newHeartbeats(ctx.Self(), n.config))
		ctx.Spawn(wire.FeedName, feed.New(n.config.feedBytes(), n.config.Scale))
		ctx.Spawn(pubsub.Name, pubsub.NewActor(pubsub.Config{Maps: ctx.Self(), TrackingBytes: n.config.trackingBytes(), Scale: n.config.Scale}))
		ctx.Spawn(wire.CoordinatorName, coordinator.New(n.config.Map.InitialPartitions(), n.config.Router, n.workLimits()))
		n.receiveSpace(ctx, spaceTick{})
		n.startUsers(ctx)
	}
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
	if n.config.Map.Elastic() && n.config.MaxLevel >= kv.LayoutLevel {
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
		LevelUnknown:  n.config.Map.Elastic() && n.config.Map.Level <= kv.FirstLevel,
		MovedTo:       n.movedTo(n.config.Map, group),
		SharesJournal: sharesJournal(n.config.Map, group),
		Scale:         n.config.Scale,
		Headroom:      n.config.Headroom,
	}
	if !n.recovered && s.Vote.Term > 0 {
		c.Waited = ctx.Now() - n.startedAt
	}
	if group == wire.DirectoryGroup {
		c.Label, c.SnapshotBytes = slog.String("group", "directory"), min(c.SnapshotBytes, directorySnapshotBytes)
		c.Work = peer.WorkLimits{}
	}
	ref := ctx.Spawn(message.PeerName(group), peer.New(c))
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
	i, known := n.find(m.Group)
	if !known || from != n.peers[i].ref {
		return
	}
	ctx.Stop(from)
	n.logMemoryChanged(ctx, peer.LogMemory{Group: m.Group})
	n.peers = slices.Delete(n.peers, i, i+1)
	n.space.planner.RemoveReplica(m.Group)
	n.addTombstone(ctx, m.Group, m.Tombstone)
	if n.handover != nil {
		n.handover.leaderChanged(ctx, peer.LeaderInfo{Group: m.Group, Leader: raft.Anyone}) // another node leads
	}
	n.survey.forget(m.Group)
	if len(n.survey.askers) > 0 {
		n.reportIfComplete(ctx)
	}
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

// local is the address of an actor of this node.
func (n *Node) local(name string) actors.Ref { return actors.Ref{Node: n.self, Name: name} }

// Programs written against the Go client may name these types here, where they were released.
type (
	ClusterMap = wire.ClusterMap
	Host       = wire.Host
	NodeStatus = wire.NodeStatus
	Hearing    = wire.Hearing
)

// Every command fits into a request; the compiler checks it.
const _ uint = peer.MaxBodyBytes - kv.MaxCommandBytes
