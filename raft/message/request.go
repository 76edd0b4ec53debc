// Package message defines the requests to a group's replicas, their responses, and the encoding of both, so that clients
// need not import the replica's code. docs/internals/wire.md specifies the encoding. Decoders skip unknown fields, and
// their results may alias their input.
package message

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Request is a command or query for a group, normally sent to its leader. It gets one [Response], unless either
// message is lost.
type Request struct {
	// ID is chosen by the client, and is returned in the Response. The peer does not
	// rely on it to make a command run once.
	ID uint64
	// Read is true if Body is a read-only query, and false if it is a command.
	Read bool
	// Seen is the highest stamp the client has seen. A command is stamped above it.
	Seen raft.Stamp
	// Body is the command or query, which only the state machine interprets.
	Body []byte
	// Relay asks a follower to forward the request to its leader, and to pass the response
	// back. It is for clients that cannot reach the leader.
	Relay bool
	// Client is the client of a relayed request, or nil.
	Client *actors.Ref
	// Target, unless nil, is the replica to which a node without a replica should pass the request.
	Target *actors.Ref
	// Wait is nil unless the request is about a waiter. Such a request is answered as [Wait] describes.
	Wait *Wait
	// PieceBytes, unless zero, is the longest Body that the client wants in one Response. Such a client also
	// understands [Working].
	PieceBytes int
	// ReplyBytes, unless zero, is the longest result of a query that the client has memory for. A replica may answer a longer
	// query with [Response.Length] alone.
	ReplyBytes int
	// Download, unless zero, makes this a request for the [Piece] at Offset of a long Response.
	Download uint64
	Offset   int
	// Reached, if not zero, makes a query a session read. Any replica whose state is closed up to this stamp may answer
	// it: see [raft.Output.Closed]. Only the leader answers until the group's feature level allows session reads.
	Reached raft.Stamp
	// Close, unless zero, makes a linearizable query also wait until the state is closed up to this stamp. A session needs
	// that, or a write that the query has missed could be stamped below the session's position.
	Close raft.Stamp
	// Hold is how long a follower that has not reached the stamp may keep a session read, instead of refusing it at once.
	// At a leader, it makes heartbeats more frequent for a few seconds. The wire format has whole microseconds.
	Hold time.Duration
	// AtFollower lets a follower answer a linearizable query from its own state: see [raft.Input.FollowerReads].
	AtFollower bool
	// LogFrom, unless zero, asks any replica for the entries that it has applied from this index on. The answer is a
	// [Log]. Read must be set, so that an earlier release treats the request as an empty query.
	LogFrom raft.Index
	// SnapshotFrom, unless zero, also asks that replica for a snapshot that includes this index: see [LogPage.Capturing].
	SnapshotFrom raft.Index
	// Archived, unless zero, makes a request with LogFrom a notice that needs no answer. The archive holds the entries up
	// to this index, so the replica need not keep them.
	Archived raft.Index
	// ByUser is set by a node for a client that has logged in as a user. Such a client may not keep others waiting.
	ByUser bool
	// Notify, unless zero, belongs to the linearizable query of a mirror. If the page is quiet, the leader later sends one
	// [Changed] with this ID, when there is more to read.
	Notify uint64
}

// AppendTo appends the encoding of q to b.
func (q Request) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, q.ID)
	b = field.AppendBool(b, 2, q.Read)
	b = field.AppendNumber(b, 3, uint64(q.Seen))
	b = field.AppendBytes(b, 4, q.Body)
	b = field.AppendBool(b, 5, q.Relay)
	b = field.AppendNumber(b, 20, uint64(q.PieceBytes))
	b = field.AppendFixed64(b, 21, q.Download)
	b = field.AppendNumber(b, 22, uint64(q.Offset))
	b = field.AppendNumber(b, 23, uint64(q.Reached))
	b = field.AppendNumber(b, 24, uint64(q.LogFrom))
	b = field.AppendNumber(b, 30, uint64(q.SnapshotFrom))
	b = field.AppendNumber(b, 95, uint64(q.Archived))
	b = field.AppendBool(b, 31, q.AtFollower)
	b = field.AppendNumber(b, 32, uint64(q.Close))
	b = field.AppendNumber(b, 35, uint64(q.ReplyBytes))
	b = field.AppendNumber(b, 36, uint64(q.Hold.Microseconds()))
	b = field.AppendBool(b, 96, q.ByUser)
	b = field.AppendNumber(b, 97, q.Notify)
	b = appendRef(b, 50, q.Target)
	return q.Wait.appendTo(appendRef(b, 6, q.Client))
}

