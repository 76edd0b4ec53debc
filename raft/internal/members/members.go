// Package members decides whose limits count in a Raft group.
//
// A write takes memory and disk space on every replica, so a leader keeps to the limits of all members. But a member in
// trouble must not stop a healthy majority. A [Table] has one row for each member, gives each row a [Standing], and
// combines the limits that count. It has no clock and no history, so equal rows always give equal answers.
package members

import "github.com/understudy-kv/understudy/raft"

// A Member is what a replica knows about one member of its group.
type Member struct {
	ID    raft.ID
	Voter bool
	Pace  Pace

	MemoryFull bool
	Quota      Quota

	Disk Disk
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
	Ample     Disk = iota
	Full           // it has no room for new data
	Starved        // it has no space to catch up
	Exhausted      // it is using its reserve
	Blocked        // it cannot write at all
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
// the data fits. Another node that cannot write at all counts as failed instead of full.
func (t *Table) Standing(m *Member) Standing {
	s := Standing{Memory: m.Pace != Stalled, Disk: m.Pace != Stalled || m.Disk >= Starved}
	if t.hasFailed(m) {
		s.Disk = false
	}
	return s
}

func (t *Table) hasFailed(m *Member) bool { return m.Disk == Blocked && m.ID != t.Self }

// Own returns the row of the replica itself. It is a zero row if the table has none.
func (t *Table) Own() *Member {
	for i := range t.Members {
		if m := &t.Members[i]; m.ID == t.Self {
			return m
		}
	}
	return &Member{}
}

// countVoters returns how many voters match, and how many there are.
func (t *Table) countVoters(matches func(*Member) bool) (matching, all int) {
	for i := range t.Members {
		m := &t.Members[i]
		if !m.Voter {
			continue
		}
		all++
		if matches(m) {
			matching++
		}
	}
	return matching, all
}
