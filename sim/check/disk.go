package check

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// An image is the checks' copy of what one node's disk holds for one group, built from the saves that became durable.
// It also tracks what the node's current process has done with that data.
type image struct {
	vote raft.Vote
	// base is the last entry that the snapshot covers. It is committed, so group.committed has the log up to there.
	base           raft.Index
	logHashes      []uint64 // logHashes[i] is the hash of the log up to base+1+i
	terms          []raft.Term
	configurations []loggedConfiguration // the configurations in the durable log, in order
	floor          raft.Floor            // set if the replica was removed and added again, until its log reaches the floor

	damaged         bool       // the disk itself records a loss of data
	corrupted       bool       // the harness damaged the disk, and no later save has declared it repaired
	corruptSnapshot raft.Index // the snapshot that the harness damaged, until a newer snapshot is saved
	beforeDamage    *image     // the image before the damage; nil once the disk is repaired
	newestCopy      *image     // the real disk, while the node runs on an older copy

	acknowledged     raft.Index // the last index that the replica has acknowledged
	baseAcknowledged bool       // the replica has sent an acknowledgement since base was set

	// These fields describe the current process.
	started     bool // it has applied an entry or restored a snapshot
	applied     raft.Index
	commitSent  raft.Index     // the highest commit index that it has sent as a leader
	round       heartbeatRound // the newest heartbeat round that it began
	roundCommit raft.Index     // the commit index in the first heartbeat of that round
	termsFrom   []Node         // nodes that have answered its request for their terms
	// committedAtStart is the last entry that was committed when the process began.
	committedAtStart raft.Index

	ledTerm raft.Term // the newest term that it was seen to lead
}

// A heartbeatRound identifies the heartbeats that a leader creates at one time, one for each follower.
type heartbeatRound struct {
	term   raft.Term
	number uint64
}

// A loggedConfiguration is a configuration with the index at which it takes effect.
type loggedConfiguration struct {
	index         raft.Index
	configuration raft.Configuration
}

// healthy reports whether nothing on the disk is known to be damaged.
func (m *image) healthy() bool { return !m.damaged && !m.corrupted && m.corruptSnapshot == 0 }

// newest returns the node's real disk, which the other nodes know. That is m, unless m is an older copy.
func (m *image) newest() *image {
	if m.newestCopy != nil {
		return m.newestCopy
	}
	return m
}

// last is the index of the last durable entry.
func (m *image) last() raft.Index { return m.base + raft.Index(len(m.logHashes)) }

// logHash returns the hash of the log up to index i, or false if the log is shorter.
func (g *group) logHash(m *image, i raft.Index) (uint64, bool) {
	switch {
	case i > m.last():
		return 0, false
	case i > m.base:
		return m.logHashes[i-m.base-1], true
	case i == 0:
		return 0, true
	}
	return g.committed[i-1].logHash, true
}

// term returns the term of the durable entry at index i, or zero if i precedes the log.
func (g *group) term(m *image, i raft.Index) raft.Term {
	switch {
	case i == 0:
		return 0
	case i > m.base:
		return m.terms[i-m.base-1]
	}
	return g.committed[i-1].term
}

// compact replaces the log up to index i with a snapshot. If the log has a different entry at i, it drops the whole
// log.
func (g *group) compact(m *image, i raft.Index) {
	if i <= m.base {
		return
	}
	if held, ok := g.logHash(m, i); ok && held == g.committed[i-1].logHash {
		m.logHashes = slices.Clone(m.logHashes[i-m.base:])
		m.terms = slices.Clone(m.terms[i-m.base:])
	} else {
		m.logHashes, m.terms, m.configurations = nil, nil, nil
	}
	m.base, m.baseAcknowledged = i, false
}

// append truncates the log at e's index and appends e. The argument logHash is the hash of the resulting log.
func (m *image) append(e raft.Entry, logHash uint64) {
	kept := e.Index - m.base - 1
	m.logHashes = append(m.logHashes[:kept], logHash)
	m.terms = append(m.terms[:kept], e.Term)
	for n := len(m.configurations); n > 0 && m.configurations[n-1].index >= e.Index; n-- {
		m.configurations = m.configurations[:n-1]
	}
	if e.Kind == raft.Membership {
		if c, err := raft.DecodeConfiguration(e.Data); err == nil { // an invalid configuration is reported when it is applied
			m.configurations = append(m.configurations, loggedConfiguration{e.Index, c})
		}
	}
}

