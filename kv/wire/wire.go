// Package wire defines the messages between clients and nodes. It also defines the tags of all messages that leave a
// process, from which the receiver chooses the decoder. docs/internals/wire.md specifies both.
package wire

import (
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

// The tags identify the message types. A tag that has been used is never reassigned. The exported tags belong to the
// messages that package node encodes.
const (
	TagRaft          = 1
	tagRequest       = 2
	tagResponse      = 3
	tagPeerStatusReq = 4
	tagPeerStatus    = 5
	tagMapRequest    = 6
	tagClusterMap    = 7
	tagNodeStatusReq = 8
	tagNodeStatus    = 9
	TagHeartbeat     = 10
	TagAskPiece      = 11
	TagPiece         = 12
	tagChangeRequest = 13
	tagTransfer      = 14
	TagChecksum      = 15
	tagFollow        = 40
	tagFeedBatch     = 41
	tagCensusRequest = 42
	tagCensus        = 43
	TagRecentReads   = 50
	TagDigest        = 51
	tagCompare       = 52
	tagRebuild       = 53
)

// ErrUnknown is wrapped by the error for an unknown message type or tag.
var ErrUnknown = errors.New("unknown message")

// Codec encodes and decodes the messages between clients and nodes, for use by a transport.
type Codec struct{}

// Append appends the tag and the encoding of m to b.
func (Codec) Append(b []byte, m actors.Message) ([]byte, error) {
	switch m := m.(type) {
	case message.Request:
		return m.AppendTo(append(b, tagRequest)), nil
	case message.Response:
		return m.AppendTo(append(b, tagResponse)), nil
	case message.StatusRequest:
		return append(b, tagPeerStatusReq), nil
	case message.Status:
		return m.AppendTo(append(b, tagPeerStatus)), nil
	case MapRequest:
		return append(b, tagMapRequest), nil
	case ClusterMap:
		return m.AppendTo(append(b, tagClusterMap)), nil
	case StatusRequest:
		return m.AppendTo(append(b, tagNodeStatusReq)), nil
	case NodeStatus:
		return m.AppendTo(append(b, tagNodeStatus)), nil
	case Follow:
		return m.AppendTo(append(b, tagFollow)), nil
	case FeedBatch:
		return m.AppendTo(append(b, tagFeedBatch)), nil
	case CensusRequest:
		return m.AppendTo(append(b, tagCensusRequest)), nil
	case Census:
		return m.AppendTo(append(b, tagCensus)), nil
	case message.CompareRequest:
		return m.AppendTo(append(b, tagCompare)), nil
	case message.RebuildRequest:
		return m.AppendTo(append(b, tagRebuild)), nil
	case message.ChangeRequest:
		return m.AppendTo(append(b, tagChangeRequest)), nil
	case message.TransferRequest:
		return m.AppendTo(append(b, tagTransfer)), nil
	}
	return b, fmt.Errorf("wire: %w: type %T", ErrUnknown, m)
}

// Decode is the inverse of Append. The result may alias b. Bytes after the tag of a message without fields are ignored,
// because a later release may add fields.
func (Codec) Decode(b []byte) (actors.Message, error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("wire: %w: no tag", ErrUnknown)
	}
	tag, body := b[0], b[1:]
	switch tag {
	case tagRequest:
		return Checked(message.DecodeRequest(body))
	case tagResponse:
		return Checked(message.DecodeResponse(body))
	case tagPeerStatusReq:
		return message.StatusRequest{}, nil
	case tagPeerStatus:
		return Checked(message.DecodeStatus(body))
	case tagMapRequest:
		return MapRequest{}, nil
	case tagClusterMap:
		return Checked(DecodeClusterMap(body))
	case tagNodeStatusReq:
		return Checked(DecodeStatusRequest(body))
	case tagNodeStatus:
		return Checked(DecodeNodeStatus(body))
	case tagFollow:
		return Checked(DecodeFollow(body))
	case tagFeedBatch:
		return Checked(DecodeFeedBatch(body))
	case tagCensusRequest:
		return Checked(DecodeCensusRequest(body))
	case tagCensus:
		return Checked(DecodeCensus(body))
	case tagCompare:
		return Checked(message.DecodeCompareRequest(body))
	case tagRebuild:
		return Checked(message.DecodeRebuildRequest(body))
	case tagChangeRequest:
		return Checked(message.DecodeChangeRequest(body))
	case tagTransfer:
		return Checked(message.DecodeTransferRequest(body))
	}
	return nil, fmt.Errorf("wire: %w: tag %d", ErrUnknown, tag)
}

// Checked converts a decoder's result to an [actors.Message], and discards the partial message on error.
func Checked[M any](m M, err error) (actors.Message, error) {
	if err != nil {
		return nil, fmt.Errorf("wire: %w", err)
	}
	return m, nil
}
