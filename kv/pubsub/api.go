// Package pubsub delivers published messages and the names of changed keys to the connections of one node, or to the
// subscriptions of one Go client.
//
// An [Actor] follows the feeds of the partitions that its connections need, with a cursor for each. It resumes at the
// cursor after a leader change, so a subscriber receives every later message once and in the order of its partition's
// log. Messages of different partitions keep the order that their commands have by a shared key or router. If that
// becomes impossible, the subscriber is told so before anything is skipped. The actor is deterministic and also runs in
// the simulator. A [Hub] is its interface for goroutines.
//
// Go programs subscribe through package client.
package pubsub

import (
	"errors"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// Name is the name of the actor on every node.
const Name = "pubsub"

// The errors of requests, and the causes that a [Receiver] is given.
var (
	ErrUnavailable = errors.New("no leader could be reached")
	ErrLevel       = errors.New("pub/sub and client tracking need feature level 6: " + level.Remedy)
	ErrLost        = errors.New("messages may have been missed")
	ErrClosed      = errors.New("the subscriber is closed")
	ErrPermission  = errors.New("permission denied")
)

// A Kind says how a subscription selects messages.
type Kind uint8

// The kinds of subscriptions.
const (
	Channel Kind = iota // messages of PUBLISH, by name
	Pattern             // messages of PUBLISH, by a glob pattern
	Shard               // messages of SPUBLISH, by name
)

// A Message is a published message as one subscription receives it. Its bytes may be kept but not changed.
type Message struct {
	Kind             Kind
	Pattern          string // the pattern that has matched, if Kind is Pattern
	Channel, Payload []byte
	// Local marks a message from [Hub.PublishLocally], which no client can have sent.
	Local bool
	// LoggedBy is the node that led the message's partition when the message was published, or zero if that is uncertain.
	LoggedBy actors.NodeID
}

// A Receiver takes what arrives for one [Conn]. Its methods and the done functions of the Conn's requests are called
// one at a time and in order. They must not block.
type Receiver interface {
	Message(Message)
	// Invalidate reports keys that may have changed, in any database. Nil stands for all keys.
	Invalidate(keys [][]byte)
	// Lost ends the Conn, because a message or an invalidation might otherwise be missed. The error wraps [ErrLost],
	// [ErrClosed], [ErrPermission] or [LockedOut.Err]. All later requests fail with it.
	Lost(err error)
}

// A Hub sends requests to an [Actor]. It is safe for concurrent use, and its methods return at once.
type Hub struct {
	send          func(actors.Message)
	notify        func(func())
	announcements counter
}

// NewHub returns a hub that delivers its requests to an actor through send. If notify is not nil, the actor passes it
// each call of a [Receiver] or a done function instead of making the call. notify must then make these calls in order,
// immediately or later.
func NewHub(send func(actors.Message), notify func(func())) *Hub {
	return &Hub{send: send, notify: notify}
}

func (h *Hub) tell(f func()) {
	if h.notify == nil {
		f()
		return
	}
	h.notify(f)
}

// A Conn holds the subscriptions and tracked keys of one client. Its requests finish in the order in which they were
// made, and keep their arguments. A request that fails has changed nothing.
type Conn struct {
	hub      *Hub
	receiver Receiver
	connState
}

// Open returns a Conn without subscriptions.
func (h *Hub) Open(r Receiver) *Conn { return &Conn{hub: h, receiver: r} }

// Subscribe adds subscriptions. They receive every message that is committed after done is called, and no message
// before that call. To subscribe twice has no further effect.
func (c *Conn) Subscribe(k Kind, names []string, done func(error)) {
	c.hub.send(&request{conn: c, verb: subscribe, kind: k, names: names, done: done})
}

// Unsubscribe removes subscriptions. They receive no message after done is called.
func (c *Conn) Unsubscribe(k Kind, names []string, done func(error)) {
	c.hub.send(&request{conn: c, verb: unsubscribe, kind: k, names: names, done: done})
}

// Track asks for one invalidation of each key when it next changes. The keys must be read after done is called, and
// linearizably. The invalidation can arrive before the reply of that read, and must then be passed on after it.
func (c *Conn) Track(keys []string, done func(error)) {
	c.hub.send(&request{conn: c, verb: track, names: keys, done: done})
}

// Mark prepares for a read whose keys are not known yet. The read must begin after done is called, and be linearizable.
func (c *Conn) Mark(done func(Mark, error)) {
	r := &request{conn: c, verb: mark}
	r.done = func(err error) { done(r.mark, err) }
	c.hub.send(r)
}

// TrackSince is [Conn.Track] for keys that have already been read, after a mark was taken. It invalidates at once those
// that may have changed since the mark.
func (c *Conn) TrackSince(m Mark, keys []string) {
	c.hub.send(&request{conn: c, verb: trackSince, mark: m, names: keys})
}

// Broadcast asks for an invalidation whenever a key with one of the prefixes changes.
func (c *Conn) Broadcast(prefixes []string, done func(error)) {
	c.hub.send(&request{conn: c, verb: broadcast, names: prefixes, done: done})
}

// IgnoreWriter suppresses the invalidations for operations with this [store.Op.Writer]. Zero suppresses none.
func (c *Conn) IgnoreWriter(writer uint64) { c.hub.send(ignoredWriter{c, writer}) }

type ignoredWriter struct {
	conn   *Conn
	writer uint64
}

func (ignoredWriter) String() string { return "IgnoreWriter" }

// Untrack forgets all keys and prefixes.
func (c *Conn) Untrack(done func(error)) { c.hub.send(&request{conn: c, verb: untrack, done: done}) }

// Close releases everything that c holds. Requests that have not finished fail with [ErrClosed].
func (c *Conn) Close() { c.hub.send(&request{conn: c, verb: closeConn}) }

type verb uint8

const (
	subscribe verb = iota
	unsubscribe
	track
	mark
	trackSince
	broadcast
	untrack
	closeConn
)

func (v verb) String() string {
	return [...]string{"Subscribe", "Unsubscribe", "Track", "Mark", "TrackSince", "Broadcast", "Untrack", "Close"}[v]
}

// A Topic says what a [Question] asks for.
type Topic uint8

// The topics.
const (
	Names     Topic = iota + 1 // all names that have a subscriber
	Counts                     // the number of subscribers of each given name
	Receivers                  // like Counts, but a channel also counts the patterns that match it; needs [Question.Only]
)

// A Question asks about the subscriptions of one kind.
type Question struct {
	About Topic
	Kind  Kind
	// Pattern, unless nil, selects among the Names of the answer.
	Pattern *string
	Names   []string
	// Local leaves out the other nodes.
	Local bool
	// Only, unless nil, selects the subscribers that count, and implies Local. It runs on the hub's actor.
	Only func(Receiver) bool
}

// An Answer holds sorted Names without repeats, or a count for each name of the question.
type Answer struct {
	Names  []string
	Counts []int
}

// Ask sends a question to all nodes, and combines their answers. Nodes that do not answer within half a second are left
// out.
func (h *Hub) Ask(q Question, done func(Answer)) {
	h.send(&census{Question: q, done: func(a Answer) { h.tell(func() { done(a) }) }})
}

// Stats counts what one actor holds. TrackedItems counts a key once for each Conn that tracks it.
type Stats struct {
	Channels, Patterns, ShardChannels   int
	TrackedKeys, TrackedItems, Prefixes int
}

// Stats reports what the actor holds.
func (h *Hub) Stats(done func(Stats)) {
	h.send(statsRequest{func(s Stats) { h.tell(func() { done(s) }) }})
}

// LimitTracking sets how many keys are tracked at most. Zero leaves only the limit of [Config.TrackingBytes].
func (h *Hub) LimitTracking(keys int) { h.send(trackingLimit(keys)) }

type trackingLimit int

// PublishLocally delivers a message to the subscribers of this hub only. It passes through no log.
func (h *Hub) PublishLocally(channel string, payload []byte) { h.send(localMessage{channel, payload}) }

type localMessage struct {
	channel string
	payload []byte
}

type statsRequest struct{ done func(Stats) }

func (statsRequest) String() string { return "Stats" }

func (r *request) String() string { return fmt.Sprintf("%v %q", r.verb, r.names) }
