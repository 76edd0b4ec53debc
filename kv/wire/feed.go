package wire

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// FeedName is the name of the actor that serves the feeds of a node's replicas.
const FeedName = "feed"

// A Cursor is a position in a feed. The events before it have been seen. The position after the last event of a log
// entry is always represented as [CursorAfter] that entry.
type Cursor struct {
	Stamp   raft.Stamp // the stamp of a log entry
	Ordinal int        // the number of an event within that entry
}

// CursorAfter returns the position after all events of the entry with a stamp.
func CursorAfter(s raft.Stamp) Cursor { return Cursor{Stamp: s + 1} }

// Before reports whether c is an earlier position than other.
func (c Cursor) Before(other Cursor) bool {
	return cmp.Or(cmp.Compare(c.Stamp, other.Stamp), cmp.Compare(c.Ordinal, other.Ordinal)) < 0
}

func (c Cursor) String() string { return fmt.Sprintf("%d.%d", c.Stamp, c.Ordinal) }

// A FeedID names one of the two feeds of a partition: its messages or its changed keys.
type FeedID struct {
	Partition int
	Changes   bool
}

func (f FeedID) String() string {
	if f.Changes {
		return fmt.Sprintf("changes/%d", f.Partition)
	}
	return fmt.Sprintf("messages/%d", f.Partition)
}

// MaxBatchEvents is the maximum number of events in a [FeedBatch].
const MaxBatchEvents = 4096

// A Follow asks the leader of a partition for the events from a cursor onward. Its sender is called a follower of the
// feed. The leader sends one [FeedBatch] as soon as it has events. The next Follow acknowledges that batch.
type Follow struct {
	Feed FeedID
	// ID is chosen at random whenever the follower starts without a cursor, and is echoed in each batch.
	ID     uint64
	Cursor Cursor
	// Renew asks for a batch at once, even an empty one.
	Renew bool
	// Eager asks for a batch as soon as the feed has any event, even if the selection omits it.
	Eager bool
	// Leave stops following the feed. It gets a reply only with Renew, which is [FeedBatch.NotLeader].
	Leave bool
	// Receivers holds the number of subscribers that received each message of the previous batch, which started at
	// Counted. It omits the messages that are marked as notifications.
	Counted   Cursor
	Receivers []uint64
	// Positions repeats the [FeedBatch.Positions] of that batch.
	Positions []Cursor
	// RelayTo, unless zero, is the leader, which the follower cannot reach. The receiver passes the request on to that
	// node, and passes the batches back. An earlier release answers that it does not lead.
	RelayTo actors.NodeID
	// Selection applies to a feed of messages.
	Selection Selection
	// User is set by the first node if the follower has logged in as a user. The selection must then be exact.
	User UserID
	// Probe only asks any replica for the stamp of its last ordered event, which it returns as [FeedBatch.First]. Both User and
	// Probe need [store.FidelityLevel].
	Probe bool
}

// A UserID identifies a user.
type UserID struct {
	Name    string
	Created uint64 // distinguishes users who had the same name at different times
}

// appendTo appends the fields 24 and 25, which [Follow] and [FeedBatch] share.
func (u UserID) appendTo(b []byte) []byte {
	return field.AppendNumber(field.AppendBytes(b, 24, []byte(u.Name)), 25, u.Created)
}

func (u *UserID) readField(d *field.Reader) {
	if d.Number == 24 {
		u.Name = string(d.Bytes())
	} else {
		u.Created = d.Uint()
	}
}

// AppendTo appends the encoding of q to b.
func (q Follow) AppendTo(b []byte) []byte {
	b = appendFeedHead(b, q.Feed, q.ID, q.Counted, q.Cursor)
	b = field.AppendBool(b, 8, q.Renew)
	b = field.AppendBool(b, 9, q.Leave)
	b = field.AppendNumber(b, 30, uint64(q.RelayTo))
	if len(q.Positions) == 0 {
		b = field.AppendUints(b, 10, q.Receivers)
	} else { // an earlier release would assign the counts to the wrong messages
		b = field.AppendUints(b, 21, q.Receivers)
	}
	b = appendPositions(b, q.Positions)
	b = field.AppendBool(b, 19, q.Eager)
	b = q.User.appendTo(b)
	b = field.AppendBool(b, 26, q.Probe)
	return q.Selection.appendTo(b)
}

