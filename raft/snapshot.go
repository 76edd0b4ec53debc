package raft

import (
	"fmt"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Snapshot names a state of the state machine: the one after the entry Index,
// which is of that Term and Stamp. The state itself is kept elsewhere. The zero
// Snapshot is the state before the log.
type Snapshot struct {
	Index Index
	Term  Term
	Stamp Stamp
	// Configuration is the one in force at Index.
	Configuration Configuration
}

// Equal reports whether s and t name the same state.
func (s Snapshot) Equal(t Snapshot) bool {
	return s.position() == t.position() && s.Configuration.Equal(t.Configuration)
}

// String prints the snapshot as the position it stands for.
func (s Snapshot) String() string {
	return fmt.Sprintf("snapshot %d@%d %v", s.Index, s.Term, s.Configuration)
}

// AppendTo appends the encoding of s to b: a protobuf message with the fields of
// Snapshot in their order, numbered from 1, zeros left out.
func (s Snapshot) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Index))
	b = field.AppendNumber(b, 2, uint64(s.Term))
	b = field.AppendNumber(b, 3, uint64(s.Stamp))
	return field.AppendElement(b, 4, s.Configuration.AppendTo(nil))
}

// DecodeSnapshot is the inverse of [Snapshot.AppendTo]. What it returns names a
// state that a log can have had: not the zero Snapshot.
func DecodeSnapshot(b []byte) (Snapshot, error) {
	var s Snapshot
	var err error
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			s.Index = Index(d.Uint())
		case 2:
			s.Term = Term(d.Uint())
		case 3:
			s.Stamp = Stamp(d.Uint())
		case 4:
			if s.Configuration, err = DecodeConfiguration(d.Bytes()); err != nil {
				return Snapshot{}, fmt.Errorf("raft snapshot: %w", err)
			}
		}
	}
	d.Check(validPosition(s.Index, s.Term) && s.Stamp <= maxEntryStamp && len(s.Configuration.Voters) > 0)
	if err := d.Err("raft snapshot"); err != nil {
		return Snapshot{}, err
	}
	return s, nil
}

// A SnapshotOffer names a snapshot that this replica needs, and the replica From that has it. The zero
// SnapshotOffer is none.
type SnapshotOffer struct {
	From  ID
	Index Index
	Term  Term
}

// NextSnapshot names the state after all entries that were delivered so far. The caller captures the
// state machine after it has applied them. The index is zero if there is nothing to capture: nothing
// was delivered, or this replica does not know the members of its group yet.
func (r *Replica) NextSnapshot() Snapshot {
	if len(r.members.at(r.delivered).Voters) == 0 {
		return Snapshot{}
	}
	return r.snapshotAt(r.delivered)
}

// snapshotAt names the state after the entry i, which is that of the newest snapshot or a
// later one.
func (r *Replica) snapshotAt(i Index) Snapshot {
	assert(i >= r.snapshot.Index, "the newest snapshot is %v; asked is for %d", r.snapshot, i)
	p := r.log.position(i)
	return Snapshot{Index: p.Index, Term: p.Term, Stamp: p.Stamp, Configuration: r.members.at(i)}
}

// NewestSnapshot returns the last snapshot that was captured or installed, or the zero snapshot.
func (r *Replica) NewestSnapshot() Snapshot { return r.snapshot }

// Committed returns the entries from first to last, which the log must hold. They never change.
func (r *Replica) Committed(first, last Index) []Entry {
	assert(last <= r.commit, "committed up to %d; wanted up to %d", r.commit, last)
	return r.log.slice(first, last)
}

// BytesAfter returns the size of the log's entries after an index, committed or not.
func (r *Replica) BytesAfter(i Index) int {
	if i >= r.log.last() {
		return 0
	}
	return sizeOf(r.log.slice(max(i+1, r.log.first()), r.log.last()))
}

// snapshotCaptured handles that the state s is in durable storage. It compacts the log up to there, but
// keeps some of the last entries, so that slow followers need no snapshot. It ignores s if there is a
// newer snapshot.
func (r *Replica) snapshotCaptured(s Snapshot, bytes int) {
	if s.Index <= r.snapshot.Index {
		return
	}
	assert(s.Index <= r.delivered, "delivered up to %d; captured was %v", r.delivered, s)
	assert(s.Equal(r.snapshotAt(s.Index)), "the state is %v; captured was %v", r.snapshotAt(s.Index), s)
	r.members.compact(s.Index, s.Configuration)
	r.setSnapshot(s)
	keep := r.trailingBytes(s.Index)
	if l, leading := r.role.(*leader); leading {
		backlog := r.catchUpBytes(l, s.Index, bytes)
		r.keepsBacklog, keep = backlog > keep, max(keep, backlog)
	}
	r.log.compact(s.Index, keep)
}

