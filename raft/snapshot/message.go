// Package snapshot is the actor that manages the snapshots of one node: it stores them on the
// disk, sends them to other nodes and fetches them from there. Peers write and load them by
// messages and touch no file themselves.
//
// A snapshot is a file: a header, written by this package, and then the pieces of a
// state as the peer that captured it cut them. docs/internals/wire.md specifies the messages between
// nodes, docs/internals/storage-format.md the file.
package snapshot

import (
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// Name is the name of the manager on each node.
const Name = "snapshots"

// PieceBytes is a good size for a piece: long enough to travel apart from the short
// messages that must not wait, short enough for an even rate.
const PieceBytes = 256 << 10

// The errors of [Written], [Fetched] and [Loaded] beside those of the disk.
var (
	// ErrGone: the other node does not have the snapshot any more, or cannot read it.
	ErrGone = errors.New("the node no longer has the snapshot")
	// ErrTimeout: nothing came for [Config.FetchTimeout].
	ErrTimeout = errors.New("the node that has the snapshot is not responding")
	// ErrBusy: the same snapshot is being captured and fetched.
	ErrBusy = errors.New("the snapshot is already being written")
	// ErrNoSpace: the rest of a snapshot does not fit on the disk.
	ErrNoSpace = errors.New("not enough disk space for the snapshot")
	// ErrOutOfOrder: the piece is not the next one, or there is no such piece.
	ErrOutOfOrder = errors.New("the piece is out of order")
)

// A Write hands over the next piece of a state that is being captured, and is
// answered [Written]; the next piece is sent only then. Number 0 begins the snapshot
// anew and leaves earlier Writes of it without an answer.
type Write struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
	// Number is that of the piece, from 0.
	Number int
	// Piece has at most [actors.MaxPieceBytes] bytes, better about [PieceBytes], and is
	// empty only if it is the last one.
	Piece []byte
	// Last says that the snapshot is complete with this piece.
	Last bool
}

// Written answers [Write].
type Written struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
	// Pieces is one more than the Number of the Write. If it is not what the peer has
	// sent, this is the answer to a capture that it has begun anew meanwhile.
	Pieces int
	// Done says that the snapshot is complete and survives any crash: because the last
	// piece was written, or because the node has had it before, in which case there
	// is no need for the rest.
	Done bool
	// Err says that the piece could not be written. Nothing is left of the snapshot;
	// it may be begun anew.
	Err error
}

// Abandon says that no more pieces of a snapshot will be written. Nothing is left of
// it, and it has no answer.
type Abandon struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
}

// Discard removes a fetched snapshot that its replica does not need after all. It has no answer.
type Discard struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
}

// A Fetch asks for a snapshot that another node has, and is answered [Fetched]. To repeat
// it changes nothing. One snapshot of a group is fetched at a time: a Fetch of another one,
// or from another node, replaces the fetch before unless that makes progress. Whatever is
// replaced or ignored has no answer, so a peer repeats its Fetch while it needs one.
type Fetch struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	From  actors.NodeID
	// Replaces is about how many bytes on the disk the snapshot makes obsolete. Only so much of it may be
	// written into the reserve of a full disk, which deletions need.
	Replaces int
}

// Trim removes the snapshots of a group that an earlier process has left and that nothing has asked for since: a
// crash came before the journal named them. They might spare a fetch, but take the space of the next snapshot.
// The peer must have loaded the one that it needs.
type Trim struct{ Group raft.GroupID }

// Fetched answers [Fetch].
type Fetched struct {
	Group raft.GroupID
	// Snapshot has nothing but Index and Term if there is an Err. Otherwise it is on
	// this node, complete, and survives any crash.
	Snapshot raft.Snapshot
	// Err wraps [ErrGone], [ErrTimeout], [ErrBusy], [ErrMalformed], or is that of the
	// disk. Nothing is left of what was fetched. The manager tries again when it is asked
	// again, but the same snapshot from the same node only after a pause.
	Err error
}

// A Load asks for one piece of a snapshot of this node, and is answered [Loaded].
type Load struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	Piece int // as it was numbered when it was written, from 0
}

