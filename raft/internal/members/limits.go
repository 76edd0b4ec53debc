package members

import (
	"math"

	"github.com/understudy-kv/understudy/raft"
)

// Unlimited is the value of a limit that no member sets.
const Unlimited = math.MaxInt

// MemoryLimits combines the memory limits that count.
type MemoryLimits struct {
	// Full means that a member has reached its memory limit.
	Full bool
	// EvictionFails means that eviction cannot free memory on a full member. A node that has not yet measured its memory under
	// the current rules gets the benefit of the doubt.
	EvictionFails bool
	// EvictableBytes is the lowest quota, and WriteBytes is the most that one write may store.
	EvictableBytes, WriteBytes int
}

// Memory returns the group's memory limits under the given rules of eviction.
func (t *Table) Memory(rules uint64) MemoryLimits {
	l := MemoryLimits{EvictableBytes: Unlimited, WriteBytes: Unlimited}
	for i := range t.Members {
		m := &t.Members[i]
		if !t.Standing(m).Memory {
			continue
		}
		l.Full = l.Full || m.MemoryFull
		if m.Quota.Rules == rules {
			l.EvictableBytes = min(l.EvictableBytes, m.Quota.Bytes)
			l.EvictionFails = l.EvictionFails || (m.MemoryFull && !m.Quota.Suffices)
		}
		if m.Quota.WriteBytes > 0 {
			l.WriteBytes = min(l.WriteBytes, m.Quota.WriteBytes)
		}
	}
	return l
}

// DiskLimits combines the disks that count.
type DiskLimits struct {
	// Worst is the state of the worst disk.
	Worst Disk
	// DeletionsOnly means that a disk has only its space for deletions left.
	DeletionsOnly bool
	// Headroom is the smallest headroom among the full disks.
	Headroom int
}

// Disks returns the group's disk limits. A group that cannot do without its failed voters counts as exhausted.
func (t *Table) Disks() DiskLimits {
	if failed := t.countVoters(t.hasFailed); failed.matching > 0 && 2*failed.matching >= failed.all {
		return DiskLimits{Worst: Exhausted}
	}
	l := DiskLimits{Headroom: Unlimited}
	for i := range t.Members {
		if m := &t.Members[i]; m.Disk >= Full && t.Standing(m).Disk {
			l.Worst = max(l.Worst, m.Disk)
			l.DeletionsOnly = l.DeletionsOnly || m.DeletionsOnly
			l.Headroom = min(l.Headroom, m.Headroom)
		}
	}
	return l
}

// MustStore returns the members whose disks must have space for a command.
func (t *Table) MustStore() (ids []raft.ID) {
	for i := range t.Members {
		if m := &t.Members[i]; t.Standing(m).Disk {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// NeedsMarked reports whether the disk of a marked member counts.
func (t *Table) NeedsMarked() bool {
	for i := range t.Members {
		if m := &t.Members[i]; m.Marked && t.Standing(m).Disk {
			return true
		}
	}
	return false
}

// FallsBehind reports whether a follower has no disk space, and its group continues without it.
func (t *Table) FallsBehind() bool {
	own := t.Own()
	return own.Disk >= Full && t.LeavesBehind(own)
}

// safeVoters is the smallest group that can do without a voter.
const safeVoters = 3

// LogsOnlyDeletions reports whether a leader must keep the last space of a disk for deletions. It need not if the leader
// and a majority store entries and are not exhausted, because an exhausted follower can then drop entries.
func (t *Table) LogsOnlyDeletions() bool {
	if !t.Disks().DeletionsOnly {
		return false
	}
	storing := t.countVoters(func(m *Member) bool { return m.Disk < Exhausted && m.Pace == Storing })
	return storing.all < safeVoters || !storing.isMajority() || t.Own().Disk >= Exhausted
}

// SavesSpace reports whether a follower is the only exhausted voter of a group that can do without it. Every entry that it
// stored would raise how much has to be deleted before a snapshot fits.
func (t *Table) SavesSpace() bool {
	others := t.countVoters(func(m *Member) bool { return m.Disk >= Exhausted && m.ID != t.Self })
	return t.Own().Disk >= Exhausted && others.matching == 0 && others.all >= safeVoters
}