// DecodeFollow is the inverse of [Follow.AppendTo].
func DecodeFollow(b []byte) (q Follow, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 8:
			q.Renew = d.Bool()
		case 9:
			q.Leave = d.Bool()
		case 10, 21:
			q.Receivers = d.Uints(MaxBatchEvents)
		case 30:
			q.RelayTo = actors.NodeID(d.Uint())
		case 11, 12, 13, 14, 15, 16, 17, 18:
			q.Selection.readField(&d)
		case 19:
			q.Eager = d.Bool()
		case 22:
			q.Positions = readPositions(&d)
		case 24, 25:
			q.User.readField(&d)
		case 26:
			q.Probe = d.Bool()
		default:
			readFeedHead(&d, &q.Feed, &q.ID, &q.Counted, &q.Cursor)
		}
	}
	return q, d.Err("follow request")
}

func (q Follow) String() string {
	return fmt.Sprintf("Follow %v at=%v renew=%t leave=%t", q.Feed, q.Cursor, q.Renew, q.Leave)
}

// A FeedBatch answers a [Follow] with the selected events from From up to To.
type FeedBatch struct {
	Feed     FeedID
	ID       uint64
	From, To Cursor
	// Gap reports that events after From have been lost. The feed is complete from To onward.
	Gap bool
	// NotLeader reports that the follower has to find another node. The batch is then empty.
	NotLeader bool
	// NotificationsLost reports that keyspace notifications after From have been lost. No other event is missing.
	NotificationsLost bool
	// Selection is the [Selection.Version] that the leader has applied, or zero if it has left nothing out.
	Selection uint64
	// Known is the version up to which the leader has the changes of an exact selection, and otherwise zero.
	Known uint64
	// First is the stamp of the first event that is not [store.Omitted], or zero.
	First  raft.Stamp
	Events []store.Event
	// Positions is set for an exact selection. It has the position of each message that is not a notification.
	Positions []Cursor
	// User repeats [Follow.User], for a relay.
	User UserID
	// Denied lists the topics of version Known that the leader leaves out, because the user has lacked the permission.
	Denied []Topic
	// Refusal, unless zero, reports that the node has forgotten a user's follower. The batch is then empty.
	Refusal FeedRefusal
}

// MaxDeniedTopics is the maximum length of [FeedBatch.Denied].
const MaxDeniedTopics = 1 << 16

// A FeedRefusal is the reason why a node does not serve a user's follower.
type FeedRefusal uint8

// The reasons.
const (
	UserDeleted   FeedRefusal = iota + 1
	TooManyDenied             // the denied topics do not fit into a batch
	OverQuota                 // the user's followers and topics take too much memory
)

// AppendTo appends the encoding of m to b.
func (m FeedBatch) AppendTo(b []byte) []byte {
	b = appendFeedHead(b, m.Feed, m.ID, m.From, m.To)
	b = field.AppendBool(b, 8, m.Gap)
	b = field.AppendBool(b, 9, m.NotLeader)
	b = field.AppendNumber(b, 10, uint64(m.First))
	// Earlier releases reject a long name. They skip its event, and are told that they have lost a notification.
	onlyLongLost := !m.NotificationsLost && slices.ContainsFunc(m.Events, hasLongName)
	b = field.AppendBool(b, 20, m.NotificationsLost || onlyLongLost)
	b = field.AppendBool(b, 30, onlyLongLost)
	b = field.AppendNumber(b, 21, m.Selection)
	b = appendPositions(b, m.Positions)
	b = field.AppendNumber(b, 23, m.Known)
	b = m.User.appendTo(b)
	b = field.AppendNumber(b, 26, uint64(m.Refusal))
	for _, topic := range m.Denied {
		b = field.AppendElement(b, 27, []byte(topic.Name))
		b = field.AppendNumber(b, 28, uint64(topic.Kind))
	}
	var order *store.MessageOrder // the last order that was written
	for _, e := range m.Events {
		if hasLongName(e) {
			b = field.AppendElement(b, 29, appendEvent(nil, e, new(*store.MessageOrder)))
		} else {
			b = appendEvent(b, e, &order)
		}
	}
	return b
}

func hasLongName(e store.Event) bool { return len(e.Name) > MaxTopicBytes }