// Loaded answers [Load].
type Loaded struct {
	Group raft.GroupID
	// Snapshot has nothing but Index and Term if the header could not be read.
	Snapshot raft.Snapshot
	Piece    int
	// Data is the piece. It is empty if the snapshot was written with an empty one.
	Data []byte
	// Last says that no piece follows.
	Last bool
	// Err says why there is no Data. It wraps [actors.ErrNoFile] if this node does not
	// have the snapshot, and [actors.ErrCorrupt] if it is damaged.
	Err error
}

// Keep says that a group needs none of its snapshots that are older than this one.
// They are removed, one that is being sent to another node as soon as that is over;
// what is being written or fetched of them ends without an answer. Newer ones stay unless
// they are known to be damaged, because one that was just fetched may be installed next.
type Keep struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
}

// AwaitRemovals is answered [RemovalsDone] once the obsolete files of a group are off the disk, except for those
// that are still being sent.
type AwaitRemovals struct{ Group raft.GroupID }

// RemovalsDone answers [AwaitRemovals].
type RemovalsDone struct{}

// Transfers reports to the owner of a manager how much disk space transfers use.
type Transfers struct {
	// UseSpace says that a snapshot is being fetched, or that an obsolete one is still being sent.
	UseSpace bool
	// Obsolete is the length of the snapshots that will be removed once they have been sent.
	Obsolete int
	// Fetched lists the snapshots that are being fetched, or wait to be installed. Unused elements are zero.
	Fetched [maxReportedFetches]FetchedFile
}

// maxReportedFetches is far more than a node fetches at a time.
const maxReportedFetches = 8

// A FetchedFile is the part of a group's snapshot that has been fetched.
type FetchedFile struct {
	Group raft.GroupID
	Bytes int
}

// KeepFree tells a manager how many bytes of the volume's free space fetches must leave, because the node needs them
// for compaction. It has no answer.
type KeepFree struct {
	Bytes int64
	// ForCaptures is what the running captures have yet to write. It counts against the free space and the reserve together,
	// and also holds for a fetch that replaces data. Otherwise a capture and a fetch could make each other fail forever.
	ForCaptures int64
}

// Damaged tells the peer that said [Keep] that the snapshot is damaged: after a crash
// this node could not restore from it, and no other node can fetch it now. It is said
// when that is found, and whenever another node asks for the snapshot afterwards. The
// damaged one stays until the peer keeps a newer one.
type Damaged struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
}

// Drop says that this node has no replica of a group any more. Its snapshots are
// removed as by [Keep]; what is being written or fetched ends without an answer.
type Drop struct{ Group raft.GroupID }

// maxPieces limits the pieces of one file, its header among them.
const maxPieces = 1 << 24

// A PieceRequest asks the manager of another node for one piece of a file, and is
// answered [Piece].
type PieceRequest struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	// Number is that of the piece in the file: 0 is the header.
	Number int
	// Copy is the copy of which the first pieces have come; zero stands for any.
	Copy uint64
	// Done says that no more pieces are wanted. It has no answer.
	Done bool
}

// String prints what is asked for.
func (m PieceRequest) String() string {
	return fmt.Sprintf("PieceRequest %v piece %d copy=%x done=%t", m.key(), m.Number, m.Copy, m.Done)
}

func (m PieceRequest) key() key { return key{m.Group, m.Index, m.Term} }

// AppendTo appends the encoding of m to b.
func (m PieceRequest) AppendTo(b []byte) []byte {
	b = appendKey(b, m.key())
	b = field.AppendNumber(b, 4, uint64(m.Number))
	b = field.AppendNumber(b, 5, m.Copy)
	return field.AppendBool(b, 6, m.Done)
}

// A Piece answers [PieceRequest].
type Piece struct {
	Group  raft.GroupID
	Index  raft.Index
	Term   raft.Term
	Number int
	// Copy tells files apart that hold the same snapshot, written twice: their pieces
	// may be cut differently. Without data it is that of the request.
	Copy   uint64
	Answer Answer
	// Pieces is how many the file has, and Data this one; both only if Answer is Sent.
	Pieces int
	Data   []byte
}

// String prints what identifies a piece, not its data.
func (m Piece) String() string {
	return fmt.Sprintf("Piece %v %v %d/%d copy=%x %d bytes",
		m.key(), m.Answer, m.Number, m.Pieces, m.Copy, len(m.Data))
}

func (m Piece) key() key { return key{m.Group, m.Index, m.Term} }

