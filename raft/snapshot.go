package raft

import (
	"fmt"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Snapshot identifies the state of the state machine after the entry with the given Index, Term and Stamp. The
// state's data is stored elsewhere. The zero Snapshot is the initial state.
type Snapshot struct {
	Index Index
	Term  Term
	Stamp Stamp
	// Configuration is the group's configuration at Index.
	Configuration Configuration
	// TermStarts lists the most recent terms up to Index, as far as they are known: see conflict.go. It is never modified.
	TermStarts []TermStart
}

// Equal reports whether s and t identify the same state.
func (s Snapshot) Equal(t Snapshot) bool {
	return s.position() == t.position() && s.Configuration.Equal(t.Configuration)
}

// String prints the snapshot's index, term and configuration.
func (s Snapshot) String() string {
	return fmt.Sprintf("snapshot %d@%d %v", s.Index, s.Term, s.Configuration)
}

// AppendTo appends the protobuf encoding of s to b. The fields are numbered from 1 in declaration order, and zero
// values are omitted.
func (s Snapshot) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Index))
	b = field.AppendNumber(b, 2, uint64(s.Term))
	b = field.AppendNumber(b, 3, uint64(s.Stamp))
	b = field.AppendElement(b, 4, s.Configuration.AppendTo(nil))
	return appendTermStarts(b, 5, s.TermStarts)
}

// DecodeSnapshot is the inverse of [Snapshot.AppendTo]. It rejects invalid snapshots, including the zero Snapshot.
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
		case 5:
			s.TermStarts = readTermStarts(&d)
		}
	}
	d.Check(validPosition(s.Index, s.Term) && s.Stamp <= maxEntryStamp && len(s.Configuration.Voters) > 0)
	if err := d.Err("raft snapshot"); err != nil {
		return Snapshot{}, err
	}
	return s, nil
}

// A SnapshotOffer identifies a snapshot that this replica needs, and the replica From that has it. The zero value means
// no offer.
type SnapshotOffer struct {
	From  ID
	Index Index
	Term  Term
	// LogFirst is the first entry in the log of From, and Bytes is the approximate length of the snapshot. Each is zero if
	// it is unknown.
	LogFirst Index
	Bytes    int
	// Needed is [Message.Needed].
	Needed bool
}

// NextSnapshot returns the Snapshot for all entries delivered so far. The caller captures the state machine once it has
// applied them. The index is zero if there is nothing to capture, because no entry has been delivered or this replica
// does not know its group's members yet.
func (r *Replica) NextSnapshot() Snapshot {
	if len(r.members.at(r.delivered).Voters) == 0 {
		return Snapshot{}
	}
	return r.snapshotAt(r.delivered)
}

// snapshotAt returns the Snapshot for index i, which must not precede the newest snapshot.
func (r *Replica) snapshotAt(i Index) Snapshot {
	assert(i >= r.snapshot.Index, "the newest snapshot is %v; asked is for %d", r.snapshot, i)
	p := r.log.position(i)
	return Snapshot{Index: p.Index, Term: p.Term, Stamp: p.Stamp, Configuration: r.members.at(i), TermStarts: r.termStarts(i)}
}

// NewestSnapshot returns the last snapshot that was captured or installed, or the zero snapshot.
func (r *Replica) NewestSnapshot() Snapshot { return r.snapshot }

// Committed returns the entries from first to last, which the log must hold. Only [Replica.Release] changes them.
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

// snapshotCaptured is called when the snapshot s is durable. It compacts the log up to s, but keeps some trailing
// entries so that slow followers need no snapshot. It ignores s if there is a newer snapshot.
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
		backlog := r.catchUpBytes(l, bytes)
		r.keepsBacklog, keep = backlog > 0, max(keep, backlog)
	}
	r.compact(s.Index, keep)
}

// trailingBytes returns how many bytes of the log up to entry i a compaction should keep.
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

// Backlog returns the size of the delivered entries that are in the leader's log and that the given follower is known
// to lack. It takes time linear in their number.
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

// setSnapshot makes s the newest snapshot. The next Save includes s and omits the entries that s covers.
func (r *Replica) setSnapshot(s Snapshot) {
	assert(s.Index > r.snapshot.Index, "the newest snapshot is %v; it becomes %v", r.snapshot, s)
	r.snapshot = s
	r.saves.snapshotSave = r.saves.issued + 1
	r.saves.firstUnsaved = max(r.saves.firstUnsaved, s.Index+1)
}