// counts reports whether a disk counts toward the quorum for the entry at i. It does if it holds the entry, or if it
// acknowledged the entry before it was damaged or replaced by an older copy, because the acknowledgement may still
// reach the leader.
func (m *image) counts(i raft.Index, holds func(*image) bool) bool {
	return m != nil && (holds(m) ||
		(m.beforeDamage != nil && m.beforeDamage.promised(i) && m.beforeDamage.counts(i, holds)) ||
		(m.newestCopy != nil && m.newestCopy.promised(i) && m.newestCopy.counts(i, holds)))
}

// promised reports whether a leader may have counted this disk for the entry at i. A leader counts its own disk
// without sending an acknowledgement.
func (m *image) promised(i raft.Index) bool {
	return m.acknowledged >= i || (m.ledTerm != 0 && m.ledTerm == m.vote.Term)
}

// SnapshotReferenced records that n durably saved a reference to the snapshot at i. The argument held reports whether
// that snapshot is complete on the disk. If it is not, a crash would lose the beginning of the log. Call
// [Consensus.Synced] with the same save afterwards.
func (c *Consensus) SnapshotReferenced(id Group, n Node, i raft.Index, held bool) {
	g := c.groups[id]
	if !held && g.image(n).healthy() {
		c.violate(SnapshotsHeld, g, "node %d recorded that its log follows the snapshot at %d, but that snapshot is not on its disk", n, i)
	}
}

// SnapshotRemoved is called when n removed the snapshot at i from its disk.
func (c *Consensus) SnapshotRemoved(id Group, n Node, i raft.Index) {
	g := c.groups[id]
	if m := g.image(n); i == m.base && m.healthy() {
		c.violate(SnapshotsHeld, g, "node %d deleted the snapshot at %d, which its log still depends on", n, i)
	}
}

// JournalRewritten records that n has switched to a new journal generation, which holds the state s for the group. No
// data may be missing from s, unless s records the loss. A rewrite does not prove that the disk is repaired, because
// the journal may be copied before a replica has read its snapshot.
func (c *Consensus) JournalRewritten(id Group, n Node, s raft.State) {
	g := c.groups[id]
	old := g.image(n)
	m := &image{
		applied: old.applied, started: old.started, commitSent: old.commitSent, round: old.round, roundCommit: old.roundCommit, ledTerm: old.ledTerm,
		termsFrom: old.termsFrom, committedAtStart: old.committedAtStart, newestCopy: old.newestCopy,
	}
	g.images[n] = m
	c.Synced(id, n, raft.Save{Vote: s.Vote, Snapshot: s.Snapshot, Entries: s.Entries, Damaged: s.Damaged, Floor: s.Floor})
	m.corrupted, m.corruptSnapshot = old.corrupted, max(old.corruptSnapshot, m.corruptSnapshot)
	if s.Damaged {
		m.beforeDamage = old.beforeDamage
		if !old.damaged {
			m.beforeDamage = old
		}
		return
	}
	m.acknowledged = old.acknowledged
	was, _ := g.logHash(old, old.last())
	if is, ok := g.logHash(m, old.last()); s.Vote != old.vote || !ok || is != was || m.last() != old.last() {
		c.violate(Recovery, g, "node %d compacted its journal and now has term %d and last index %d, but it had term %d and last index %d before",
			n, s.Vote.Term, m.last(), old.vote.Term, old.last())
	}
}

// SnapshotLost records that the replica on n has durably reset itself to just the vote v, because its snapshot is lost.
// A replica discovers such a loss before it applies any entry.
func (c *Consensus) SnapshotLost(id Group, n Node, v raft.Vote) {
	g := c.groups[id]
	m := g.image(n)
	if m.started {
		c.violate(AppliedAscends, g, "node %d started again from an empty state after applying index %d", n, m.applied)
	}
	m.applied, m.corruptSnapshot = 0, 0
	c.JournalRewritten(id, n, raft.State{Vote: v, Damaged: true})
}

