package node

import (
	"cmp"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/internal/space"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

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
	quarantined  suspectReplicas
	groups       addedGroups
	// owners and leaders are newer than config.Map. Both are replaced, never changed in place, because replies refer to
	// them.
	owners    [][]ring.NodeID
	leaders   []ring.NodeID
	clock     peer.ClockOffset // the latest offset and the highest stamp that a peer has reported
	poll      statusPoll
	silent    []actors.NodeID // members that send no heartbeats
	distant   distantMembers
	withdrawn withdrawnMembers
	// members lists the map's members, sorted. unmet lists the members that have not recorded this node's current run.
	// Both are replaced, never changed in place.
	members, unmet  []actors.NodeID
	directory       directoryState
	users           usersState
	coordination    coordination
	full            peer.FullNodes
	quotas          peer.Quotas
	reservation     wire.Reservation // the newest from a controller
	reservedUntil   time.Duration
	cache           cacheWatch
	nextFullWarning time.Duration
	strandedSince   time.Duration // see stranded.go
	space           diskSpace
	logMemory       logMemory
	syncs           syncMeter
	capacity        capacity   // this node's capacity
	watcher         actors.Ref // the router of the Redis front end: see [wire.WatchReach]
	masterEpoch     uint64     // see [wire.MasterReport]
	// handover is nil unless this node is going to be stopped.
	handover *handover
	// retired is the error with which the node halts as soon as its disk has recorded it.
	retired error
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
			return NewMachine(time.Duration(store.SessionTTL))
		}
	}
	c.MaxLevel = min(cmp.Or(c.MaxLevel, store.Level), store.Level)
	groups := len(c.Map.Owners)
	return &Node{
		config: c, owners: c.Map.Owners, leaders: make([]ring.NodeID, groups), groups: addedGroups{atStart: groups, stored: groups},
		syncs: syncMeter{window: c.Controller.Stable / 2}, quarantined: readQuarantined(c.Files),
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
		n.withholdSnapshots(ctx)
		j := journal.New(journal.Config{
			Owner: ctx.Self(), GenerationBytes: n.config.GenerationBytes, CopyBytes: n.config.PieceBytes, ReportSize: true,
			SyncReportInterval: n.config.Controller.Interval, Scale: n.config.Scale,
			LongEntryBytes: n.logMemory.longEntryBytes, BufferBytes: n.logMemory.shares.Buffer,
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
		n.announceCapacity(ctx)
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
	case peer.PermitRequest:
		n.permitRequested(ctx, m)
	case peer.LogGrowth:
		n.logMemory.growth.add(m)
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
		n.informGate(ctx)
	case peer.NodeLiveness:
		n.forwardLiveness(ctx, m)
	case peer.NodeEnded:
		for _, p := range n.peers {
			ctx.Send(p.ref, m)
		}
	case peer.Removed:
		n.peerRemoved(ctx, from, m)
		n.checkMemory(ctx)
	case peer.Erased:
		n.peerErased(ctx, from, m)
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
	case wire.NodeStatus:
		n.receiveMemberUsers(from.Node, m)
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
	case wire.Backlog:
		n.directory.backlog = m
	case controller.Withheld:
		n.directory.withheld = m
	case message.TransferRequest:
		n.takeOver(ctx, from, m)
	case wire.StatusRequest:
		n.reserve(ctx, from, m.Reservation)
		n.receiveStatusRequest(ctx, asker{from, m.ID, m.Query})
	case message.Status:
		n.receiveStatus(ctx, from, m)
	case wire.CoordinatorStatus:
		n.coordination.status = m
	case wire.MasterReport:
		n.masterEpoch = m.Epoch
	case wire.WatchReach:
		n.watcher = from
		ctx.Send(n.local(heartbeatsName), watchReach{from})
	case distantMembers:
		n.distant = m
	case withdrawnMembers:
		n.noteWithdrawals(ctx, m)
	case linkBecameLong:
		if n.config.Map.Span() > 1 {
			n.alertController(ctx)
		}
	case hearings:
		n.receiveHearings(ctx, m)
	case pollTimeout:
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
		ctx.Spawn(detour.Name, detour.Actor{})
		ctx.Spawn(wire.FeedName, feed.New(n.config.feedBytes(), n.config.Scale))
		ctx.Spawn(pubsub.Name, pubsub.NewActor(pubsub.Config{Maps: ctx.Self(), TrackingBytes: n.config.trackingBytes(), Scale: n.config.Scale}))
		ctx.Spawn(wire.CoordinatorName, coordinator.New(n.config.Map.InitialPartitions(), n.config.Router, n.workLimits()))
		n.receiveSpace(ctx, spaceTick{})
		n.checkMemory(ctx)
		n.startGate(ctx)
		n.startUsers(ctx)
	}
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
const _ uint = peer.MaxBodyBytes - store.MaxCommandBytes