// needsSnapshot reports whether the next entry for p has been compacted. Replication can continue directly after the
// log's base, whose term is known, but not from an earlier index.
func (r *Replica) needsSnapshot(p *progress) bool { return p.next < r.log.first() }

// offerSnapshot offers the newest snapshot to a follower. The offer is repeated with the heartbeats until
// the follower accepts entries, so a failed transfer is tried again.
func (r *Replica) offerSnapshot(p *progress) {
	assert(p.next <= r.snapshot.Index, "next to send is %d; offered is %v", p.next, r.snapshot)
	p.probe(p.next)
	p.probed = true
	if r.mayOffer(p) {
		offer := Message{Kind: OfferSnapshot, To: p.id, Index: r.snapshot.Index, LogTerm: r.snapshot.Term, Hint: r.log.first()}
		offer.TermStarts = r.termStarts(r.log.last())
		r.send(offer)
	}
}

// receiveOfferSnapshot asks the caller to fetch the snapshot, unless the log holds its last entry.
func (r *Replica) receiveOfferSnapshot(m Message) {
	f := r.receiveFromLeader(m)
	switch {
	case f == nil || r.conflictsWith(m.TermStarts):
	case r.distrusted && m.Index > r.delivered:
		r.out.Fetch = m.snapshotOffer()
	case m.Index <= r.commit:
		r.note(offerAnsweredByCommit)
		r.acceptEntries(m.From, r.commit) // committed entries match every leader's log
	case r.log.matches(m.Index, m.LogTerm):
		r.note(offerAnsweredByLog)
		r.recordMatch(f, m.Index, m.Index)
		r.acceptEntries(m.From, m.Index)
	case m.Index <= f.matched:
		r.refused++ // contradicts an entry that this leader has already sent
	case r.now < f.offersStaleUntil:
		// The leader probably sends entries once the acknowledgment arrives. Otherwise it repeats the offer.
	case m.Hint != 0 && m.Hint <= r.commit+1: // the leader has the next entry, so an acknowledgment is late or was lost
		r.acceptEntries(m.From, r.commit)
	default:
		r.out.Fetch = m.snapshotOffer()
	}
}

func (m *Message) snapshotOffer() SnapshotOffer {
	return SnapshotOffer{From: m.From, Index: m.Index, Term: m.LogTerm, LogFirst: m.Hint, Bytes: int(m.SnapshotKiB) << 10, Needed: m.Needed}
}

// installSnapshot replaces the log up to the fetched snapshot s. It ignores s if the commit index has reached s in the
// meantime, or if this replica is the leader and so already has all committed entries.
func (r *Replica) installSnapshot(s Snapshot) {
	replacesState := r.distrusted && s.Index > r.delivered && r.log.position(s.Index) == s.position()
	if _, leading := r.role.(*leader); leading || (s.Index <= r.commit && !replacesState) {
		r.note(installedOvertaken)
		return
	}
	if !replacesState && !r.validSnapshot(s) {
		r.refused++
		return
	}
	if r.log.matches(s.Index, s.Term) {
		// Keep the entries after the matching entry, because they may have been acknowledged.
		r.noteIf(r.log.last() > s.Index, installedKeepsSuffix)
		r.log.compact(s.Index, 0)
		r.members.compact(s.Index, s.Configuration)
	} else {
		// The log conflicts with the snapshot or ends before it, so discard the whole log.
		if s.Index <= r.knownCommit() {
			r.refuseConflict()
			return
		}
		r.noteIf(r.log.last() > r.commit, installedDropsLog)
		r.saves.truncate(r.commit + 1)
		r.log.reset(s.position())
		r.members = configurationLog{base: s.Configuration}
	}
	r.setSnapshot(s)
	r.commitTo(max(s.Index, r.commit))
	r.delivered = s.Index
	r.out.Restored = s
	if f, following := r.role.(*follower); following {
		f.offersStaleUntil = r.now + r.config.ElectionTimeout
	}
	if leader := r.role.leader(r.config.ID); leader != None {
		r.acceptEntries(leader, s.Index)
	}
}

// validSnapshot reports whether a correct member could have offered s, which is beyond the local commit index. Its term
// must not exceed the current term, it must follow the last committed entry, and it must not contradict entries that
// match the leader's log.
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
