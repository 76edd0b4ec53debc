package message

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A StatusRequest asks a peer for its [Status].
type StatusRequest struct {
	// Query is passed to the state machine for its [Status.Report]. It is not encoded, so it works only within a node.
	Query string
}

// MaxReportBytes limits a [Status.Report].
const MaxReportBytes = 64 << 10

// A Status describes one replica, for operators and tests. It is that replica's own view, and may be outdated.
type Status struct {
	Group   raft.GroupID
	Raft    raft.Status
	Summary Summary
	// Stopped is the reason why the replica is not participating in its group, or empty if it is running.
	Stopped      string
	SessionReads SessionReads
	Locks        Locks
	// Waits counts and times the waits of requests since the replica started.
	Waits waits.Tallies
	// Report holds local statistics of a leader's state machine, in the machine's own encoding.
	Report     string
	Comparison Comparison
	CatchUp    CatchUp
	// Calls counts the client calls that the replica has served as leader since it started. CallRate is the recent number
	// per second.
	Calls, CallRate uint64
	// Work counts the operations that the state machine has applied since it was loaded. A long command counts as several.
	Work uint64
	// CommitWait is how long a leader's first uncommitted entry has waited, or zero. For a leader that has not committed yet, it
	// counts from the start of the Outage.
	CommitWait time.Duration
	// Outage is how long the group has lacked a lasting leader. A new leader reports it until two seconds after its first commit.
	Outage  time.Duration
	Mirrors Mirrors
}

// Mirrors describes what a leader keeps for the mirrors that follow it.
type Mirrors struct {
	// Prefixes counts the prefixes whose changes it lists. Bytes is the memory of these lists and of the mirrors that wait for a notice.
	Prefixes, Bytes uint64
	// Loads counts how often a mirror has begun to read all its keys, since the state machine was loaded.
	Loads uint64
}

// Locks describes the locks that cross-partition transactions hold in a replica.
type Locks struct {
	// Age is how long the replica has held locks continuously, or zero if it holds none.
	Age time.Duration
	// Waits counts the requests that have waited for a lock since the replica started. Timeouts counts those that were
	// answered [Blocked].
	Waits, Timeouts uint64
}

// Restoring is the [Status.Stopped] of a replica that is loading its snapshot and will start afterwards.
const Restoring = "its snapshot is being restored"

// SessionReads counts the requests with [Request.Reached] since a replica started.
type SessionReads struct {
	AsFollower, AsLeader uint64 // reads answered in each role
	Redirected           uint64 // reads redirected to the leader
}

// A Summary holds statistics of a state machine.
type Summary struct {
	// Items is the number of items stored.
	Items uint64
	// Hash covers all applied entries, so replicas that applied the same entries have the same hash.
	Hash uint64
	// Level is the feature level, which determines the commands that it supports. It is zero until it is first raised.
	Level uint64
	// MemoryBytes estimates the memory that the items use.
	MemoryBytes uint64
	// LibraryBytes is the part of MemoryBytes that holds function libraries. Every partition has the same libraries.
	LibraryBytes uint64
	// Expired counts the items that have expired since this replica was loaded.
	Expired uint64
	// Evicted counts the items that were evicted since this replica was loaded.
	Evicted uint64
	// Evictable counts the items that may be evicted, and EvictableBytes is their part of MemoryBytes.
	Evictable, EvictableBytes uint64
	// Eviction is the encoded setting of eviction. Only partition 0 reports it.
	Eviction string
	// Scope says whether that setting covers any item of this replica.
	Scope ScopeState
	// Placed counts the items in the slots that a change of the partition count has already processed.
	Placed uint64
	// Redelivery is the encoded setting of redelivery. Only partition 0 reports it.
	Redelivery string
	// Redelivered counts the popped elements that have returned to their lists since this replica was loaded. Undeliverable counts
	// the elements that could not return, because their key had another type.
	Redelivered, Undeliverable uint64
}

// A ScopeState says whether a replica has items that may be evicted.
type ScopeState uint8

// The states. Their numbers are part of the format.
const (
	ScopeInUse      ScopeState = iota // also without eviction, and for earlier releases
	ScopeUnexamined                   // the replica is still examining its items
	ScopeEmpty
)

