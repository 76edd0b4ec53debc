// Package foreign runs other Raft libraries in the simulator. If the simulator finds their known bugs, and finds
// nothing in the versions that fixed them, it is credible when it finds nothing in package raft.
//
// A [Library] is driven as its documentation says, and as its best-known user drives it:
//   - Each Ready is saved as one record, and synced if necessary.
//   - The leader replicates entries while it syncs them.
//   - Entries that the library reports as committed are applied at once, concurrently with the sync.
//   - A read requests a read index under a unique name, and repeats the request under that name until it is answered.
//
// The group replicates a map of registers and counters.
//
// [Run] draws everything from one seed: the size of the group, the library's options, the network conditions, and which
// faults are injected and when. No run is constructed to trigger a particular bug, and all versions of a library get
// the same seeds. Package [check] gives the verdict: the clients' histories must be linearizable, applied entries must
// be durable on a majority, and so on.
package foreign

import (
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
)

// A Library is one version of a Raft library.
type Library struct {
	// Name is the module and its version, as in go.mod.
	Name string
	// Seed makes the library draw its random numbers from a stream, so that a seed can be replayed. The setting is
	// global, so runs in one process must not overlap.
	Seed func(*sim.Stream)
	// New returns a replica that starts from the saved state, which is empty at its first start.
	New func(Config, Saved) Core
	// AdjustPlan, if not nil, adapts a drawn plan to what the library supports.
	AdjustPlan func(*Plan)
}

// A Config describes a replica. The seed draws its options, because a library must be correct with any of them.
type Config struct {
	ID raft.ID
	// Voters are the initial members of the group. ID may be added to them later.
	Voters    []raft.ID
	Election  int // in ticks
	Heartbeat int // in ticks
	PreVote   bool
	// CheckQuorum makes a leader step down if it does not hear from a majority.
	CheckQuorum bool
	// MessageBytes limits the size of a message, and Inflight limits the number of messages in flight.
	MessageBytes uint64
	Inflight     int
}

// A Core is a replica of the library, with its in-memory storage. The caller holds at most one Ready at a time, and
// returns it with Advance.
type Core interface {
	// Tick advances the replica's clock by one tick.
	Tick()
	// Propose reports whether the proposal was accepted, which means appended or forwarded to the leader. A rejected
	// proposal has no effect.
	Propose(data []byte) bool
	// ReadIndex requests an index at which a read may be served, and reports whether this replica can determine one.
	// The request may be lost, and may be repeated under the same name.
	ReadIndex(name []byte) bool
	// Step handles a message from another replica. An invalid message is ignored.
	Step(message []byte)
	// Ready returns the work that is pending, if there is any.
	Ready() (Ready, bool)
	// Advance reports that the last Ready is saved and applied.
	Advance()
}

// A FullCore is a Core that also supports snapshots, leadership transfers and membership changes.
type FullCore interface {
	Core
	// Snapshot returns the metadata for a snapshot that covers all entries returned as committed so far.
	Snapshot() raft.Snapshot
	// Captured reports that a snapshot with metadata from Snapshot is durable, so the log before it may be dropped.
	Captured(raft.Snapshot)
	// Install reports that a snapshot which Ready.Fetch requested has arrived and is durable.
	Install(raft.Snapshot)
	// Transfer asks a leader to transfer its leadership.
	Transfer(to raft.ID)
	// Change asks a leader whose current configuration is from to take the next step toward the given voters. They
	// differ from the voters of from by one member.
	Change(from raft.Configuration, voters []raft.ID)
}

// Saved is the durable state with which a replica restarts. The zero value stands for a replica that has never run. It
// consists of a [raft.Save] and a commit index. A library without stamps uses each entry's index as its stamp.
type Saved struct {
	Vote     raft.Vote
	Commit   raft.Index
	Snapshot raft.Snapshot
	Entries  []raft.Entry
}

// Ready is the work that a Core asks for, with the same meaning as in etcd's library. The caller first records Saved,
// syncs it if MustSync is set, and then sends Messages. Committed may be applied at any time.
type Ready struct {
	// Changed means that Saved must be recorded. Its Entries are only the new entries.
	Changed  bool
	Saved    Saved
	MustSync bool
	Messages []Packet
	// Restored, unless zero, identifies a snapshot that replaces the state machine's state.
	Restored  raft.Snapshot
	Committed []raft.Entry
	Reads     []ReadState
	// Fetch, unless zero, is a snapshot that this replica must fetch.
	Fetch raft.SnapshotOffer
}

// A ReadState allows the reads asked for under Name to be served once Index is
// applied.
type ReadState struct {
	Index raft.Index
	Name  []byte
}

// A Packet is a message of the library. Only its Bytes are transmitted, and its claim is used by the checks. Early
// means that it may be sent before its Ready is synced, like a leader's messages to its followers.
type Packet struct {
	To    raft.ID
	Bytes []byte
	Early bool
	Claim Claim
}

// A Claim is what a message asserts or guarantees, for the checks.
type Claim struct {
	Kind  ClaimKind
	Term  raft.Term
	Index raft.Index // set only for Acknowledges
}

// A ClaimKind is the kind of a claim.
type ClaimKind uint8

// The kinds of claim.
const (
	Nothing ClaimKind = iota
	// Leads: the sender acts as the leader of Term.
	Leads
	// Campaigns: the sender votes for itself in Term.
	Campaigns
	// Votes: the sender votes for the receiver in Term.
	Votes
	// Acknowledges: the sender holds the log of the leader of Term up to Index.
	Acknowledges
)
