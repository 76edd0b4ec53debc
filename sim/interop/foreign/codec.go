package foreign

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A request is a client's command to a server.
type request struct{ command }

// A response answers the request with the same serial number. A result without a code is a refusal: the request had no
// effect and never will.
type response struct {
	serial uint64
	result store.Result
}

// The tags of messages between nodes.
const (
	packetTag byte = iota + 1
	requestTag
	responseTag
	wantedTag
	imageTag
)

// snapshotRequest asks a node for a snapshot that it has offered.
type snapshotRequest struct {
	index raft.Index
	term  raft.Term
}

// codec encodes the messages between nodes.
type codec struct{}

// Append implements [sim.Codec].
func (codec) Append(b []byte, m actors.Message) ([]byte, error) {
	switch m := m.(type) {
	case Packet:
		return append(append(b, packetTag), m.Bytes...), nil
	case request:
		return m.appendTo(append(b, requestTag)), nil
	case response:
		b = binary.AppendUvarint(append(b, responseTag), m.serial)
		b = binary.AppendUvarint(b, uint64(m.result.Code))
		b = binary.AppendUvarint(b, uint64(m.result.Number))
		return appendBytes(b, m.result.Value), nil
	case snapshotRequest:
		b = binary.AppendUvarint(append(b, wantedTag), uint64(m.index))
		return binary.AppendUvarint(b, uint64(m.term)), nil
	case image:
		return appendBytes(appendSnapshot(append(b, imageTag), m.snapshot), m.state), nil
	}
	return nil, fmt.Errorf("%T stays on its node", m)
}

// Decode implements [sim.Codec].
func (codec) Decode(b []byte) (actors.Message, error) {
	if len(b) == 0 {
		return nil, errRecord
	}
	d := decoder{rest: b[1:]}
	switch b[0] {
	case packetTag:
		return Packet{Bytes: b[1:]}, nil
	case requestTag:
		c, err := decodeCommand(b[1:])
		return request{c}, err
	case responseTag:
		r := response{serial: d.number()}
		r.result = store.Result{Code: store.Code(d.number()), Number: int64(d.number()), Value: d.bytes()}
		return r, d.end()
	case wantedTag:
		w := snapshotRequest{raft.Index(d.number()), raft.Term(d.number())}
		return w, d.end()
	case imageTag:
		i := image{d.snapshot(), d.bytes()}
		return i, d.end()
	}
	return nil, errRecord
}

var errRecord = errors.New("not a record of this harness")

// A record is one append to a node's log. It holds either data that the core wants saved, or a snapshot of the state
// machine.
type record struct {
	Saved
	image image
}

// An image is a snapshot of the state machine, with its metadata.
type image struct {
	snapshot raft.Snapshot
	state    []byte
}

// appendTo appends the encoding of r to b. Numbers are varints, and all other data has a length prefix.
func (r record) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(r.Vote.Term))
	b = binary.AppendUvarint(b, uint64(r.Vote.For))
	b = binary.AppendUvarint(b, uint64(r.Commit))
	b = appendSnapshot(b, r.Snapshot)
	b = binary.AppendUvarint(b, uint64(len(r.Entries)))
	for _, e := range r.Entries {
		b = appendBytes(b, e.AppendTo(nil))
	}
	b = appendSnapshot(b, r.image.snapshot)
	return appendBytes(b, r.image.state)
}

func appendSnapshot(b []byte, s raft.Snapshot) []byte {
	if s.Index == 0 {
		return appendBytes(b, nil)
	}
	return appendBytes(b, s.AppendTo(nil))
}

func appendBytes(b, data []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(data)))
	return append(b, data...)
}

// decodeRecord is the inverse of appendTo.
func decodeRecord(b []byte) (record, error) {
	d := decoder{rest: b}
	var r record
	r.Vote = raft.Vote{Term: raft.Term(d.number()), For: raft.ID(d.number())}
	r.Commit = raft.Index(d.number())
	r.Snapshot = d.snapshot()
	for count := d.number(); count > 0 && !d.failed; count-- {
		e, err := raft.DecodeEntry(d.bytes())
		d.failed = d.failed || err != nil
		r.Entries = append(r.Entries, e)
	}
	r.image = image{d.snapshot(), d.bytes()}
	return r, d.end()
}

// fold merges a later save into the saved state.
func (s *Saved) fold(later Saved) {
	s.Vote, s.Commit = later.Vote, later.Commit
	if later.Snapshot.Index > 0 {
		s.rebase(later.Snapshot)
	}
	if len(later.Entries) > 0 {
		s.Entries = append(s.Entries[:later.Entries[0].Index-s.Snapshot.Index-1], later.Entries...)
	}
}

// rebase makes the log begin after a snapshot. The entries after the snapshot's last entry are kept.
func (s *Saved) rebase(at raft.Snapshot) {
	kept := slices.IndexFunc(s.Entries, func(e raft.Entry) bool { return e.Index == at.Index && e.Term == at.Term })
	s.Snapshot = at
	if kept < 0 {
		s.Entries = nil
		return
	}
	s.Entries = s.Entries[kept+1:]
}

// A decoder reads varints and byte strings. It remembers its first error.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.failed, d.rest = true, nil
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// bytes returns data that aliases the input, nil if it is empty.
func (d *decoder) bytes() []byte {
	n := d.number()
	if n == 0 || n > uint64(len(d.rest)) {
		d.failed = d.failed || n > 0
		return nil
	}
	data := d.rest[:n:n]
	d.rest = d.rest[n:]
	return data
}

// snapshot reads the metadata of a snapshot, which may be zero.
func (d *decoder) snapshot() raft.Snapshot {
	b := d.bytes()
	if b == nil {
		return raft.Snapshot{}
	}
	s, err := raft.DecodeSnapshot(b)
	d.failed = d.failed || err != nil
	return s
}

// end returns an error if the input was invalid.
func (d *decoder) end() error {
	if d.failed || len(d.rest) > 0 {
		return errRecord
	}
	return nil
}