// TermReceived records that the replica on n has received another node's term, which it requested in order to repair
// itself.
func (c *Consensus) TermReceived(id Group, n, other Node) {
	if m := c.groups[id].image(n); !slices.Contains(m.termsFrom, other) {
		m.termsFrom = append(m.termsFrom, other)
	}
}

// mustBeFenced checks a replica that declares itself repaired in a term. One of two conditions must hold:
//   - All other members have sent it their terms. One of these terms is at least as new as any vote or acknowledgement
//     that it has lost.
//   - A quorum of other members holds an entry that was not committed when its process started. Then no candidate that
//     it voted for in a later term can win, so it may vote in those terms again.
//
// If the membership may change, the check does not know which members the replica had to ask.
func (c *Consensus) mustBeFenced(g *group, n Node, m *image, term raft.Term) {
	members := c.Configuration(g.id)
	silent := slices.DeleteFunc(slices.Clone(members.Members()), func(o Node) bool { return o == n || slices.Contains(m.termsFrom, o) })
	next := m.committedAtStart + 1
	overtaken := quorum(members, func(o Node) bool {
		return o != n && g.images[o].counts(next, func(other *image) bool { return other.last() >= next })
	})
	switch {
	case overtaken && (len(silent) > 0 || g.membersMayChange):
		maps.DeleteFunc(g.votes, func(b ballot, _ Node) bool { return b.node == n && b.term > term }) // any order: the iterations are independent
	case len(silent) > 0 && !g.membersMayChange:
		c.violate(DamagedAbstains, g, "node %d considers its damaged replica repaired, but it has not learned the term of node %d and the other replicas have committed nothing new", n, silent[0])
	}
}

// DiskDamaged records that the harness damaged the disk of n while n was down. The disk counts as damaged until a save
// declares it repaired.
func (c *Consensus) DiskDamaged(n Node) {
	c.damaged[n] = true
	for _, g := range c.groups { // any order: the iterations are independent
		g.image(n).corrupted = true
	}
}

// SnapshotDamaged records that the harness damaged the snapshot at i on the disk of n while n was running. The disk
// counts as damaged until a newer snapshot replaces the damaged one, or the replica resets itself.
func (c *Consensus) SnapshotDamaged(id Group, n Node, i raft.Index) {
	if m := c.groups[id].image(n); i >= m.base { // the log does not depend on an older snapshot
		m.corruptSnapshot = max(m.corruptSnapshot, i)
	}
}

// DiskWiped records that the disk of n was emptied. The node must never vote or acknowledge again. The votes and
// acknowledgements that other nodes have received from it still count.
func (c *Consensus) DiskWiped(n Node) {
	c.wiped[n] = true
	c.DiskDamaged(n)
}

// MessageSent is called when n sent a message to another replica of the group.
func (c *Consensus) MessageSent(id Group, n Node) {
	if c.wiped[n] {
		c.violate(DamagedAbstains, c.groups[id], "node %d participates in the group after its disk was wiped", n)
	}
}

// A DiskCopy is the checks' knowledge of a node's disk at some point in time.
type DiskCopy map[Group]image

// CopyDisk returns what is known of the disk of n, which is down.
func (c *Consensus) CopyDisk(n Node) DiskCopy {
	disk := DiskCopy{}
	for id, g := range c.groups { // any order: the result is a map
		m := g.image(n).copy()
		m.newestCopy = nil
		disk[id] = m
	}
	return disk
}

// DiskReplaced records that the disk of n, which is down, was replaced by an older copy, or was switched back to the
// newest copy. From then on, n's messages are compared with that copy and with everything that n has ever sent. The
// acknowledgements that it sent from the newest copy count throughout.
func (c *Consensus) DiskReplaced(n Node, disk DiskCopy) {
	for id, g := range c.groups { // any order: the iterations are independent
		m, existed := disk[id]
		m, before := m.copy(), g.image(n)
		m.corrupted = m.corrupted || (!existed && c.damaged[n])
		if before.newestCopy == nil {
			m.newestCopy = before
		}
		g.images[n] = &m
	}
}