// trailingBytes returns how much to keep of the log up to the entry i.
func (r *Replica) trailingBytes(i Index) int {
	keep := r.config.TrailingBytes
	if l, leading := r.role.(*leader); leading {
		for _, p := range l.followers {
			if p.match < r.log.base.Index || p.match >= i {
				continue
			}
			if lacks := r.log.sizeBetween(p.match, i); lacks <= r.config.LaggingBytes {
				keep = max(keep, lacks)
			}
		}
	}
	return keep
}

// Backlog returns the size of the delivered entries that a leader has and a follower is known to lack. It visits those entries.
func (r *Replica) Backlog(of ID) int {
	if l, leading := r.role.(*leader); leading {
		for _, p := range l.followers {
			if after := max(p.match, r.log.base.Index); p.id == of && p.match > 0 && after < r.delivered {
				return r.log.sizeBetween(after, r.delivered)
			}
		}
	}
	return 0
}

// setSnapshot makes s the newest snapshot. It is in the next Save, and the entries up to
// there need not be.
func (r *Replica) setSnapshot(s Snapshot) {
	assert(s.Index > r.snapshot.Index, "the newest snapshot is %v; it becomes %v", r.snapshot, s)
	r.snapshot = s
	r.saves.snapshotSave = r.saves.issued + 1
	r.saves.firstUnsaved = max(r.saves.firstUnsaved, s.Index+1)
}

// needsSnapshot reports whether p needs entries that this log holds no longer. It can go
// on from the base, whose term is known, but not from anything before.
func (r *Replica) needsSnapshot(p *progress) bool { return p.next < r.log.first() }

// offerSnapshot offers the newest snapshot to a follower. The offer is repeated with the heartbeats until
// the follower accepts entries, so a failed transfer is tried again.
func (r *Replica) offerSnapshot(p *progress) {
	assert(p.next <= r.snapshot.Index, "next to send is %d; offered is %v", p.next, r.snapshot)
	p.probe(p.next)
	p.probed = true
	r.send(Message{Kind: OfferSnapshot, To: p.id, Index: r.snapshot.Index, LogTerm: r.snapshot.Term})
}

// receiveOfferSnapshot asks the caller to fetch the snapshot, unless the log holds its last entry.
func (r *Replica) receiveOfferSnapshot(m Message) {
	f := r.receiveFromLeader(m)
	switch {
	case f == nil:
	case m.Index <= r.commit:
		r.note(offerAnsweredByCommit)
		r.acceptEntries(m.From, r.commit) // every leader holds that, too
	case r.log.matches(m.Index, m.LogTerm):
		r.note(offerAnsweredByLog)
		r.recordMatch(f, m.Index, m.Index)
		r.acceptEntries(m.From, m.Index)
	case m.Index <= f.matched:
		r.refused++ // it has shown another entry there
	default:
		r.out.Fetch = SnapshotOffer{From: m.From, Index: m.Index, Term: m.LogTerm}
	}
}

// installSnapshot replaces the log up to the state s, which was fetched. It ignores s if the log has
// reached it meanwhile, or if this replica leads, and so holds all of it.
func (r *Replica) installSnapshot(s Snapshot) {
	if _, leading := r.role.(*leader); leading || s.Index <= r.commit {
		r.note(installedOvertaken)
		return
	}
	if !r.validSnapshot(s) {
		r.refused++
		return
	}
	if r.log.matches(s.Index, s.Term) {
		// What follows an equal entry stays: it may have been acknowledged.
		r.noteIf(r.log.last() > s.Index, installedKeepsSuffix)
		r.log.compact(s.Index, 0)
		r.members.compact(s.Index, s.Configuration)
	} else {
		// The whole log is dropped if it differs: its entries do not follow those of the
		// snapshot.
		r.noteIf(r.log.last() > r.commit, installedDropsLog)
		r.saves.truncate(r.commit + 1)
		r.log.reset(s.position())
		r.members = configurationLog{base: s.Configuration}
	}
	r.setSnapshot(s)
	r.commitTo(s.Index)
	r.delivered = s.Index
	r.out.Restored = s
	if leader := r.role.leader(r.config.ID); leader != None {
		r.acceptEntries(leader, s.Index)
	}
}

// validSnapshot reports whether a correct member could have offered s, a state beyond
// what is committed here: it was committed in a term that has been heard of, it
// continues what is committed here, and it does not contradict the leader.
func (r *Replica) validSnapshot(s Snapshot) bool {
	committed, held := r.log.position(r.commit), r.log.position(s.Index)
	if s.Term < committed.Term || s.Term > r.vote.Term ||
		s.Stamp <= committed.Stamp || s.Stamp > maxEntryStamp ||
		s.Index > maxIndex || s.Configuration.Validate() != nil {
		return false
	}
	if held.Term == s.Term {
		return held.Stamp == s.Stamp
	}
	f, following := r.role.(*follower)
	return !following || s.Index > f.matched
}
