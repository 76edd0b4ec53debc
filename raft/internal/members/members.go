// Package members decides whose limits count in a Raft group.
//
// A write takes memory and disk space on every replica, so a leader keeps to the limits of all members. But a member in
// trouble must not stop a healthy majority. A [Table] has one row for each member, gives each row a [Standing], and
// combines the limits that count. It has no clock and no history, so equal rows always give equal answers.
package members

import "github.com/understudy-kv/understudy/raft"

// A Member is what a replica knows about one member of its group.
type Member struct {
	ID raft.ID
	// Outgoing is true for the old voters during a change of the members. A learner is neither.
	Voter, Outgoing bool
	// Silent means that the member's node is not heard from.
	Silent bool
	Pace   Pace

	MemoryFull bool
	Quota      Quota

	Disk Disk
	// Marked means that the disk has stayed full while others had space, so groups should continue without the member.
	Marked bool
	// DeletionsOnly means that the disk has only the space left that it keeps for deletions.
	DeletionsOnly bool
	// Headroom is how much data the group may still add to a full disk.
	Headroom int
}

// A Pace describes how a voter stores committed entries. Only a leader can measure it.
type Pace uint8

// The paces.
const (
	Storing Pace = iota // it has all committed entries, or has recently stored one
	Paused              // it has stored nothing for a moment, so the leader cannot rely on it
	Stalled             // it has stored nothing for seconds
)

// A Disk is the state of a member's disk. Each state implies the restrictions of the states before it.
type Disk uint8

// The disk states.
const (
	Ample     Disk = iota // it has space for new data
	Full                  // it has no space for new data
	Starved               // it has no space to catch up
	Exhausted             // it is using its reserve
	Blocked               // it cannot write at all
)

// A Quota holds a node's limits for eviction and for single writes. Package peer documents the fields.
type Quota struct {
	Rules      uint64
	Bytes      int
	Suffices   bool
	WriteBytes int
}

// A Table holds the members of a group, as one replica sees them.
type Table struct {
	Self    raft.ID
	Members []Member
}

// A Standing says which limits of a member count.
type Standing struct{ Memory, Disk bool }

// Standing returns which limits of m count.
//
// A stalled member never applies a deletion, so it would stay full, and make the majority refuse or evict data. Its limits
// therefore do not count. The exception is a starved disk, which is the cause of the stall: that member catches up once
// the data fits. Another node that cannot write at all counts as failed instead of full, and so does a node that the
// group leaves behind. That node's memory counts again once it has the space to catch up.
func (t *Table) Standing(m *Member) Standing {
	s := Standing{Memory: m.Pace != Stalled, Disk: m.Pace != Stalled || m.Disk >= Starved}
	switch {
	case m.ID != t.Self && t.LeavesBehind(m):
		s = Standing{Memory: s.Memory && m.Disk == Ample}
	case t.hasFailed(m):
		s.Disk = false
	}
	return s
}

func (t *Table) hasFailed(m *Member) bool { return m.Disk == Blocked && m.ID != t.Self }

// LeavesBehind reports whether m is marked, and the other voters can commit new data without it. Otherwise its disk
// counts, so that writes are refused instead of blocking the reads and deletions behind them.
func (t *Table) LeavesBehind(m *Member) bool {
	if !m.Marked {
		return false
	}
	var voters, outgoing tally
	for i := range t.Members {
		other := &t.Members[i]
		stores := other.ID != m.ID && other.Disk == Ample && !other.Silent && other.Pace != Stalled
		voters.add(other.Voter, stores)
		outgoing.add(other.Outgoing, stores)
	}
	return voters.isMajority() && (outgoing.all == 0 || outgoing.isMajority())
}

// Own returns the row of the replica itself. It is a zero row if the table has none.
func (t *Table) Own() *Member {
	for i := range t.Members {
		if m := &t.Members[i]; m.ID == t.Self {
			return m
		}
	}
	return &Member{}
}

// A tally counts the members of a set, and how many of them match a condition.
type tally struct{ matching, all int }

func (t *tally) add(belongs, matches bool) {
	if belongs {
		t.all++
	}
	if belongs && matches {
		t.matching++
	}
}

func (t tally) isMajority() bool { return 2*t.matching > t.all }

func (t *Table) countVoters(matches func(*Member) bool) (voters tally) {
	for i := range t.Members {
		m := &t.Members[i]
		voters.add(m.Voter, matches(m))
	}
	return voters
}