// copy returns a copy that shares no mutable data with m.
func (m *image) copy() image {
	c := *m
	c.logHashes, c.terms = slices.Clone(m.logHashes), slices.Clone(m.terms)
	c.configurations, c.termsFrom = slices.Clone(m.configurations), slices.Clone(m.termsFrom)
	return c
}

// A removal is the evidence that a node cites for leaving its group: a configuration that excludes it.
type removal struct {
	node      Node
	tombstone raft.Tombstone
}

// ReplicaRemoved records that the removal of the replica on n became durable. Only the tombstone t remains.
func (c *Consensus) ReplicaRemoved(id Group, n Node, t raft.Tombstone) {
	g := c.groups[id]
	old := g.image(n)
	if v := old.vote; t.Vote.Term < v.Term || (t.Vote.Term == v.Term && v.For != raft.None && t.Vote.For != v.For) {
		c.violate(TermsAscend, g, "node %d left the group with vote %+v, but it had cast vote %+v", n, t.Vote, v)
	}
	g.images[n] = &image{vote: t.Vote, floor: t.Floor, damaged: t.Damaged, corrupted: old.corrupted, ledTerm: old.ledTerm}
	g.removals = append(g.removals, removal{n, t})
	c.checkRemovals(g)
}

// checkRemovals compares the recorded removals with the committed log. It keeps the removals that refer to an entry
// which no replica has applied yet.
func (c *Consensus) checkRemovals(g *group) {
	g.removals = slices.DeleteFunc(g.removals, func(r removal) bool {
		f := r.tombstone.Floor
		if int(f.Index) > len(g.committed) {
			return false
		}
		term, at := g.committed[f.Index-1].term, g.configurationAt(f.Index)
		if term != f.Term || !at.Equal(r.tombstone.Configuration) || at.Has(r.node) {
			c.violate(RemovalProven, g, "node %d left the group because of %v at index %d of term %d, but the committed configuration was %v in term %d",
				r.node, r.tombstone.Configuration, f.Index, f.Term, at, term)
		}
		return true
	})
}

// HoldsLog reports whether the disk of n holds any entries of the group, or refers to a snapshot of it.
func (c *Consensus) HoldsLog(id Group, n Node) bool {
	m := c.groups[id].images[n]
	return m != nil && m.last() > 0 && !c.wiped[n]
}

// CanCommit reports whether the group can commit with only the nodes that are present. The present nodes with healthy
// disks must be a quorum, and no membership change that might need other nodes may be in progress.
func (c *Consensus) CanCommit(id Group, present func(Node) bool) bool {
	g := c.groups[id]
	now := g.configurations[len(g.configurations)-1]
	for _, m := range g.images { // any order: one match is enough
		if n := len(m.configurations); n > 0 && m.configurations[n-1].index > now.index {
			return false
		}
	}
	return now.configuration.Settled() && quorum(now.configuration, func(n Node) bool {
		return present(n) && !c.wiped[n] && g.image(n).healthy()
	})
}

// DiskExpendable reports whether the group can tolerate the loss of n's disk. All members' disks must be healthy. In
// addition, either n is not a member, or the other members are a quorum and no membership change is in progress. A node
// that runs on an older copy of its disk will return to the newest copy, so that copy is considered too.
func (c *Consensus) DiskExpendable(id Group, n Node) bool {
	g := c.groups[id]
	now := c.Configuration(id)
	for _, o := range now.Members() {
		if m := g.image(o); !m.healthy() || (m.newestCopy != nil && !m.newestCopy.healthy()) {
			return false
		}
	}
	return !now.Has(n) || (now.Settled() && quorum(now, func(o Node) bool { return o != n }))
}

// addLaterGroup registers a group that is created during the run. Each disk is in the state that it would have if the
// group had existed from the start without saving anything.
func (c *Consensus) addLaterGroup(id Group, voters []Node) {
	c.AddGroup(id, voters)
	g := c.groups[id]
	for n, other := range c.groups[DirectoryGroup].images { // any order: the iterations are independent
		m := g.image(n)
		m.corrupted = c.damaged[n]
		if other.newestCopy != nil {
			m.newestCopy = &image{corrupted: m.corrupted}
		}
	}
}