// appendEvent appends the fields 11 to 19.
func appendEvent(b []byte, e store.Event, lastOrder **store.MessageOrder) []byte {
	if e.Kind == store.OrderEnd { // earlier releases would treat an unknown kind as a message, but they skip field 14
		b = field.AppendItem(b, 14, uint64(e.Kind))
	} else {
		b = field.AppendItem(b, 11, uint64(e.Kind))
	}
	b = field.AppendBytes(b, 12, []byte(e.Name))
	b = field.AppendBytes(b, 13, e.Payload)
	b = field.AppendFixed64(b, 15, e.Ends)
	b = field.AppendNumber(b, 16, uint64(e.Rank))
	b = field.AppendBool(b, 19, e.Notification)
	switch {
	case e.Order == nil:
	case e.Order == *lastOrder:
		b = field.AppendBool(b, 18, true)
	default:
		*lastOrder = e.Order
		b = field.AppendElement(b, 17, e.Order.AppendTo(nil))
	}
	return b
}

// DecodeFeedBatch is the inverse of [FeedBatch.AppendTo]. It copies the payloads, because a message that waits for a slow
// subscriber would otherwise keep the memory of its whole batch.
func DecodeFeedBatch(b []byte) (m FeedBatch, err error) {
	var order *store.MessageOrder // the last order that was read
	var onlyLongLost bool
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 8:
			m.Gap = d.Bool()
		case 9:
			m.NotLeader = d.Bool()
		case 10:
			m.First = raft.Stamp(d.Uint())
		case 11, 14:
			d.Check(len(m.Events) < MaxBatchEvents)
			m.Events = append(m.Events, store.Event{Kind: store.EventKind(d.Byte())})
		case 20:
			m.NotificationsLost = d.Bool()
		case 21:
			m.Selection = d.Uint()
		case 22:
			m.Positions = readPositions(&d)
		case 23:
			m.Known = d.Uint()
		case 24, 25:
			m.User.readField(&d)
		case 26:
			m.Refusal = FeedRefusal(d.Byte())
		case 27:
			d.Check(len(m.Denied) < MaxDeniedTopics)
			m.Denied = append(m.Denied, Topic{Name: d.Text(MaxTopicBytes)})
		case 28:
			d.Check(len(m.Denied) > 0)
			if !d.Failed() {
				m.Denied[len(m.Denied)-1].Kind = TopicKind(d.Int(int(ShardTopic)))
			}
		case 29:
			d.Check(len(m.Events) < MaxBatchEvents)
			m.Events = append(m.Events, readLongEvent(&d))
		case 30:
			onlyLongLost = d.Bool()
		case 12, 13, 15, 16, 17, 18, 19:
			d.Check(len(m.Events) > 0)
			if !d.Failed() {
				readEventField(&d, &m.Events[len(m.Events)-1], &order)
			}
		default:
			readFeedHead(&d, &m.Feed, &m.ID, &m.From, &m.To)
		}
	}
	m.NotificationsLost = m.NotificationsLost && !onlyLongLost
	return m, d.Err("feed batch")
}

// readLongEvent decodes the event with a long name that the current field of outer holds.
func readLongEvent(outer *field.Reader) (e store.Event) {
	var order *store.MessageOrder
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		if d.Number == 11 || d.Number == 14 {
			e.Kind = store.EventKind(d.Byte())
		} else {
			readEventField(&d, &e, &order)
		}
	}
	outer.Check(!d.Failed())
	return e
}

// readEventField decodes one field of the current event e.
func readEventField(d *field.Reader, e *store.Event, lastOrder **store.MessageOrder) {
	switch d.Number {
	case 12:
		e.Name = d.Text(notify.MaxPrefixBytes + store.MaxKeyBytes)
	case 13:
		e.Payload = bytes.Clone(d.Bytes())
	case 15:
		e.Ends = d.Fixed64()
	case 16:
		rank := d.Uint()
		d.Check(rank <= math.MaxUint32)
		e.Rank = uint32(rank)
	case 17:
		order, err := store.DecodeMessageOrder(d.Bytes())
		d.Check(err == nil)
		e.Order, *lastOrder = order, order
	case 18:
		e.Order = *lastOrder
	case 19:
		e.Notification = d.Bool()
	}
}