// DecodeRequest is the inverse of [Request.AppendTo]. Body aliases b.
func DecodeRequest(b []byte) (Request, error) {
	var q Request
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.ID = d.Uint()
		case 2:
			q.Read = d.Bool()
		case 3:
			q.Seen = raft.Stamp(d.Uint())
		case 4:
			q.Body = d.Bytes()
		case 5:
			q.Relay = d.Bool()
		case 6, 7:
			readRef(&q.Client, &d, 6)
		case 50, 51:
			readRef(&q.Target, &d, 50)
		case 8, 9, 10, 11, 12, 13, 14, 40:
			if q.Wait == nil {
				q.Wait = new(Wait)
			}
			q.Wait.read(&d)
		case 20:
			q.PieceBytes = d.Int(math.MaxInt32)
		case 21:
			q.Download = d.Fixed64()
		case 22:
			q.Offset = d.Int(math.MaxInt32)
		case 23:
			q.Reached = raft.Stamp(d.Uint())
		case 24:
			q.LogFrom = raft.Index(d.Uint())
		case 30:
			q.SnapshotFrom = raft.Index(d.Uint())
		case 95:
			q.Archived = raft.Index(d.Uint())
		case 96:
			q.ByUser = d.Bool()
		case 97:
			q.Notify = d.Uint()
		case 31:
			q.AtFollower = d.Bool()
		case 32:
			q.Close = raft.Stamp(d.Uint())
		case 35:
			q.ReplyBytes = d.Int(math.MaxInt32)
		case 36:
			q.Hold = time.Duration(d.Int(math.MaxInt32)) * time.Microsecond
		}
	}
	return q, d.Err("request")
}

// String prints what identifies a request, not its body.
func (q Request) String() string {
	kind := "command"
	if q.Download != 0 {
		kind = "fetch"
	} else if q.LogFrom != 0 {
		kind = fmt.Sprintf("log from=%d", q.LogFrom)
	} else if q.Read && q.Reached != 0 {
		kind = fmt.Sprintf("query reached=%d", q.Reached)
	} else if q.AtFollower {
		kind = "follower query"
	} else if q.Read {
		kind = "query"
	} else if q.Wait != nil {
		kind = q.Wait.Step.String()
	}
	return fmt.Sprintf("Request %d %s %d bytes seen=%d", q.ID, kind, len(q.Body), q.Seen)
}

// A Response reports the outcome of a [Request].
type Response struct {
	ID      uint64
	Outcome Outcome
	// Leader is the group's leader as far as the peer knows, or raft.None. It is only a hint.
	Leader raft.ID
	// Body is the state machine's result if Outcome is Done. If Outcome is Refused or
	// Overloaded, it is the reason, such as [HandingOver].
	Body []byte
	// Stamp is the stamp of the command's entry, or for a query the stamp of the
	// newest entry in the state it was answered from. Other outcomes carry the
	// newest stamp that the peer has applied.
	Stamp raft.Stamp
	// Position is the index of the entry that Stamp belongs to.
	Position raft.Index
	// Client is copied from the [Request].
	Client *actors.Ref
	// Target, unless nil, is the replica whose response a node passes back: see [Request.Target].
	Target *actors.Ref
	// Place is a waiter's position in the queues of its keys. The lowest place is served first. Registration identifies
	// this client's set of waiters at the leader, until the leader drops them. It is zero if there are none.
	Place, Registration uint64
	// Download, if not zero, means that Body is only the piece at Offset of a longer body, and identifies that body in
	// further requests. The first piece has the outcome Done, and its Length is the total length. A Length without a
	// Download means that the result has exceeded [Request.ReplyBytes], and was dropped.
	Download       uint64
	Offset, Length int
	// Observed is not zero if a query was answered as a session read. The result is the same in every state from this
	// stamp to Stamp, so the session's position need not rise higher.
	Observed raft.Stamp
	// Followed, in the response to a step of a cross-partition transaction, reports that clients track keys of the
	// group for client-side caching.
	Followed bool
	// Contended reports that clients wait for some lock of the group.
	Contended bool
}

