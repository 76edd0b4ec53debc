package raft

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// Every leader has all committed entries (§5.4), unless a voter has forgotten entries without knowing it, as on an older copy
// of its disk. A replica that still has such entries may have their last copy. It therefore never replaces an entry that it
// knows to be committed, and reports the attempt in [Output.Conflict].
//
// Comparing the entries in a leader's message is not enough. The leader may have compacted the entries that differ, and a
// forgotten term may get a second leader, whose entries seem to match. So replicas also compare the first entries of their
// recent terms, including the stamps.
//
// A replica does not vote for a candidate with such a log. The majority thus keeps its history and continues to serve.

// A TermStart identifies the first entry of a term.
type TermStart = position

// MaxTermStarts is how many of the most recent terms a snapshot or a message lists.
const MaxTermStarts = 16

// knownCommit returns the last entry that this replica has known to be committed, in this process or an earlier one.
func (r *Replica) knownCommit() Index { return max(r.commit, r.savedCommit) }

// HasUnsavedCommit reports whether a restart would make the replica forget that some entries are committed: see [Input.SaveCommit].
func (r *Replica) HasUnsavedCommit() bool { return r.commit > r.savedCommit }

// termStarts returns the first entries of the most recent terms up to entry i, which must not precede the newest snapshot.
func (r *Replica) termStarts(i Index) []TermStart {
	starts := slices.Clip(r.snapshot.TermStarts)
	for last := r.snapshot.Index; ; {
		first := r.log.findConflictByTerm(i, r.log.term(last)) + 1
		if first > i {
			return starts[max(len(starts)-MaxTermStarts, 0):]
		}
		starts, last = append(starts, r.log.position(first)), first
	}
}

// startOfTermAt returns the first entry of the term that includes entry i, or zero if starts does not reach back that far.
func startOfTermAt(starts []TermStart, i Index) (start TermStart) {
	for _, s := range starts {
		if s.Index <= i {
			start = s
		}
	}
	return start
}

// lacksCommitted reports whether the term starts of another log prove that it lacks the last entry that this replica knows to be
// committed.
func (r *Replica) lacksCommitted(starts []TermStart) bool {
	known := r.knownCommit()
	theirs := startOfTermAt(starts, known)
	if theirs.Index == 0 {
		return false
	}
	ours := startOfTermAt(r.termStarts(known), known)
	return theirs.Term != r.log.term(known) || (ours.Index != 0 && ours != theirs)
}

// conflictsWith is lacksCommitted for a log that must have that entry. It also reports the conflict to the caller.
func (r *Replica) conflictsWith(starts []TermStart) bool {
	if !r.lacksCommitted(starts) {
		return false
	}
	r.refuseConflict()
	return true
}

// refuseConflict rejects a message that contradicts an entry which is known to be committed.
func (r *Replica) refuseConflict() {
	r.refused++
	r.out.Conflict = r.knownCommit()
}

func appendTermStarts(b []byte, number protowire.Number, starts []TermStart) []byte {
	var numbers []uint64
	for _, s := range starts {
		numbers = append(numbers, uint64(s.Index), uint64(s.Term), uint64(s.Stamp))
	}
	return field.AppendUints(b, number, numbers)
}

// readTermStarts decodes the current field of d.
func readTermStarts(d *field.Reader) (starts []TermStart) {
	for triple := range slices.Chunk(d.Uints(3*MaxTermStarts), 3) {
		d.Check(len(triple) == 3)
		if d.Failed() {
			return nil
		}
		starts = append(starts, TermStart{Index(triple[0]), Term(triple[1]), Stamp(triple[2])})
	}
	return starts
}
