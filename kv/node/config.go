package node

import (
	"time"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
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
	// Gate, unless nil, is given the node's map, users and time.
	Gate *Gate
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
	// CompareInterval is [peer.Config.CompareInterval].
	CompareInterval time.Duration
	// Files, unless nil, reads the node's disk. [New] finds the quarantined replicas there.
	Files FileReader
	// Logs bounds the logs of all replicas together.
	Logs LogLimits
	// MaxMemory, unless zero, limits the bytes of all stores together: see [store.Store.MemoryBytes].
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
	// HashingClients, unless nil, returns the [wire.NodeStatus.HashingClients]. It must not block.
	HashingClients func() uint64
	// Scanned, unless nil, returns the [wire.NodeStatus.Scanned]. It must not block.
	Scanned func() bool
	// Process, unless nil, returns the [wire.NodeStatus.Process]. It must not block.
	Process func() wire.ProcessStatus
	// OnRemoved, unless nil, is called instead of a halt when the node was removed from its cluster. Its replicas have stopped by
	// then, but its clients still get the replies of other nodes. It may be called more than once, and must not block.
	OnRemoved func(reason error)
	// DiskStalled, unless nil, reports a stall that the journal cannot notice because it is idle. It must not block.
	DiskStalled func() bool
	// IsMemoryShort, unless nil, reports that the process is about to exceed MemoryBudget. It must not block.
	IsMemoryShort func() bool
	// TestLink, unless nil, adds the results of the transport's link tests to a hearing. It must not block.
	TestLink func(*wire.Hearing)
	// MaxLevel is the highest feature level that the node supports. Zero selects [store.Level]. The simulator sets a
	// lower one to run a node as an older release.
	MaxLevel uint64
	// HoldLevel keeps the cluster at its feature level until an operator raises it. A new cluster is raised anyway.
	HoldLevel bool
	// Machine returns a new, empty state machine for a group. If nil, it is [NewMachine] with [store.SessionTTL], or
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
			FastFailover:      true,
			SpareInterval:     10 * time.Millisecond,
			BatchBytes:        1 << 20,
			InflightMessages:  64,
			InflightBytes:     16 << 20,
			UncommittedBytes:  64 << 20,
			ApplyBytes:        128 << 10,
			TrailingBytes:     4 << 20,
			CatchUpBytes:      1 << 30,
			SmallLaneBytes:    32 << 10,
		},
		MaxPending:      1 << 14,
		SnapshotBytes:   32 << 20,
		GenerationBytes: journal.DefaultGenerationBytes,
		Logs:            LogLimits{Operations: 128 << 10, Bytes: 64 << 20},
		Snapshots:       snapshot.Config{BytesPerSecond: 64 << 20},
		CompareInterval: 24 * time.Hour,
		StatusTimeout:   time.Second,
	}
}
