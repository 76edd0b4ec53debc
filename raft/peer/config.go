package peer

import (
	"log/slog"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A Config describes a peer.
type Config struct {
	Group raft.GroupID
	Raft  raft.Config
	// State is what the journal recovered for this group, or the zero State.
	State raft.State
	// Waited is how long the process had been running when the peer was spawned, if State is from an earlier process.
	// It counts towards the vote lease after a restart.
	Waited    time.Duration
	Journal   actors.Ref
	Snapshots actors.Ref
	// Feed receives the events of an [Emitting] state machine.
	Feed actors.Ref
	// Owner receives [LeaderInfo], [ClockOffset], [LogSize], [MemoryUse], [WorkClaims], [LogMemory], [LogGrowth], [Panicked],
	// [Erased] and [Removed].
	Owner actors.Ref
	// Unmet lists the nodes that have not yet recorded that this node runs a new process. The peer sends nothing to
	// their replicas, so that they cannot rely on votes or acknowledgements that the earlier process's disk may have
	// lost. A [NodeLiveness] message brings a shorter list. The list is shared and never modified.
	Unmet []actors.NodeID
	// Members are the nodes of the cluster, sorted. Any other node is unmet, unless the list is nil.
	Members []actors.NodeID
	// Gated makes the replica apply a [Gate] while it is the only voter.
	Gated bool
	// LevelUnknown says that the node's disk does not tell whether its binary can read the group's log. Only a node that has
	// met this process has checked that, so the replica takes committed state from no other node.
	LevelUnknown bool
	// MovedTo and SharesJournal are as in [raft.Input].
	MovedTo       []raft.ID
	SharesJournal bool
	// Label names the group in logs. The default is the group's number.
	Label slog.Attr
	// Machine must be new and empty.
	Machine StateMachine
	// MaxPending limits the number of unanswered requests. Further requests are answered Overloaded.
	MaxPending int
	// SnapshotBytes is the minimum number of bytes that are applied between two snapshots.
	SnapshotBytes int
	// PieceBytes is the approximate length of a snapshot piece. The default is [snapshot.PieceBytes].
	PieceBytes int
	// MemoryStep is how much the state machine's memory must change before the peer sends [MemoryUse]. Zero turns these
	// reports off. Full is the content of the last [FullNodes] message.
	MemoryStep int
	Full       FullNodes
	// Work holds the limits that the node's working memory sets.
	Work WorkLimits
	// Logs is the content of the last [LogLimits] message.
	Logs LogLimits
	// CompareInterval is the time from one comparison of the replicas to the next. If it is zero, they begin only on request.
	CompareInterval time.Duration
	// Quarantined, unless zero, keeps the replica from starting: see [QuarantinedIn]. The owner must then send its snapshot
	// manager a Withhold.
	Quarantined Quarantine
	// Opponents are the replicas with which an earlier process was in dispute: see [OpponentsIn]. The peer owns the list.
	Opponents []raft.ID
	// CommitSaveInterval is the least time between two saves that record only the commit index. Zero means that there are none.
	CommitSaveInterval time.Duration
	// OnLongJob, unless nil, is called in each turn of a [Job] that has lasted for a while. It must not block.
	OnLongJob func()
	// Scale reduces the peer's page sizes, buffers and checksum interval. It is for simulations, and must be the same
	// for all replicas.
	Scale scale.Percent
	// Headroom, unless zero, is how many bytes the entries in the log may add to the state without a grant, even if
	// disk space is plentiful. It is for simulations.
	Headroom int
}

// FullNodes informs a peer of the nodes that have reached their memory limit. The list is shared and never modified.
type FullNodes []actors.NodeID

// NodeLiveness informs a peer that another node has fallen silent, is heard again, or runs a new process. The peer's
// own node sends it. A node that was never mentioned counts as alive.
type NodeLiveness struct {
	Node actors.NodeID
	// Silent says that nothing has been received from Node for an election timeout.
	Silent bool
	// Unmet replaces [Config.Unmet].
	Unmet []actors.NodeID
}

// NodeEnded is a hint that the process of another node has ended, as in [raft.Input]. A node passes it
// on to its peers.
type NodeEnded struct {
	Node actors.NodeID
	// Restarted says that a new process of that node is already running.
	Restarted bool
}

// MapChanged comes from a peer's node, and replaces the fields of the same names in the peer's [Config].
type MapChanged struct {
	Members, Unmet []actors.NodeID
	MovedTo        []raft.ID
	SharesJournal  bool
}
