package raft

import (
	"fmt"
	"time"
)

// A Role is what a replica does in its term.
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
	Delivered Index // the last entry handed out in Output.Committed
	Durable   Index
	Last      Index
	Snapshot  Index // of the newest snapshot; zero if there is none
	First     Index // the first entry that the log holds, if it holds one
	// LogBytes is the size of the entries held, those of Config.TrailingBytes included.
	LogBytes int
	// Configuration is the one in force here, since the entry Configured: zero if the
	// log, as far as it is held, says nothing about it.
	Configuration Configuration
	Configured    Index
	// Quiesced says that the replica has quiesced with its group: it has no deadline.
	Quiesced bool
	// TransferTarget is the voter that this leader is handing over to.
	TransferTarget ID
	// Damaged says that this replica has lost something and is not durably repaired yet. A
	// group of one never will be.
	Damaged bool
	// ClockOffset is how far the group's time of day is ahead of the monotonic clock of
	// [Input]. Zero: it is not known here.
	ClockOffset time.Duration
	// AwaitsClocks says that this leader's clock has jumped, and that a majority has yet to report its clocks. Until then
	// the leader accepts no proposal that needs the time of day.
	AwaitsClocks bool
	// LeaderCommit is the highest commit index that a leader's heartbeat has reported. It exceeds Commit while this replica
	// lacks committed entries.
	LeaderCommit Index
	// Refused counts messages that no correct member can have sent here.
	Refused uint64
}

// Status returns the state of the replica.
func (r *Replica) Status() (s Status) {
	r.FillStatus(&s)
	return s
}

// FillStatus is [Replica.Status] without a copy, for callers that need it in every turn.
func (r *Replica) FillStatus(s *Status) {
	s.ID, s.Role, s.Vote, s.Leader = r.config.ID, r.role.kind(), r.vote, r.role.leader(r.config.ID)
	s.Commit, s.Delivered, s.Durable, s.Last = r.commit, r.delivered, r.saves.durable, r.log.last()
	s.Snapshot, s.First, s.LogBytes = r.snapshot.Index, r.log.first(), r.log.bytes
	s.Damaged, s.Refused = r.damagedOnDisk(), r.refused
	s.Configuration, s.Configured = r.configuration(), r.members.lastChange()
	s.Quiesced, s.ClockOffset, s.TransferTarget = r.quiesced(), r.clockOffset(), None
	s.AwaitsClocks, s.LeaderCommit = false, r.leaderCommit
	if l, leading := r.role.(*leader); leading {
		s.TransferTarget, s.AwaitsClocks = l.transfer.to, r.awaitsClocks(l)
	}
}
