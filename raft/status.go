package raft

import (
	"fmt"
	"time"
)

// A Role is a replica's Raft state, such as follower or leader.
type Role uint8

// The roles.
const (
	Follower Role = iota + 1
	PreCandidate
	Candidate
	Leader
)

// String names the role.
func (r Role) String() string {
	switch r {
	case Follower:
		return "follower"
	case PreCandidate:
		return "pre-candidate"
	case Candidate:
		return "candidate"
	case Leader:
		return "leader"
	}
	return fmt.Sprintf("Role(%d)", uint8(r))
}

// A Status describes a replica, for operators and for routing.
type Status struct {
	ID        ID
	Role      Role
	Vote      Vote
	Leader    ID
	Commit    Index
	Delivered Index // the last entry returned in Output.Committed
	Durable   Index
	Last      Index
	LastTerm  Term  // of the entry at Last
	Snapshot  Index // index of the newest snapshot; zero if there is none
	First     Index // index of the log's first entry, if the log is not empty
	// LogBytes is the size of the log, including the entries kept for Config.TrailingBytes.
	LogBytes int
	// Configuration is this replica's current configuration. Configured is the index of the entry that holds it, or
	// zero if it comes from a snapshot or from Config.Voters.
	Configuration Configuration
	Configured    Index
	// Quiesced is true while the replica is quiesced, and so has no deadline.
	Quiesced bool
	// TransferTarget is the target of the leadership transfer in progress, or None.
	TransferTarget ID
	// Damaged is true if this replica has lost data and its repair is not yet complete and durable. A group of one is
	// never repaired.
	Damaged bool
	// ClockOffset is the group's time minus Input.Now, or zero if this replica does not know it.
	ClockOffset time.Duration
	// AwaitsClocks is true while this leader doubts its time, and waits for the other voters' clocks.
	// Until then, the leader rejects proposals that need the current time.
	AwaitsClocks bool
	// LeaderCommit is the highest commit index that a leader's heartbeat has reported. It exceeds Commit while this replica
	// lacks committed entries.
	LeaderCommit Index
	// Refused counts the received messages that no correct member could have sent.
	Refused uint64
}

// Status returns the state of the replica.
func (r *Replica) Status() (s Status) {
	r.FillStatus(&s)
	return s
}

// Matched returns the last index that a leader knows to be durable on a follower. It is zero for any other replica.
func (r *Replica) Matched(follower ID) Index {
	if l, leading := r.role.(*leader); leading {
		if p := l.progress(follower); p != nil {
			return p.match
		}
	}
	return 0
}

// FillStatus is [Replica.Status] without a copy, for callers that need it in every turn.
func (r *Replica) FillStatus(s *Status) {
	s.ID, s.Role, s.Vote, s.Leader = r.config.ID, r.role.kind(), r.vote, r.role.leader(r.config.ID)
	s.Commit, s.Delivered, s.Durable, s.Last = r.commit, r.delivered, r.saves.durable, r.log.last()
	s.LastTerm = r.log.term(s.Last)
	s.Snapshot, s.First, s.LogBytes = r.snapshot.Index, r.log.first(), r.log.bytes
	s.Damaged, s.Refused = r.damagedOnDisk(), r.refused
	s.Configuration, s.Configured = r.configuration(), r.members.lastChange()
	s.Quiesced, s.ClockOffset, s.TransferTarget = r.quiesced(), r.clockOffset(), None
	s.AwaitsClocks, s.LeaderCommit = false, r.leaderCommit
	if l, leading := r.role.(*leader); leading {
		s.TransferTarget, s.AwaitsClocks = l.transfer.to, l.timeStage == timeAwaited
	}
}