// AppendTo appends the encoding of p to b.
func (p Response) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, p.ID)
	b = field.AppendNumber(b, 2, uint64(p.Outcome))
	b = field.AppendNumber(b, 3, uint64(p.Leader))
	b = field.AppendBytes(b, 4, p.Body)
	b = field.AppendNumber(b, 5, uint64(p.Stamp))
	b = field.AppendNumber(b, 6, uint64(p.Position))
	b = appendRef(b, 7, p.Client)
	b = field.AppendNumber(b, 9, p.Place)
	b = field.AppendNumber(b, 10, p.Registration)
	b = field.AppendFixed64(b, 20, p.Download)
	b = field.AppendNumber(b, 21, uint64(p.Offset))
	b = field.AppendNumber(b, 22, uint64(p.Length))
	b = field.AppendBool(b, 24, p.Followed)
	b = field.AppendBool(b, 25, p.Contended)
	b = appendRef(b, 50, p.Target)
	return field.AppendNumber(b, 23, uint64(p.Observed))
}

// DecodeResponse is the inverse of [Response.AppendTo]. Body aliases b.
func DecodeResponse(b []byte) (Response, error) {
	var p Response
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			p.ID = d.Uint()
		case 2:
			p.Outcome = Outcome(d.Byte())
		case 3:
			p.Leader = raft.ID(d.Uint())
		case 4:
			p.Body = d.Bytes()
		case 5:
			p.Stamp = raft.Stamp(d.Uint())
		case 6:
			p.Position = raft.Index(d.Uint())
		case 7, 8:
			readRef(&p.Client, &d, 7)
		case 9:
			p.Place = d.Uint()
		case 10:
			p.Registration = d.Uint()
		case 20:
			p.Download = d.Fixed64()
		case 21:
			p.Offset = d.Int(math.MaxInt32)
		case 22:
			p.Length = d.Int(math.MaxInt32)
		case 23:
			p.Observed = raft.Stamp(d.Uint())
		case 24:
			p.Followed = d.Bool()
		case 25:
			p.Contended = d.Bool()
		case 50, 51:
			readRef(&p.Target, &d, 50)
		}
	}
	return p, d.Err("response")
}

// String prints what identifies a response, not its body.
func (p Response) String() string {
	return fmt.Sprintf("Response %d %v leader=%d at=%d %d bytes",
		p.ID, p.Outcome, p.Leader, p.Position, len(p.Body))
}

// An Outcome says what has happened to a request. A client treats an outcome that it
// does not recognize as Unknown.
type Outcome uint8

const (
	// Done: the state machine answered.
	Done Outcome = iota + 1
	// NotLeader: this copy of the request had no effect and never will. Retry at the leader. If the client or the
	// network has duplicated the request, the other copies may still take effect.
	NotLeader
	// Unknown: the command was proposed here and the peer will not learn its result.
	// It may have been applied, may be applied later, or may never be applied.
	Unknown
	// Overloaded: this copy had no effect, as with NotLeader. Retry at the same replica later.
	Overloaded
	// Refused: the request is invalid, and no replica will ever accept it.
	Refused
	// Parked: the waiter is queued, and this copy of the request had no other effect. See [Wait].
	Parked
	// Ready: the waiter's turn has come. Its client must send [Take] or [Leave].
	Ready
	// Working: the request is a long command or is waiting behind one. The final response follows.
	Working
	// Piece: Body continues a [Response.Download]. If it is empty the download is gone, and the client repeats
	// its request.
	Piece
	// Log: Body is a [LogPage].
	Log
	// Denied: the client's user may not send this request, and this copy had no effect. Body is the text of a Redis error.
	Denied
	// Changed: a mirror has more to read, or should look for another leader. The response's ID is a [Request.Notify].
	Changed
)

// String names the outcome.
func (o Outcome) String() string {
	switch o {
	case Done:
		return "Done"
	case NotLeader:
		return "NotLeader"
	case Unknown:
		return "Unknown"
	case Overloaded:
		return "Overloaded"
	case Refused:
		return "Refused"
	case Parked:
		return "Parked"
	case Ready:
		return "Ready"
	case Working:
		return "Working"
	case Piece:
		return "Piece"
	case Log:
		return "Log"
	case Denied:
		return "Denied"
	case Changed:
		return "Changed"
	}
	return fmt.Sprintf("Outcome(%d)", uint8(o))
}

// HandingOver is the Body of an Overloaded response from a leader that briefly accepts no commands, because it is
// transferring leadership or its clock has just jumped. Clients do not count it as overload.
const HandingOver = "handing over"

// DiskFull is the Body of an Overloaded response to a command that may need more disk space than a member has.
const DiskFull = "a disk is full"

// Blocked is the Body of an Overloaded response to a request that has waited in vain, as for a lock, for its turn or for
// another group. Other requests need not slow down.
const Blocked = "a key is locked, or another partition is unreachable"

// Premature is the Body of an Overloaded response to a request that needs a higher feature level than the group has.
const Premature = "the state machine is not upgraded yet"