// AppendTo appends the encoding of s to b.
func (s Status) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Group))
	b = field.AppendNumber(b, 2, uint64(s.Raft.ID))
	b = field.AppendNumber(b, 3, uint64(s.Raft.Role))
	b = field.AppendNumber(b, 4, uint64(s.Raft.Vote.Term))
	b = field.AppendNumber(b, 5, uint64(s.Raft.Vote.For))
	b = field.AppendNumber(b, 6, uint64(s.Raft.Leader))
	b = field.AppendNumber(b, 7, uint64(s.Raft.Commit))
	b = field.AppendNumber(b, 8, uint64(s.Raft.Delivered))
	b = field.AppendNumber(b, 9, uint64(s.Raft.Durable))
	b = field.AppendNumber(b, 10, uint64(s.Raft.Last))
	b = field.AppendNumber(b, 11, s.Summary.Items)
	b = field.AppendNumber(b, 12, s.Summary.Hash)
	b = field.AppendNumber(b, 13, s.Raft.Refused)
	b = field.AppendNumber(b, 14, uint64(s.Raft.Snapshot))
	b = field.AppendNumber(b, 15, uint64(s.Raft.First))
	b = field.AppendNumber(b, 16, uint64(s.Raft.LogBytes))
	b = field.AppendBytes(b, 17, s.Raft.Configuration.AppendTo(nil))
	b = field.AppendNumber(b, 18, uint64(s.Raft.Configured))
	b = field.AppendNumber(b, 19, uint64(s.Raft.TransferTarget))
	b = field.AppendBytes(b, 20, []byte(s.Stopped))
	b = field.AppendBool(b, 21, s.Raft.Damaged)
	b = field.AppendBool(b, 22, s.Raft.Quiesced)
	b = field.AppendNumber(b, 23, s.Summary.Level)
	b = field.AppendNumber(b, 24, s.Summary.MemoryBytes)
	b = field.AppendNumber(b, 25, s.SessionReads.AsFollower)
	b = field.AppendNumber(b, 26, s.SessionReads.AsLeader)
	b = field.AppendNumber(b, 28, uint64(s.Locks.Age))
	b = field.AppendNumber(b, 29, s.Locks.Waits)
	b = field.AppendNumber(b, 30, s.Locks.Timeouts)
	b = field.AppendNumber(b, 31, s.Summary.Expired)
	b = field.AppendNumber(b, 32, s.Summary.Placed)
	b = field.AppendNumber(b, 50, s.Summary.Evicted)
	b = field.AppendBytes(b, 51, []byte(s.Summary.Eviction))
	b = field.AppendNumber(b, 52, s.Summary.Evictable)
	b = field.AppendNumber(b, 53, s.Summary.EvictableBytes)
	b = field.AppendNumber(b, 80, uint64(s.Summary.Scope))
	b = s.Waits.AppendFields(b, 90)
	b = field.AppendBytes(b, 91, []byte(s.Report))
	b = field.AppendBytes(b, 92, []byte(s.Summary.Redelivery))
	b = field.AppendNumber(b, 93, s.Summary.Redelivered)
	b = field.AppendNumber(b, 94, s.Summary.Undeliverable)
	b = field.AppendBytes(b, 95, s.Comparison.appendTo(nil))
	b = field.AppendBytes(b, 96, s.CatchUp.appendTo(nil))
	b = field.AppendNumber(b, 120, s.Calls)
	b = field.AppendNumber(b, 121, s.CallRate)
	b = field.AppendNumber(b, 122, s.Work)
	b = field.AppendNumber(b, 123, uint64(s.CommitWait))
	b = field.AppendNumber(b, 124, uint64(s.Outage))
	b = field.AppendNumber(b, 130, s.Summary.LibraryBytes)
	b = field.AppendNumber(b, 140, s.Mirrors.Prefixes)
	b = field.AppendNumber(b, 141, s.Mirrors.Bytes)
	b = field.AppendNumber(b, 142, s.Mirrors.Loads)
	b = field.AppendNumber(b, 41, uint64(s.Raft.LastTerm))
	b = field.AppendNumber(b, 40, uint64(s.Raft.LeaderCommit))
	return field.AppendNumber(b, 27, s.SessionReads.Redirected)
}