// valid reports whether m can be a piece of a file.
func (m Piece) valid() bool {
	return len(m.Data) >= 1 && len(m.Data) <= actors.MaxPieceBytes &&
		m.Number >= 0 && m.Number < m.Pieces && m.Pieces <= maxPieces && m.Copy != 0
}

// AppendTo appends the encoding of m to b.
func (m Piece) AppendTo(b []byte) []byte {
	b = appendKey(b, m.key())
	b = field.AppendNumber(b, 4, uint64(m.Number))
	b = field.AppendNumber(b, 5, m.Copy)
	b = field.AppendNumber(b, 6, uint64(m.Answer))
	b = field.AppendNumber(b, 7, uint64(m.Pieces))
	return field.AppendBytes(b, 8, m.Data)
}

// An Answer is what became of a [PieceRequest].
type Answer uint8

const (
	// Sent: the answer holds the piece.
	Sent Answer = iota
	// Gone: this node cannot send the piece.
	Gone
	// Wait: too many snapshots are being sent already. The asker is in the queue as
	// long as it goes on asking.
	Wait
)

// String names the answer.
func (a Answer) String() string {
	switch a {
	case Sent:
		return "given"
	case Gone:
		return "gone"
	case Wait:
		return "wait"
	}
	return fmt.Sprintf("Answer(%d)", uint8(a))
}

// The encodings here are specified in docs/internals/wire.md. Decoders skip fields that
// they do not know; what they return may alias their input.

// ErrMalformed is wrapped by the errors of this package's decoders.
var ErrMalformed = field.ErrMalformed

// DecodePieceRequest is the inverse of [PieceRequest.AppendTo].
func DecodePieceRequest(b []byte) (PieceRequest, error) {
	var m PieceRequest
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			m.Group = raft.GroupID(d.Uint())
		case 2:
			m.Index = raft.Index(d.Uint())
		case 3:
			m.Term = raft.Term(d.Uint())
		case 4:
			m.Number = d.Int(maxPieces)
		case 5:
			m.Copy = d.Uint()
		case 6:
			m.Done = d.Bool()
		}
	}
	return m, d.Err("piece request")
}

// DecodePiece is the inverse of [Piece.AppendTo]. Data aliases b. The manager
// checks whether the fields make sense together.
func DecodePiece(b []byte) (Piece, error) {
	var m Piece
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			m.Group = raft.GroupID(d.Uint())
		case 2:
			m.Index = raft.Index(d.Uint())
		case 3:
			m.Term = raft.Term(d.Uint())
		case 4:
			m.Number = d.Int(maxPieces)
		case 5:
			m.Copy = d.Uint()
		case 6:
			m.Answer = Answer(d.Byte())
		case 7:
			m.Pieces = d.Int(maxPieces)
		case 8:
			m.Data = data(&d)
		}
	}
	return m, d.Err("piece")
}

// appendKey appends the first three fields of both messages.
func appendKey(b []byte, k key) []byte {
	b = field.AppendNumber(b, 1, uint64(k.group))
	b = field.AppendNumber(b, 2, uint64(k.index))
	return field.AppendNumber(b, 3, uint64(k.term))
}

// data is the current field of d as the data of a piece.
func data(d *field.Reader) []byte {
	v := d.Bytes()
	d.Check(len(v) <= actors.MaxPieceBytes)
	return v
}

// A key names a snapshot on all nodes.
type key struct {
	group raft.GroupID
	index raft.Index
	term  raft.Term
}

// older reports whether k names an earlier state than l, of the same group.
func (k key) older(l key) bool {
	return k.index < l.index || (k.index == l.index && k.term < l.term)
}

// position returns what the key tells about its snapshot.
func (k key) position() raft.Snapshot { return raft.Snapshot{Index: k.index, Term: k.term} }

// String prints k as group/index@term.
func (k key) String() string { return fmt.Sprintf("%d/%d@%d", k.group, k.index, k.term) }

func keyOf(g raft.GroupID, s raft.Snapshot) key { return key{g, s.Index, s.Term} }

func (m Write) key() key   { return keyOf(m.Group, m.Snapshot) }
func (m Abandon) key() key { return keyOf(m.Group, m.Snapshot) }
func (m Discard) key() key { return keyOf(m.Group, m.Snapshot) }
func (m Fetch) key() key   { return key{m.Group, m.Index, m.Term} }
func (m Load) key() key    { return key{m.Group, m.Index, m.Term} }
func (m Keep) key() key    { return key{m.Group, m.Index, m.Term} }
