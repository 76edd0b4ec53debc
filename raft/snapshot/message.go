// Package snapshot is the actor that manages the snapshots of one node. It stores them on disk, sends them to other
// nodes and fetches them from other nodes. Peers write and load snapshots through messages, and never access the files
// directly.
//
// A snapshot is a file that consists of a header, which this package writes, and the pieces into which the capturing
// peer split its state. docs/internals/wire.md specifies the messages between nodes, and
// docs/internals/storage-format.md specifies the file.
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

// PieceBytes is the recommended size of a piece. It is large enough to use the transport's bulk lane, where it does not
// delay heartbeats, and small enough for smooth rate limiting.
const PieceBytes = 256 << 10

// [Written], [Fetched] and [Loaded] carry these errors in addition to disk errors.
var (
	// ErrGone: the other node does not have the snapshot any more, or cannot read it.
	ErrGone = errors.New("the node no longer has the snapshot")
	// ErrTimeout: no response arrived for [Config.FetchTimeout].
	ErrTimeout = errors.New("the node that has the snapshot is not responding")
	// ErrBusy: the same snapshot is being captured and fetched.
	ErrBusy = errors.New("the snapshot is already being written")
	// ErrNoSpace: the rest of a snapshot does not fit on the disk.
	ErrNoSpace = errors.New("not enough disk space for the snapshot")
	// ErrOutOfOrder: the piece is not the next one, or there is no such piece.
	ErrOutOfOrder = errors.New("the piece is out of order")
)

// A Write carries the next piece of a state that is being captured. The peer must wait for the reply, [Written], before
// it sends another piece. A Write with Number 0 restarts the snapshot, and earlier Writes of that snapshot then get no
// reply.
type Write struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
	// Number is the index of the piece, starting at 0.
	Number int
	// Piece has at most [actors.MaxPieceBytes] bytes, and preferably about [PieceBytes]. Only the last piece may be
	// empty.
	Piece []byte
	// Last marks the final piece.
	Last bool
	// Witness is the replica that has computed the state. The header keeps the value of the first piece, also in copies of the file.
	Witness raft.ID
}

// Written answers [Write].
type Written struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
	// Pieces is the Number of the Write plus one. If it differs from the number of pieces that the peer has sent, this
	// reply belongs to a capture that the peer has since restarted.
	Pieces int
	// Done reports that the snapshot is complete and durable. Either the last piece was written, or the node already
	// had the snapshot and needs no further pieces.
	Done bool
	// Err reports that the piece could not be written. The partial snapshot is removed, and the peer may start again.
	Err error
	// Spare, unless nil, is the empty memory of a written piece, which the peer may reuse.
	Spare []byte
}

// Abandon cancels a capture and removes the partial snapshot. It has no reply.
type Abandon struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
}

// Discard removes a fetched snapshot that its replica does not need after all. It has no answer.
type Discard struct {
	Group    raft.GroupID
	Snapshot raft.Snapshot
}

// A Fetch requests a snapshot from another node. The reply is [Fetched]. Repeating a Fetch has no effect. Each group
// fetches one snapshot at a time. A Fetch for another snapshot or from another node replaces the current fetch, unless
// that fetch is making progress. A replaced or ignored Fetch gets no reply, so a peer repeats its Fetch for as long as
// it needs a snapshot.
type Fetch struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	From  actors.NodeID
	// Replaces estimates how many bytes on disk the snapshot makes obsolete. On a full disk, the fetch may use only
	// this much of the reserved space, which deletions need.
	Replaces int
	// Needed says that the group cannot commit anything, not even deletions, until this replica has caught up. The fetch
	// may then use half of the reserved space beyond Replaces.
	Needed bool
	// LogFirst, unless zero, is the first entry in the log of From. A running fetch is replaced if that log no longer
	// continues its snapshot, whether or not it is making progress.
	LogFirst raft.Index
	// Bytes, unless zero, is the approximate length of the snapshot. After a lack of space, the manager asks the other
	// node again only once that much fits.
	Bytes int
	// ReportProgress asks for an immediate [Progress].
	ReportProgress bool
}

// CancelFetch ends a group's fetch, if it has one. It has no reply.
type CancelFetch struct{ Group raft.GroupID }

// Progress describes a group's fetch after a [Fetch] with ReportProgress. Its Index is zero if the group has no fetch.
type Progress struct {
	Index raft.Index
	// Queued says that the fetch waits for its turn, on this node or at the sender.
	Queued bool
	// LacksSpace says that there is no fetch, because the last snapshot did not fit.
	LacksSpace bool
	// Received is the number of pieces that are on disk, out of Pieces.
	Received, Pieces int
}

// Trim removes a group's snapshots that were found at startup and have not been used since. Such snapshots remain when
// the process crashes before the journal records them. They could save a fetch, but they take the space of the next
// snapshot. The peer must already have loaded the snapshot that it needs.
type Trim struct{ Group raft.GroupID }