// Disputed is the Body of an Overloaded response to a request that would use data on which the replicas disagree.
const Disputed = "the replicas hold different data"

// Ahead is the Body of an Overloaded response to a user's request with a stamp that the node has yet to verify.
const Ahead = "the request's timestamp is ahead of the cluster"

// A ChangeRequest asks a group's leader to replace the members with the given voters and learners. Only nodes may send
// it, because clients must not decide where data is stored. It is answered with a [Response]. Done means that the group
// already has these members, or that the change's first entry is committed, so that any later leader completes the
// change. Overloaded means that the change has to wait, and Refused that it is invalid. Both carry the reason.
type ChangeRequest struct {
	ID       uint64
	Voters   []raft.ID
	Learners []raft.ID
	Epoch    uint64 // see [raft.Change]
}

// AppendTo appends the encoding of q to b.
func (q ChangeRequest) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, q.ID)
	b = appendIDs(b, 2, q.Voters)
	b = appendIDs(b, 3, q.Learners)
	return field.AppendNumber(b, 4, q.Epoch)
}

// DecodeChangeRequest is the inverse of [ChangeRequest.AppendTo].
func DecodeChangeRequest(b []byte) (ChangeRequest, error) {
	var q ChangeRequest
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.ID = d.Uint()
		case 2:
			q.Voters = appendID(q.Voters, &d)
		case 3:
			q.Learners = appendID(q.Learners, &d)
		case 4:
			q.Epoch = d.Uint()
		}
	}
	return q, d.Err("change request")
}

// A TransferRequest asks a group's leader to transfer the leadership to the voter To, or to the most advanced voter if To
// is raft.None. Only nodes may send it. It is answered with a [Response]. Done means that the attempt has begun, and
// Refused that there is no such voter.
type TransferRequest struct {
	ID uint64
	To raft.ID
}

// AppendTo appends the encoding of q to b.
func (q TransferRequest) AppendTo(b []byte) []byte {
	return field.AppendNumber(field.AppendNumber(b, 1, q.ID), 2, uint64(q.To))
}

// DecodeTransferRequest is the inverse of [TransferRequest.AppendTo].
func DecodeTransferRequest(b []byte) (TransferRequest, error) {
	var q TransferRequest
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.ID = d.Uint()
		case 2:
			q.To = raft.ID(d.Uint())
		}
	}
	return q, d.Err("transfer request")
}

// PeerName returns the actor name of a group's peer, which is the same on every node.
func PeerName(g raft.GroupID) string { return fmt.Sprintf(prefix+"%d", uint64(g)) }

const prefix = "peer/"

// GroupOf is the inverse of [PeerName]. It reports false if the name is not a peer's name.
func GroupOf(name string) (g raft.GroupID, isPeer bool) {
	digits, isPeer := strings.CutPrefix(name, prefix)
	if isPeer && len(digits) == 1 && digits[0] >= '0' && digits[0] <= '9' {
		return raft.GroupID(digits[0] - '0'), true // the fast path for one digit
	}
	number, err := strconv.ParseUint(digits, 10, 64)
	return raft.GroupID(number), isPeer && err == nil
}

// appendRef appends an address, unless it is nil, as the fields n and n+1.
func appendRef(b []byte, n protowire.Number, r *actors.Ref) []byte {
	if r == nil {
		return b
	}
	return field.AppendBytes(field.AppendNumber(b, n, uint64(r.Node)), n+1, []byte(r.Name))
}

// readRef decodes the current field of an address whose first field is n.
func readRef(r **actors.Ref, d *field.Reader, n protowire.Number) {
	if *r == nil {
		*r = new(actors.Ref)
	}
	if d.Number == n {
		(*r).Node = actors.NodeID(d.Uint())
		return
	}
	name := d.Bytes()
	d.Check(len(name) <= maxNameBytes)
	if !d.Failed() {
		(*r).Name = string(name)
	}
}

// maxNameBytes is longer than the name of any client.
const maxNameBytes = 256

// maxListed limits the members that one list of a request may name.
const maxListed = 64

// appendIDs appends a field for every id.
func appendIDs(b []byte, n protowire.Number, ids []raft.ID) []byte {
	for _, id := range ids {
		b = field.AppendItem(b, n, uint64(id))
	}
	return b
}

// appendID appends the current field of d to a list.
func appendID(list []raft.ID, d *field.Reader) []raft.ID {
	d.Check(len(list) < maxListed)
	if d.Failed() {
		return nil
	}
	return append(list, raft.ID(d.Uint()))
}
