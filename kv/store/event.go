package store

import (
	"encoding/binary"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
)

// An Event is something that a command has done and that clients can follow: a published message or a changed key.
// Events are not part of the state, but all replicas derive the same events from a command, in the same order.
type Event struct {
	Kind EventKind
	// Notification marks a message that is a keyspace notification.
	Notification bool
	// Rank is the place of a message among all messages of its round.
	Rank uint32
	// Name is the channel or the key. It does not identify a key's database.
	Name    string
	Payload []byte
	// Order, unless nil, makes a message wait for messages of other partitions.
	Order *MessageOrder
	// Ends is set by a feed. In the last ordered event of an entry, it is the stamp of that entry.
	Ends uint64

	countFor int // one more than the index of the operation whose reply is the number of receivers; zero; or inRound
}

// inRound marks a message of a committed step. The reply to the release lists the receivers of such messages.
const inRound = -1

// IsOrdered reports whether a [MessageOrder] covers an event that a store has made. That excludes keyspace notifications.
func (e Event) IsOrdered() bool { return !e.Notification }

// Writer returns the [Op.Writer] of the operation that has caused a [KeyChanged].
func (e Event) Writer() uint64 {
	if len(e.Payload) != 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(e.Payload)
}

// An EventKind says what an [Event] reports.
type EventKind uint8

// The kinds of events.
const (
	Published      EventKind = iota + 1 // by PUBLISH
	ShardPublished                      // by SPUBLISH
	KeyChanged                          // a key was written, deleted or removed after it expired
	Flushed                             // any key may have changed
	OrderEnd                            // follows the partition's share of the messages of a round, which may be empty
	Moved                               // keys have moved between partitions; the payload is the new layout
	Omitted                             // stands for events that a feed has left out of a batch; it has their last Ends, or one of their rounds
)

// Events are the events of one command. Operations that were undone have none, and neither has a repeated command.
type Events struct {
	Messages []Event
	// Changes is empty unless [Store.RecordChanges] has asked for it.
	Changes []Event
}

// WithReceivers returns the encoded reply to a command, in which each PUBLISH and SPUBLISH reports how many subscribers
// have received its message. There is one count for each of the command's messages. A release returns those replies as
// [Result.Receivers].
func WithReceivers(encoded []byte, messages []Event, counts []uint64) []byte {
	if !slices.ContainsFunc(counts, func(n uint64) bool { return n > 0 }) || !slices.ContainsFunc(messages, Event.IsOrdered) {
		return encoded
	}
	r, err := DecodeReply(encoded)
	if err != nil {
		return encoded
	}
	var w reply.Writer
	for i, m := range messages {
		start := len(w.Buf)
		switch {
		case m.countFor == inRound && len(r.Results) > 0:
			w.Integer(int64(counts[i]))
			r.Results[0].addReceivers(w.Buf[start:])
		case counts[i] > 0 && m.countFor > 0 && m.countFor <= len(r.Results):
			w.Integer(int64(counts[i]))
			r.Results[m.countFor-1].Value = w.Buf[start:]
		}
	}
	return r.AppendTo(make([]byte, 0, len(encoded)+len(w.Buf)))
}
