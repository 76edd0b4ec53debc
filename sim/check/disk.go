package check

import (
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// An image is what the disk of one node holds of one group, which is all saves that became
// durable, and what the present process of the node has done with it.
type image struct {
	vote raft.Vote
	// base is the last entry that a snapshot took the place of. It is committed, so that
	// group.committed knows the log up to it.
	base           raft.Index
	logHashes      []uint64 // logHashes[i] is that of the log up to base+1+i
	terms          []raft.Term
	configurations []loggedConfiguration // of the durable log, in order
	floor          raft.Floor            // of a replica that was removed and added again, until its log has come as far

	damaged         bool       // by what the disk itself says
	corrupted       bool       // by the harness, and no save since says that the disk is whole
	corruptSnapshot raft.Index // that the harness damaged, and no newer one was saved since
	beforeDamage    *image     // nil once the disk is whole
	newestCopy      *image     // while the node has an older copy of its disk

	acknowledged     raft.Index // up to where the log was acknowledged
	baseAcknowledged bool       // something was acknowledged since the log follows base

	// Of the present process.
	started     bool // it has applied something, or gone on from a snapshot
	applied     raft.Index
	commitSent  raft.Index     // the newest commit index that it told others as a leader
	round       heartbeatRound // the newest that it began
	roundCommit raft.Index     // the commit index in the first heartbeat of that
	termsFrom   []Node         // that have told it their terms because it asked
	// committedAtStart is the last entry that was committed when the process began.
	committedAtStart raft.Index

	ledTerm raft.Term // the newest that it was seen to lead
}

// A heartbeatRound is the heartbeats that a leader makes at one time, one for each follower.
type heartbeatRound struct {
	term   raft.Term
	number uint64
}

// A loggedConfiguration takes effect at an index.
type loggedConfiguration struct {
	index         raft.Index
	configuration raft.Configuration
}

// healthy reports whether nothing on the disk is known to be damaged.
func (m *image) healthy() bool { return !m.damaged && !m.corrupted && m.corruptSnapshot == 0 }

// newest is the disk that the others know: m, unless that is an older copy.
func (m *image) newest() *image {
	if m.newestCopy != nil {
		return m.newestCopy
	}
	return m
}

// last is the index of the last durable entry.
func (m *image) last() raft.Index { return m.base + raft.Index(len(m.logHashes)) }

// logHash is the hash of the log up to index i, and false if the log does not reach so far.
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

// term is the term of the durable entry at index i, zero before the log.
func (g *group) term(m *image, i raft.Index) raft.Term {
	switch {
	case i == 0:
		return 0
	case i > m.base:
		return m.terms[i-m.base-1]
	}
	return g.committed[i-1].term
}

// compact lets a snapshot of index i take the place of the log up to there, or of the whole log
// if that holds something else at i.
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

// append makes an entry the last one, in place of what was there from its index on. The log up to
// it has the given hash.
func (m *image) append(e raft.Entry, logHash uint64) {
	kept := e.Index - m.base - 1
	m.logHashes = append(m.logHashes[:kept], logHash)
	m.terms = append(m.terms[:kept], e.Term)
	for n := len(m.configurations); n > 0 && m.configurations[n-1].index >= e.Index; n-- {
		m.configurations = m.configurations[:n-1]
	}
	if e.Kind == raft.Membership {
		if c, err := raft.DecodeConfiguration(e.Data); err == nil { // if not, applying it tells
			m.configurations = append(m.configurations, loggedConfiguration{e.Index, c})
		}
	}
}

// counts reports whether a disk counts for the entry at i: it holds it, or it held it and had
// acknowledged it before it was damaged or replaced by an older copy. The leader may hear of that
// later.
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

// SnapshotReferenced is told that a save of n became durable by which its log follows the snapshot
// at i, and whether that is on the disk, complete. If it is not, a crash leaves a log without
// beginning. [Consensus.Synced] is told of the save afterwards.
func (c *Consensus) SnapshotReferenced(id Group, n Node, i raft.Index, held bool) {
	g := c.groups[id]
	if !held && g.image(n).healthy() {
		c.violate(SnapshotsHeld, g, "node %d recorded that its log follows the snapshot at %d, but that snapshot is not on its disk", n, i)
	}
}

// SnapshotRemoved is told when n removed the snapshot at i from its disk.
func (c *Consensus) SnapshotRemoved(id Group, n Node, i raft.Index) {
	g := c.groups[id]
	if m := g.image(n); i == m.base && m.healthy() {
		c.violate(SnapshotsHeld, g, "node %d deleted the snapshot at %d, which its log still depends on", n, i)
	}
}

// JournalRewritten is told when the journal of n goes on in another place, where it holds s of the
// group. Nothing may be missing there, unless s says so. It does not prove that the disk is whole:
// the journal may be copied before a replica has looked at its snapshot.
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

// SnapshotLost is told when it became durable that the replica of n begins anew, with v alone,
// because its snapshot is lost. A replica finds that out before it applies anything.
func (c *Consensus) SnapshotLost(id Group, n Node, v raft.Vote) {
	g := c.groups[id]
	m := g.image(n)
	if m.started {
		c.violate(AppliedAscends, g, "node %d started again from an empty state after applying index %d", n, m.applied)
	}
	m.applied, m.corruptSnapshot = 0, 0
	c.JournalRewritten(id, n, raft.State{Vote: v, Damaged: true})
}

// TermReceived is told when the term of another node reached the replica of n, which had asked for
// it to repair itself.
func (c *Consensus) TermReceived(id Group, n, other Node) {
	if m := c.groups[id].image(n); !slices.Contains(m.termsFrom, other) {
		m.termsFrom = append(m.termsFrom, other)
	}
}

// mustBeFenced judges a replica that counts itself repaired in a term. All other members must have told it
// their terms, because one of these is as new as any promise that it has lost. Or else a quorum without it
// must hold an entry that was not committed when its process began. Then no candidate for which it has
// voted in a later term can win, so it may give those votes again. Where members may change, the check
// does not know which ones to ask.
func (c *Consensus) mustBeFenced(g *group, n Node, m *image, term raft.Term) {
	members := c.Configuration(g.id)
	silent := slices.DeleteFunc(slices.Clone(members.Members()), func(o Node) bool { return o == n || slices.Contains(m.termsFrom, o) })
	next := m.committedAtStart + 1
	overtaken := quorum(members, func(o Node) bool {
		return o != n && g.images[o].counts(next, func(other *image) bool { return other.last() >= next })
	})
	switch {
	case overtaken && (len(silent) > 0 || g.membersMayChange):
		maps.DeleteFunc(g.votes, func(b ballot, _ Node) bool { return b.node == n && b.term > term }) // any order: each for itself
	case len(silent) > 0 && !g.membersMayChange:
		c.violate(DamagedAbstains, g, "node %d considers its damaged replica repaired, but it has not learned the term of node %d and the other replicas have committed nothing new", n, silent[0])
	}
}

// DiskDamaged is told when the harness damaged the disk of n, which is down. The disk counts as
// damaged until a save says that it is whole.
func (c *Consensus) DiskDamaged(n Node) {
	c.damaged[n] = true
	for _, g := range c.groups { // any order: each group is changed by itself
		g.image(n).corrupted = true
	}
}

// SnapshotDamaged is told when the harness damaged the snapshot at i on the disk of n, which runs.
// The disk counts as damaged until a newer snapshot has taken its place, or the replica has begun
// anew.
func (c *Consensus) SnapshotDamaged(id Group, n Node, i raft.Index) {
	if m := c.groups[id].image(n); i >= m.base { // no log follows an older one
		m.corruptSnapshot = max(m.corruptSnapshot, i)
	}
}

// DiskWiped is told when the disk of n is empty: n must never promise anything again. What it had
// promised before still counts where it arrived.
func (c *Consensus) DiskWiped(n Node) {
	c.wiped[n] = true
	c.DiskDamaged(n)
}

// MessageSent is told when n sent a message to another replica of the group.
func (c *Consensus) MessageSent(id Group, n Node) {
	if c.wiped[n] {
		c.violate(DamagedAbstains, c.groups[id], "node %d participates in the group after its disk was wiped", n)
	}
}

// A DiskCopy is what was known of the disk of a node at some time.
type DiskCopy map[Group]image

// CopyDisk returns what is known of the disk of n, which is down.
func (c *Consensus) CopyDisk(n Node) DiskCopy {
	disk := DiskCopy{}
	for id, g := range c.groups { // any order: into a map
		m := g.image(n).copy()
		m.newestCopy = nil
		disk[id] = m
	}
	return disk
}

// DiskReplaced is told when the disk of n, which is down, was replaced by a copy: an older one, or
// after that the newest again. What n says from then on is compared with that copy, and with all
// that it has ever said to others. What it had acknowledged on the newest copy counts all the time.
func (c *Consensus) DiskReplaced(n Node, disk DiskCopy) {
	for id, g := range c.groups { // any order: each group is changed by itself
		m, existed := disk[id]
		m, before := m.copy(), g.image(n)
		m.corrupted = m.corrupted || (!existed && c.damaged[n])
		if before.newestCopy == nil {
			m.newestCopy = before
		}
		g.images[n] = &m
	}
}

// copy returns a copy that shares nothing that is changed in place.
func (m *image) copy() image {
	c := *m
	c.logHashes, c.terms = slices.Clone(m.logHashes), slices.Clone(m.terms)
	c.configurations, c.termsFrom = slices.Clone(m.configurations), slices.Clone(m.termsFrom)
	return c
}

// A removal is the reason that a removed node gives: a configuration without it.
type removal struct {
	node      Node
	tombstone raft.Tombstone
}

// ReplicaRemoved is told when it became durable that the replica of n was removed, and holds only t
// from then on.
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

// checkRemovals compares the reasons of removed nodes with what is committed. It keeps those that
// name an entry which no replica has applied yet.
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

// HoldsLog reports whether the disk of n holds a part of the log of the group, or names a snapshot
// that takes its place.
func (c *Consensus) HoldsLog(id Group, n Node) bool {
	m := c.groups[id].images[n]
	return m != nil && m.last() > 0 && !c.wiped[n]
}

// CanCommit reports whether the group can commit with the nodes that are present: those with
// healthy disks are a quorum, and no change of members is under way that might need others.
func (c *Consensus) CanCommit(id Group, present func(Node) bool) bool {
	g := c.groups[id]
	now := g.configurations[len(g.configurations)-1]
	for _, m := range g.images { // any order: it is whether there is one
		if n := len(m.configurations); n > 0 && m.configurations[n-1].index > now.index {
			return false
		}
	}
	return now.configuration.Settled() && quorum(now.configuration, func(n Node) bool {
		return present(n) && !c.wiped[n] && g.image(n).healthy()
	})
}

// DiskExpendable reports whether the group can do without what the disk of n holds: all disks of
// members are healthy, and n is no member, or the others are a quorum and no change of members is
// under way. A node that has an older copy of its disk returns to the newest, so that counts too.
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

// addLaterGroup introduces a group that is created during the run. Each disk is in the state that it would have if the
// group had existed from the start without saving anything.
func (c *Consensus) addLaterGroup(id Group, voters []Node) {
	c.AddGroup(id, voters)
	g := c.groups[id]
	for n, other := range c.groups[DirectoryGroup].images { // any order: each disk by itself
		m := g.image(n)
		m.corrupted = c.damaged[n]
		if other.newestCopy != nil {
			m.newestCopy = &image{corrupted: m.corrupted}
		}
	}
}