// DecodeStatus is the inverse of [Status.AppendTo].
func DecodeStatus(b []byte) (Status, error) {
	var s Status
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			s.Group = raft.GroupID(d.Uint())
		case 2:
			s.Raft.ID = raft.ID(d.Uint())
		case 3:
			s.Raft.Role = raft.Role(d.Byte())
		case 4:
			s.Raft.Vote.Term = raft.Term(d.Uint())
		case 5:
			s.Raft.Vote.For = raft.ID(d.Uint())
		case 6:
			s.Raft.Leader = raft.ID(d.Uint())
		case 7:
			s.Raft.Commit = raft.Index(d.Uint())
		case 8:
			s.Raft.Delivered = raft.Index(d.Uint())
		case 9:
			s.Raft.Durable = raft.Index(d.Uint())
		case 10:
			s.Raft.Last = raft.Index(d.Uint())
		case 11:
			s.Summary.Items = d.Uint()
		case 12:
			s.Summary.Hash = d.Uint()
		case 13:
			s.Raft.Refused = d.Uint()
		case 14:
			s.Raft.Snapshot = raft.Index(d.Uint())
		case 15:
			s.Raft.First = raft.Index(d.Uint())
		case 16:
			s.Raft.LogBytes = int(d.Uint())
		case 17:
			c, err := raft.DecodeConfiguration(d.Bytes())
			d.Check(err == nil)
			s.Raft.Configuration = c
		case 18:
			s.Raft.Configured = raft.Index(d.Uint())
		case 19:
			s.Raft.TransferTarget = raft.ID(d.Uint())
		case 20:
			s.Stopped = string(d.Bytes())
		case 21:
			s.Raft.Damaged = d.Bool()
		case 22:
			s.Raft.Quiesced = d.Bool()
		case 23:
			s.Summary.Level = d.Uint()
		case 24:
			s.Summary.MemoryBytes = d.Uint()
		case 31:
			s.Summary.Expired = d.Uint()
		case 32:
			s.Summary.Placed = d.Uint()
		case 25:
			s.SessionReads.AsFollower = d.Uint()
		case 26:
			s.SessionReads.AsLeader = d.Uint()
		case 27:
			s.SessionReads.Redirected = d.Uint()
		case 28:
			s.Locks.Age = time.Duration(min(d.Uint(), math.MaxInt64))
		case 29:
			s.Locks.Waits = d.Uint()
		case 30:
			s.Locks.Timeouts = d.Uint()
		case 50:
			s.Summary.Evicted = d.Uint()
		case 51:
			s.Summary.Eviction = string(d.Bytes())
		case 52:
			s.Summary.Evictable = d.Uint()
		case 53:
			s.Summary.EvictableBytes = d.Uint()
		case 80:
			s.Summary.Scope = ScopeState(d.Byte())
		case 92:
			s.Summary.Redelivery = string(d.Bytes())
		case 93:
			s.Summary.Redelivered = d.Uint()
		case 94:
			s.Summary.Undeliverable = d.Uint()
		case 95:
			d.Check(s.Comparison.decode(d.Bytes()) == nil)
		case 96:
			d.Check(s.CatchUp.decode(d.Bytes()) == nil)
		case 120:
			s.Calls = d.Uint()
		case 121:
			s.CallRate = d.Uint()
		case 122:
			s.Work = d.Uint()
		case 123:
			s.CommitWait = time.Duration(min(d.Uint(), math.MaxInt64))
		case 124:
			s.Outage = time.Duration(min(d.Uint(), math.MaxInt64))
		case 130:
			s.Summary.LibraryBytes = d.Uint()
		case 140:
			s.Mirrors.Prefixes = d.Uint()
		case 141:
			s.Mirrors.Bytes = d.Uint()
		case 142:
			s.Mirrors.Loads = d.Uint()
		case 91:
			s.Report = d.Text(MaxReportBytes)
		case 90:
			d.Check(s.Waits.DecodeField(d.Bytes()) == nil)
		case 41:
			s.Raft.LastTerm = raft.Term(d.Uint())
		case 40:
			s.Raft.LeaderCommit = raft.Index(d.Uint())
		}
	}
	return s, d.Err("status")
}
