package journal

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A Replay rebuilds the states of the groups from the records of one generation. The zero value is ready to use. The
// journal also applies its own appends to a Replay, to track the live data.
type Replay struct {
	groups     map[raft.GroupID]*group
	generation uint64 // from the header; 0 until the header is read
	lossy      bool   // from the header: whole groups may have been lost
	complete   bool   // all data from the previous generation has been copied
}

// Add replays the next record. After an error the Replay cannot be used any more. The Replay retains record, which must
// not be modified.
func (r *Replay) Add(record []byte) error { return r.add(&decoder{rest: record}, r.apply) }

// add replays a record with a function that calls [Replay.apply].
func (r *Replay) add(d *decoder, apply func(Change) error) error {
	h, err := d.record(apply)
	switch {
	case err != nil:
		return err
	case (r.generation == 0) != (h.kind == headerRecord):
		return fmt.Errorf("%w: the header must be the first record and appear only once", ErrMalformed)
	case h.kind == headerRecord:
		r.generation, r.lossy = h.generation, h.lossy
		r.complete = h.generation == 1 // there is nothing to copy
	case h.kind == completeRecord && r.complete:
		return fmt.Errorf("%w: the generation is already complete", ErrMalformed)
	case h.kind == completeRecord:
		r.complete = true
	}
	return nil
}

// Complete reports whether the records so far include all live data of earlier generations.
func (r *Replay) Complete() bool { return r.complete }

// Lossy reports whether groups may be missing, because the journal once lost durable records.
func (r *Replay) Lossy() bool { return r.lossy }

func (r *Replay) apply(c Change) error {
	switch {
	case c.Tombstone != nil:
		r.put(c.Group, newTombstone(c))
		return nil
	case c.Lost:
		delete(r.groups, c.Group)
	}
	return r.group(c.Group).apply(c)
}

// group returns the group with the given ID, creating it if necessary. If its replica was removed, the group is added
// again with the vote and floor from its tombstone.
func (r *Replay) group(id raft.GroupID) *group {
	g := r.groups[id]
	if g.exists() {
		return g
	}
	added := &group{bytes: maxChangeBytes}
	if g != nil {
		t := g.tombstone
		added.state = raft.State{Vote: t.Vote, Floor: t.Floor, Damaged: t.Damaged}
	}
	r.put(id, added)
	return added
}

func (r *Replay) put(id raft.GroupID, g *group) {
	if r.groups == nil {
		r.groups = map[raft.GroupID]*group{}
	}
	r.groups[id] = g
}

// exists reports whether g is not nil and its replica has not been removed.
func (g *group) exists() bool { return g != nil && g.tombstone == nil }