func (m FeedBatch) String() string {
	return fmt.Sprintf("FeedBatch %v %v..%v %d events gap=%t leads=%t", m.Feed, m.From, m.To, len(m.Events), m.Gap, !m.NotLeader)
}

// appendFeedHead appends the fields 1 to 7, which Follow and FeedBatch share.
func appendFeedHead(b []byte, feed FeedID, id uint64, from, to Cursor) []byte {
	b = field.AppendNumber(b, 1, uint64(feed.Partition))
	b = field.AppendBool(b, 2, feed.Changes)
	b = field.AppendFixed64(b, 3, id)
	b = field.AppendNumber(b, 4, uint64(from.Stamp))
	b = field.AppendNumber(b, 5, uint64(from.Ordinal))
	b = field.AppendNumber(b, 6, uint64(to.Stamp))
	return field.AppendNumber(b, 7, uint64(to.Ordinal))
}

func readFeedHead(d *field.Reader, feed *FeedID, id *uint64, from, to *Cursor) {
	switch d.Number {
	case 1:
		feed.Partition = d.Int(ring.Slots - 1)
	case 2:
		feed.Changes = d.Bool()
	case 3:
		*id = d.Fixed64()
	case 4:
		from.Stamp = raft.Stamp(d.Uint())
	case 5:
		from.Ordinal = d.Int(math.MaxInt32)
	case 6:
		to.Stamp = raft.Stamp(d.Uint())
	case 7:
		to.Ordinal = d.Int(math.MaxInt32)
	}
}

// MaxCensusNames is the maximum number of names in a [CensusRequest] or a [Census].
const MaxCensusNames = 1 << 20

// The kinds of a [CensusRequest] whose names are each a [store.Audience]. They need [store.AvailabilityLevel].
const (
	NodeAudiences    = 3 // the node counts its own subscriptions
	ClusterAudiences = 4 // the node asks all nodes, and adds up their counts
)

// NodeClients is the kind of a [CensusRequest] whose names are a request to the node's Redis front end. It needs [store.FidelityLevel].
const NodeClients = 5

// A CensusRequest asks a node about its subscriptions of one kind: 0 for channels, 1 for patterns and 2 for shard
// channels. It asks for the number of subscribers of each of Names, or else for all names that match Pattern. The kind
// may also be [NodeAudiences], [ClusterAudiences] or [NodeClients].
type CensusRequest struct {
	ID      uint64
	Kind    uint8
	Names   []string
	Pattern string
}

// AppendTo appends the encoding of q to b.
func (q CensusRequest) AppendTo(b []byte) []byte {
	b = appendNames(field.AppendNumber(b, 1, q.ID), q.Names)
	b = field.AppendNumber(b, 3, uint64(q.Kind))
	return field.AppendBytes(b, 4, []byte(q.Pattern))
}

// DecodeCensusRequest is the inverse of [CensusRequest.AppendTo].
func DecodeCensusRequest(b []byte) (q CensusRequest, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.ID = d.Uint()
		case 2:
			q.Names = readName(&d, q.Names)
		case 3:
			q.Kind = uint8(d.Int(NodeClients))
		case 4:
			q.Pattern = string(d.Bytes())
		}
	}
	return q, d.Err("census request")
}

// A Census answers a [CensusRequest] with either Names or Counts.
type Census struct {
	ID     uint64
	Names  []string
	Counts []uint64
}

// AppendTo appends the encoding of m to b.
func (m Census) AppendTo(b []byte) []byte {
	return field.AppendUints(appendNames(field.AppendNumber(b, 1, m.ID), m.Names), 3, m.Counts)
}

// DecodeCensus is the inverse of [Census.AppendTo].
func DecodeCensus(b []byte) (m Census, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			m.ID = d.Uint()
		case 2:
			m.Names = readName(&d, m.Names)
		case 3:
			m.Counts = d.Uints(MaxCensusNames)
		}
	}
	return m, d.Err("census")
}

func appendNames(b []byte, names []string) []byte {
	for _, name := range names {
		b = field.AppendElement(b, 2, []byte(name))
	}
	return b
}

func readName(d *field.Reader, names []string) []string {
	d.Check(len(names) < MaxCensusNames)
	return append(names, string(d.Bytes()))
}