// Fetched answers [Fetch].
type Fetched struct {
	Group raft.GroupID
	// Snapshot is now complete and durable on this node, unless Err is set. In that case, only Index and Term are
	// filled in.
	Snapshot raft.Snapshot
	// Err wraps [ErrGone], [ErrTimeout], [ErrBusy] or [ErrMalformed], or is a disk error. The partial file is removed.
	// The manager retries on the next Fetch, but backs off before it fetches the same snapshot from the same node.
	Err error
}

// A Load requests one piece of a local snapshot. The reply is [Loaded].
type Load struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	Piece int // the Number of the Write that stored the piece
}

// Loaded answers [Load].
type Loaded struct {
	Group raft.GroupID
	// Snapshot has only Index and Term if the header could not be read.
	Snapshot raft.Snapshot
	Piece    int
	// Data is the piece. It is empty only if the whole state is empty.
	Data []byte
	// Last marks the final piece.
	Last bool
	// Witness is [Write.Witness], or zero if an earlier release has written the file.
	Witness raft.ID
	// Err says why there is no Data. It wraps [actors.ErrNoFile] if this node does not
	// have the snapshot, and [actors.ErrCorrupt] if it is damaged.
	Err error
}

// Keep declares that a group no longer needs snapshots older than this one. They are removed, after any upload of them
// has finished. A capture or fetch of an older snapshot is canceled without a reply. Newer snapshots are kept unless
// they are known to be damaged, because a snapshot that was just fetched may be installed next.
type Keep struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
}

// AwaitRemovals requests [RemovalsDone] once the obsolete files of a group have been removed, except for those that are
// still being sent.
type AwaitRemovals struct{ Group raft.GroupID }

// RemovalsDone answers [AwaitRemovals].
type RemovalsDone struct{}

// Transfers reports to the owner of a manager how much disk space transfers use.
type Transfers struct {
	// UseSpace reports that a snapshot is being fetched, or that an obsolete one is still being sent.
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
	// ForCaptures is what the running captures have yet to write. It counts against the free space and the reserve
	// together, and also applies to a fetch that replaces data. Otherwise a capture and a fetch could make each other
	// fail forever.
	ForCaptures int64
}

// Damaged tells the peer that sent [Keep] that its snapshot is damaged. This node could not restore from it after a
// crash, and no other node can fetch it. The message is sent when the damage is found, and again whenever another node
// requests the snapshot. The damaged file remains until the peer sends Keep for a newer snapshot.
type Damaged struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
}

// Drop declares that this node no longer has a replica of a group. All its snapshots are removed as with [Keep], and
// any capture or fetch is canceled without a reply.
type Drop struct{ Group raft.GroupID }

// Withhold ends the uploads of a group's snapshots, and refuses further uploads until a [Drop]. The files stay.
type Withhold struct{ Group raft.GroupID }

// maxPieces limits the number of pieces in a file, including its header.
const maxPieces = 1 << 24

// A PieceRequest asks another node's manager for one piece of a file. The reply is [Piece].
type PieceRequest struct {
	Group raft.GroupID
	Index raft.Index
	Term  raft.Term
	// Number is the index of the piece in the file. Piece 0 is the header.
	Number int
	// Copy is the [Piece.Copy] of the pieces received so far. Zero accepts any copy.
	Copy uint64
	// Done ends the transfer. Such a request has no reply.
	Done bool
}

// String describes the request.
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
	// Copy distinguishes files that were captured separately for the same snapshot, since they may be split into
	// different pieces. A reply without data echoes the request's Copy.
	Copy   uint64
	Answer Answer
	// Pieces is the number of pieces in the file, and Data is the requested piece. Both are set only if Answer is Sent.
	Pieces int
	Data   []byte

	recycler actors.Recycler // of Data, or nil
}

// Dispose implements [actors.Disposable].
func (m Piece) Dispose() {
	if m.recycler != nil {
		m.recycler.Recycle(m.Data)
	}
}

// String prints what identifies a piece, not its data.
func (m Piece) String() string {
	return fmt.Sprintf("Piece %v %v %d/%d copy=%x %d bytes",
		m.key(), m.Answer, m.Number, m.Pieces, m.Copy, len(m.Data))
}

func (m Piece) key() key { return key{m.Group, m.Index, m.Term} }

// valid reports whether m is a well-formed piece with data.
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

// An Answer is the outcome of a [PieceRequest].
type Answer uint8

const (
	// Sent: the answer holds the piece.
	Sent Answer = iota
	// Gone: this node cannot send the piece.
	Gone
	// Wait: the piece cannot be sent yet, usually because too many snapshots are being sent. The requester stays in the
	// queue as long as it keeps retrying.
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

// docs/internals/wire.md specifies these encodings. Decoders skip unknown fields, and their results may alias their
// input.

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

// data returns the current field of d, and fails d if it is too large for a piece.
func data(d *field.Reader) []byte {
	v := d.Bytes()
	d.Check(len(v) <= actors.MaxPieceBytes)
	return v
}

// A key identifies a snapshot across all nodes.
type key struct {
	group raft.GroupID
	index raft.Index
	term  raft.Term
}

// older reports whether k is an earlier snapshot than l, which must belong to the same group.
func (k key) older(l key) bool {
	return k.index < l.index || (k.index == l.index && k.term < l.term)
}

// position returns a Snapshot with only the key's index and term.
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
