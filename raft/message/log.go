package message

import (
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A LogPage is the body of the answer to a request with [Request.LogFrom].
type LogPage struct {
	// SnapshotIndex and SnapshotTerm name the replica's newest snapshot. They are zero if it has none.
	SnapshotIndex raft.Index
	SnapshotTerm  raft.Term
	// Entries are applied entries, starting at the requested index. The slice is empty if the replica has not applied
	// that index yet.
	Entries []raft.Entry
	// Compacted is the requested index if the replica no longer has that entry, and otherwise zero.
	Compacted raft.Index
	// Hash, unless zero, is the [Summary.Hash] of the state after the last of the entries.
	Hash uint64
	// SnapshotStamp is the stamp of the newest snapshot. It is set only in the answer to [Request.SnapshotFrom].
	SnapshotStamp raft.Stamp
	// Capturing is not zero while the replica works on the snapshot of [Request.SnapshotFrom], and changes as that work
	// advances. It is zero if the newest snapshot suffices, or if the replica declines.
	Capturing uint64
	// Previous and PreviousStamp identify the entry before the requested index. They are zero if the replica does not
	// know that entry.
	Previous      raft.Index
	PreviousStamp raft.Stamp
	// Notes is what the state machine reports about the entries, in its own encoding.
	Notes []byte
}

// AppendTo appends the encoding of p to b.
func (p LogPage) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(p.SnapshotIndex))
	b = field.AppendNumber(b, 2, uint64(p.SnapshotTerm))
	var encoded []byte
	for _, e := range p.Entries {
		encoded = e.AppendTo(encoded[:0])
		b = field.AppendElement(b, 3, encoded)
	}
	b = field.AppendNumber(b, 4, uint64(p.Compacted))
	b = field.AppendFixed64(b, 5, p.Hash)
	b = field.AppendNumber(b, 6, uint64(p.SnapshotStamp))
	b = field.AppendNumber(b, 7, p.Capturing)
	b = field.AppendNumber(b, 8, uint64(p.Previous))
	b = field.AppendNumber(b, 9, uint64(p.PreviousStamp))
	return field.AppendBytes(b, 10, p.Notes)
}

// DecodeLogPage is the inverse of [LogPage.AppendTo]. The entries and the notes alias b.
func DecodeLogPage(b []byte) (LogPage, error) {
	var p LogPage
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			p.SnapshotIndex = raft.Index(d.Uint())
		case 2:
			p.SnapshotTerm = raft.Term(d.Uint())
		case 3:
			e, err := raft.DecodeEntry(d.Bytes())
			d.Check(err == nil && (len(p.Entries) == 0 || e.Index == p.Entries[len(p.Entries)-1].Index+1))
			p.Entries = append(p.Entries, e)
		case 4:
			p.Compacted = raft.Index(d.Uint())
		case 5:
			p.Hash = d.Fixed64()
		case 6:
			p.SnapshotStamp = raft.Stamp(d.Uint())
		case 7:
			p.Capturing = d.Uint()
		case 8:
			p.Previous = raft.Index(d.Uint())
		case 9:
			p.PreviousStamp = raft.Stamp(d.Uint())
		case 10:
			p.Notes = d.Bytes()
		}
	}
	return p, d.Err("log page")
}
