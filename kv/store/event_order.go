package store

import (
	"cmp"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// The messages of one partition are ordered by its log. From [CorrectionLevel] on, two rules also order the messages
// of different partitions. The subscriber's side, package pubsub, holds a message back until both are met.
//
//  1. A reply names the entry that has published its messages. The router passes that position on with its later
//     commands, whose messages then follow the entry.
//  2. A round that publishes marks its place among the messages of every partition that it uses, and keeps other
//     commands from publishing there until it is released. Its messages are delivered when all those places are reached.
//
// A subscriber of shard channels follows only some partitions, so a round also names the positions of earlier rounds' messages. Under
// both rules, a message waits only for the last 64 partitions that have published.
//
// Both rules only point back in time, so no message can wait for itself.

// A MessagePosition stands for the first entry of a partition that has messages and at least that stamp.
type MessagePosition struct {
	Partition int
	Stamp     uint64
}

// A MessageOrder relates the messages of one entry to the messages of other partitions.
type MessageOrder struct {
	// After lists entries whose messages come first.
	After []MessagePosition
	// Round names the round that has published the messages, without an attempt. It is zero for other commands.
	Round StepID
	// Partitions are all partitions in which that round has an [OrderEnd].
	Partitions []int
	// Layout is set if the round has moved keys. All messages under earlier layouts precede its [OrderEnd].
	Layout ring.Layout
}

// messageLock is the key of an [OrderMessages]. While it is locked, no other command publishes in the partition.
var messageLock = []byte("\x00lock of messages")

// Op returns the [OrderMessages] of one step. It takes the [Event.Rank] of each message of that step.
func (m *MessageOrder) Op(ranks []uint64) Op {
	return Op{Kind: OrderMessages, Key: messageLock, Value: field.AppendUints(m.AppendTo(nil), ranksField, ranks)}
}

// messageOrder is the inverse of [MessageOrder.Op].
func (o *Op) messageOrder() (m *MessageOrder, ranks []uint64, err error) { return decodeOrder(o.Value) }

// ranksField follows the fields of a [MessageOrder] in the value of an [OrderMessages].
const ranksField = 5

// AppendTo appends the encoding of m to b.
func (m *MessageOrder) AppendTo(b []byte) []byte {
	b = appendPositions(b, 1, m.After)
	b = field.AppendFixed64(b, 2, m.Round.Epoch)
	b = field.AppendNumber(b, 3, m.Round.Round)
	partitions := make([]uint64, len(m.Partitions))
	for i, partition := range m.Partitions {
		partitions[i] = uint64(partition)
	}
	b = field.AppendUints(b, 4, partitions)
	return field.AppendBytes(b, 6, m.Layout.AppendTo(nil))
}

// DecodeMessageOrder is the inverse of [MessageOrder.AppendTo].
func DecodeMessageOrder(b []byte) (*MessageOrder, error) {
	m, _, err := decodeOrder(b)
	return m, err
}

func decodeOrder(b []byte) (m *MessageOrder, ranks []uint64, err error) {
	m = new(MessageOrder)
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			m.After = readPosition(&r, m.After)
		case 2:
			m.Round.Epoch = r.Fixed64()
		case 3:
			m.Round.Round = r.Uint()
		case 4:
			m.Partitions = nil
			for _, partition := range r.Uints(ring.Slots) {
				r.Check(partition < ring.Slots)
				m.Partitions = append(m.Partitions, int(partition))
			}
		case ranksField:
			ranks = r.Uints(MaxLargeOps)
		case 6:
			m.Layout = ring.ReadLayout(&r)
		}
	}
	return m, ranks, corrupt(&r)
}

// Bytes returns about how much memory m takes.
func (m *MessageOrder) Bytes() int {
	return 144 + 16*len(m.After) + 8*len(m.Partitions) + len(m.Layout.From) + len(m.Layout.Until)
}

// maxPositionBytes is the longest encoding of a [MessagePosition].
const maxPositionBytes = 15

func appendPositions(b []byte, n protowire.Number, positions []MessagePosition) []byte {
	for _, at := range positions {
		var body int
		b, body = openMessage(b, n, maxPositionBytes)
		b = field.AppendNumber(b, 1, uint64(at.Partition))
		b = field.AppendFixed64(b, 2, at.Stamp)
		b = closeMessage(b, body, maxPositionBytes)
	}
	return b
}

// readPosition appends the position in the current field to a list.
func readPosition(outer *field.Reader, positions []MessagePosition) []MessagePosition {
	var at MessagePosition
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			at.Partition = r.Int(ring.Slots - 1)
		case 2:
			at.Stamp = r.Fixed64()
		}
	}
	outer.Check(!r.Failed() && len(positions) < ring.Slots)
	return append(positions, at)
}

// publishedField holds [Reply.Published].
const publishedField = 3

// WithPublished returns an encoded reply with more positions in its [Reply.Published].
func WithPublished(reply []byte, positions []MessagePosition) []byte {
	return appendPositions(reply, publishedField, positions)
}

// MergePositions returns the latest position of each partition, sorted by partition. It reuses the memory of the list.
func MergePositions(positions []MessagePosition) []MessagePosition {
	slices.SortFunc(positions, func(a, b MessagePosition) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(b.Stamp, a.Stamp))
	})
	return slices.CompactFunc(positions, func(a, b MessagePosition) bool { return a.Partition == b.Partition })
}

// placeMessages orders the messages that a command has just published, and returns its [Reply.Published].
func (s *Store) placeMessages(c *Command) []MessagePosition {
	first := slices.IndexFunc(s.events.Messages, Event.IsOrdered)
	if first < 0 || s.level < CorrectionLevel || s.reading.active || c.isOfRound() {
		return nil
	}
	if len(c.After) > 0 {
		s.events.Messages[first].Order = &MessageOrder{After: c.After}
	}
	return []MessagePosition{{s.place.partition, s.stamp}}
}

// mustWaitToPublish reports whether a round has locked the partition's messages.
func (s *Store) mustWaitToPublish() bool {
	return s.level >= CorrectionLevel && s.locks.holds(messageLock)
}

// orderMessages runs an [OrderMessages].
func (s *Store) orderMessages(o *Op) Result {
	order, ranks, err := o.messageOrder()
	if err != nil {
		return Result{Code: Failed}
	}
	s.mustWrite()
	messages := s.events.Messages
	for i := 0; i < len(messages) && len(ranks) > 0; i++ {
		s.pace(1)
		if messages[i].IsOrdered() {
			messages[i].Order = order
			messages[i].Rank = uint32(min(ranks[0], lastRank-1))
			ranks = ranks[1:]
		}
	}
	end := Event{Kind: OrderEnd, Order: order, Rank: lastRank}
	s.events.Messages = field.Push(messages, end, s.pacer)
	return messageStampResult(s.stamp)
}

// lastRank is the [Event.Rank] of an [OrderEnd].
const lastRank = math.MaxUint32
