package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// Codec encodes and decodes every message that leaves a node: the messages between nodes, and the client messages of
// [wire.Codec]. docs/internals/wire.md specifies the bytes.
type Codec struct{ clients wire.Codec }

// Append appends the tag and the encoding of m to b.
func (c Codec) Append(b []byte, m actors.Message) ([]byte, error) {
	switch m := m.(type) {
	case raft.Message:
		return m.AppendTo(append(b, wire.TagRaft)), nil
	case Heartbeat:
		return m.AppendTo(append(b, wire.TagHeartbeat)), nil
	case peer.Checksum:
		return m.AppendTo(append(b, wire.TagChecksum)), nil
	case peer.Digest:
		return m.AppendTo(append(b, wire.TagDigest)), nil
	case peer.RecentReads:
		return m.AppendTo(append(b, wire.TagRecentReads)), nil
	case snapshot.PieceRequest:
		return m.AppendTo(append(b, wire.TagAskPiece)), nil
	case snapshot.Piece:
		return m.AppendTo(append(b, wire.TagPiece)), nil
	}
	return c.clients.Append(b, m)
}

// Decode is the inverse of Append. The result may alias b.
func (c Codec) Decode(b []byte) (actors.Message, error) {
	if len(b) == 0 {
		return c.clients.Decode(b)
	}
	switch tag, body := b[0], b[1:]; tag {
	case wire.TagRaft:
		return wire.Checked(raft.DecodeMessage(body))
	case wire.TagHeartbeat:
		return wire.Checked(DecodeHeartbeat(body))
	case wire.TagChecksum:
		return wire.Checked(peer.DecodeChecksum(body))
	case wire.TagDigest:
		return wire.Checked(peer.DecodeDigest(body))
	case wire.TagRecentReads:
		return wire.Checked(peer.DecodeRecentReads(body))
	case wire.TagAskPiece:
		return wire.Checked(snapshot.DecodePieceRequest(body))
	case wire.TagPiece:
		return wire.Checked(snapshot.DecodePiece(body))
	}
	return c.clients.Decode(b)
}

// ErrMalformed is wrapped by the errors of this package's decoders.
var ErrMalformed = field.ErrMalformed