// ids returns all groups, sorted.
func (r *Replay) ids() []raft.GroupID {
	ids := make([]raft.GroupID, 0, len(r.groups))
	for id := range r.groups { // any order: sorted below
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// liveBytes estimates the size of the live data, which a compaction would have to copy.
func (r *Replay) liveBytes() int {
	sum := 0
	for _, g := range r.groups { // any order: a sum
		sum += g.bytes
	}
	return sum
}

// States returns the state or the tombstone of each group, sorted by group. The caller may
// change them, but not the data of entries.
func (r *Replay) States() []GroupState {
	states := make([]GroupState, 0, len(r.groups))
	for id, g := range r.groups { // any order: sorted below
		s := g.state
		s.Entries = slices.Clone(s.Entries)
		states = append(states, GroupState{Group: id, State: s, Tombstone: g.tombstone})
	}
	slices.SortFunc(states, func(a, b GroupState) int { return cmp.Compare(a.Group, b.Group) })
	return states
}

// A group is the state that recovery would find for one Raft group if all appends so far were durable.
type group struct {
	state     raft.State      // shares the data of entries with the peer
	tombstone *raft.Tombstone // set if the replica was removed; state is then empty
	bytes     int             // estimated size of its live data

	// These fields hold the last [Release].
	releasedTo    raft.Index
	needsReplaced bool
	backlogBytes  int
	archiveFrom   raft.Index

	// These fields describe the last append.
	sender     actors.Ref
	saveNumber uint64
	replyBatch uint64 // sync number of the last batch with a reply for this group
	replyIndex int    // index of that reply in Journal.replies

	// These fields track the copy in the next generation.
	copiedTo    uint64     // number of the generation
	copied      raft.Index // the last index that has been copied
	copiedBytes int        // the part of bytes that belongs to the entries up to copied
	copiedFloor raft.Floor // the floor when the first piece was copied
	fullyCopied bool
}

// last returns the index of the last entry.
func (g *group) last() raft.Index { return g.state.Snapshot.Index + raft.Index(len(g.state.Entries)) }

// termAt returns the term of entry i, which must be in the log or at the snapshot's index. It returns zero for index 0.
func (g *group) termAt(i raft.Index) raft.Term {
	if i == g.state.Snapshot.Index {
		return g.state.Snapshot.Term
	}
	return g.state.Entries[i-g.state.Snapshot.Index-1].Term
}

// matchTerm reports whether the log or the snapshot has an entry at index i with the given term.
func (g *group) matchTerm(i raft.Index, term raft.Term) bool {
	return i >= g.state.Snapshot.Index && i <= g.last() && g.termAt(i) == term
}

// termBefore returns the term of the entry that precedes s.Entries, or zero if there is none.
func (g *group) termBefore(s raft.Save) raft.Term {
	if len(s.Entries) == 0 {
		return 0
	}
	i := s.Entries[0].Index - 1
	if s.Snapshot.Index > 0 && i == s.Snapshot.Index {
		return s.Snapshot.Term
	}
	if i < g.state.Snapshot.Index || i > g.last() {
		return 0 // checkEntries refuses the save
	}
	return g.termAt(i)
}

// save applies an append from a peer. Save numbers must increase. An append with Lost is exempt, because it is sent
// before the replica is created and has no number.
func (g *group) save(c Change) error {
	if c.Save.Number <= g.saveNumber && !c.Lost {
		return fmt.Errorf("save %d after save %d", c.Save.Number, g.saveNumber)
	}
	g.saveNumber = c.Save.Number
	return g.apply(c)
}

// apply applies c, or returns an error if c is inconsistent with the earlier changes. After an error, g must not be
// used.
func (g *group) apply(c Change) error {
	if err := g.checkVote(c.Save.Vote); err != nil {
		return err
	}
	g.state.Vote = c.Save.Vote
	if s := c.Save.Snapshot; s.Index > 0 {
		if err := g.checkSnapshot(s); err != nil {
			return err
		}
		g.compact(s)
	}
	if err := g.checkEntries(c); err != nil {
		return err
	}
	g.truncateAndAppend(c.Save.Entries)
	g.state.Commit = min(c.Save.Commit, g.last()) // c may be only the first part of a save or of a copy
	g.state.Damaged = c.Save.Damaged
	return g.setFloor(c.Save.Floor)
}

// setFloor applies the floor of a save. It may be lowered only after the log has reached it.
func (g *group) setFloor(f raft.Floor) error {
	old := g.state.Floor
	if f.Index < old.Index && !old.ReachedBy(g.last(), g.termAt(g.last())) {
		return fmt.Errorf("a floor at %d after one at %d; the log ends with entry %d", f.Index, old.Index, g.last())
	}
	g.state.Floor = f
	return nil
}

// newTombstone returns a group whose replica was removed.
func newTombstone(c Change) *group { return &group{tombstone: c.Tombstone, bytes: sizeOf(c)} }

func (g *group) checkVote(v raft.Vote) error {
	old := g.state.Vote
	if v.Term < old.Term {
		return fmt.Errorf("term %d after term %d", v.Term, old.Term)
	}
	if v.Term == old.Term && old.For != raft.None && v.For != old.For {
		return fmt.Errorf("vote for %d in term %d after a vote for %d", v.For, v.Term, old.For)
	}
	return nil
}

func (g *group) checkSnapshot(s raft.Snapshot) error {
	old := g.state.Snapshot
	switch {
	case s.Index < old.Index || (s.Index == old.Index && s.Term != old.Term):
		return fmt.Errorf("snapshot at %d of term %d after one at %d of term %d", s.Index, s.Term, old.Index, old.Term)
	case s.Term > g.state.Vote.Term:
		return fmt.Errorf("snapshot of term %d in term %d", s.Term, g.state.Vote.Term)
	}
	return nil
}

func (g *group) checkEntries(c Change) error {
	if len(c.Save.Entries) == 0 {
		return nil
	}
	first := c.Save.Entries[0].Index
	if first <= g.state.Snapshot.Index || first > g.last()+1 {
		return fmt.Errorf("entry %d after %s", first, g.describeEnd())
	}
	if term := g.termAt(first - 1); c.before != term {
		return fmt.Errorf("entry %d follows one of term %d; here it is of term %d", first, c.before, term)
	}
	before := raft.Entry{Index: first - 1, Term: c.before}
	for _, e := range c.Save.Entries {
		if e.Index != before.Index+1 {
			return fmt.Errorf("entry %d right after entry %d", e.Index, before.Index)
		}
		if e.Term < before.Term || e.Term > c.Save.Vote.Term {
			return fmt.Errorf("entry %d of term %d after term %d, in term %d",
				e.Index, e.Term, before.Term, c.Save.Vote.Term)
		}
		before = e
	}
	return nil
}

func (g *group) describeEnd() string {
	if s := g.state.Snapshot; s.Index > 0 {
		return fmt.Sprintf("entry %d, behind a snapshot at %d", g.last(), s.Index)
	}
	return fmt.Sprintf("entry %d", g.last())
}

// compact replaces the entries up to the index of s with s. If the log does not match s at that index, it drops all
// entries.
func (g *group) compact(s raft.Snapshot) {
	if g.matchTerm(s.Index, s.Term) {
		g.drop(0, int(s.Index-g.state.Snapshot.Index))
		g.copied = max(g.copied, s.Index)
	} else {
		g.drop(0, len(g.state.Entries))
		g.copied, g.releasedTo = s.Index, s.Index
	}
	g.bytes += sizeOfSnapshot(s) - sizeOfSnapshot(g.state.Snapshot)
	g.state.Snapshot = s
}

// truncateAndAppend replaces the log from the index of entries[0] onward. That index must be in the log or directly
// after its end.
func (g *group) truncateAndAppend(entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	kept := int(entries[0].Index - g.state.Snapshot.Index - 1)
	g.drop(kept, len(g.state.Entries))
	g.state.Entries = append(g.state.Entries, entries...)
	for _, e := range entries {
		g.bytes += entryBytes(e)
	}
	g.copied = min(g.copied, entries[0].Index-1)
	g.releasedTo = min(g.releasedTo, entries[0].Index-1)
}

// entryBytes estimates the size of e on disk.
func entryBytes(e raft.Entry) int { return e.Len() + 32 }

// drop removes Entries[from:to] and releases their data.
func (g *group) drop(from, to int) {
	for _, e := range g.state.Entries[from:to] {
		g.bytes -= entryBytes(e)
		if e.Index <= g.copied {
			g.copiedBytes -= entryBytes(e)
		}
	}
	g.state.Entries = slices.Delete(g.state.Entries, from, to)
}

// cloneData copies the data of entries, so that the records they were read from can be freed.
func (g *group) cloneData() {
	for i := range g.state.Entries {
		e := &g.state.Entries[i]
		e.Data = bytes.Clone(e.Data)
	}
}
