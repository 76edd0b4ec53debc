// Package delivery checks a history of publishers and subscribers against the guarantees of docs/use/pubsub.md.
//
// The guaranteed order is partial. The check splits it into chains, each of which is totally ordered: the messages of one
// command, of one connection and of one key. A subscriber must receive its part of every chain in order and without a gap.
package delivery

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of this package.
const (
	// Genuine requires that every message comes from a command that took effect, and matches a confirmed subscription.
	Genuine = "messages-genuine"
	// Once requires that a subscription receives a message at most once.
	Once = "messages-once"
	// InOrder requires that messages arrive in the order of their commands, if those share a key or a connection.
	InOrder = "messages-in-order"
	// Complete requires that a confirmed subscription misses no message while its connection is open.
	Complete = "messages-complete"
	// Counted requires that PUBLISH and PUBSUB never count too many subscribers, and without faults count all of them.
	Counted = "subscribers-counted"
	// Connected requires that no subscriber is disconnected without a fault.
	Connected = "subscribers-connected"
)

// A Kind is a kind of subscription.
type Kind uint8

// The kinds.
const (
	Channel Kind = iota
	Pattern
	Shard
)

// A Topic is what one subscription selects.
type Topic struct {
	Kind Kind
	Name string
}

// String describes t for the text of a violation.
func (t Topic) String() string {
	return fmt.Sprintf("%s %q", [...]string{"channel", "pattern", "shard channel"}[t.Kind], t.Name)
}

// Matches reports whether a subscription to t receives what is published to a channel or shard channel.
func (t Topic) Matches(target Topic) bool {
	if t.Kind != Pattern {
		return t == target
	}
	matches, _ := path.Match(t.Name, target.Name) // an invalid pattern matches nothing
	return matches && target.Kind == Channel
}

// An Outcome is what a publisher knows about its command.
type Outcome uint8

// The outcomes.
const (
	Committed Outcome = iota
	Aborted
	Unknown
)

// A Message is one PUBLISH or SPUBLISH.
type Message struct {
	ID     int // positive and unique in the history
	Target Topic
	// Receivers is the reply, if Counted is set.
	Receivers int
	Counted   bool
	// InScript says that the receivers were counted before the message was sent, at some time during the command.
	InScript bool
}

// A Command publishes at least one message. It is a single command, a transaction or a script.
type Command struct {
	Name         string // identifies the client in a violation
	Connection   string // the commands of a connection are in the history in the order in which they were sent
	Began, Ended time.Duration
	Outcome      Outcome
	Messages     []Message
	// Keys are the lists to which the command appends the ID of its first message.
	Keys []string
	// Single is set for a single PUBLISH or SPUBLISH, whose partition follows from its channel.
	Single bool
}

// A Subscription records when a client subscribed to a topic and unsubscribed from it. The time of a step that never
// happened is zero.
type Subscription struct {
	Topic
	Requested, Confirmed time.Duration
	Canceled, Ended      time.Duration // when the client asked to unsubscribe, and when that was confirmed
}

// A Delivery is a message as a subscriber received it.
type Delivery struct {
	At      time.Duration
	Through Topic // the subscription that the push names
	Channel string
	ID      int
}

// A Subscriber is one connection.
type Subscriber struct {
	Name          string
	Subscriptions []*Subscription
	Deliveries    []Delivery
	// Closed is when the connection ended, and Dropped is set unless the client closed it.
	Closed  time.Duration
	Dropped bool
	// From BusyFrom to BusyUntil, the client waited on another connection, and could not notice that this one had ended.
	BusyFrom, BusyUntil time.Duration
	// Settled, unless zero, is a time after the faults. The connection stayed open long enough to receive the messages of
	// all commands that had ended by then.
	Settled time.Duration
}

// A Count is the answer of PUBSUB for one channel.
type Count struct {
	Topic
	Began, Ended time.Duration
	Subscribers  int
	// AtMostOne is set for PUBSUB CHANNELS and SHARDCHANNELS, which show only whether the channel has any subscriber.
	AtMostOne bool
}

// A History is what publishers and subscribers saw. No two of its times are equal.
type History struct {
	Commands    []*Command
	Subscribers []*Subscriber
	Counts      []Count
	// Lists holds the final content of each list in [Command.Keys], read after all subscribers had closed.
	Lists map[string][]int
	// Moves holds the times at which each shard channel has moved to another partition.
	Moves map[Topic][]time.Duration
	Calm  driver.Calm
	*exempt.Tally
}

// A published is a message together with its command.
type published struct {
	Message
	command *Command
}

func (p published) String() string {
	c := p.command
	outcome := [...]string{"committed", "aborted", "unknown"}[c.Outcome]
	return fmt.Sprintf("message %d to %v (%s from %v to %v, %s)", p.ID, p.Target, c.Name, c.Began, c.Ended, outcome)
}

func (c *Command) published() (list []published) {
	for _, m := range c.Messages {
		list = append(list, published{m, c})
	}
	return list
}

type checker struct {
	*History
	messages   map[int]published
	violations []check.Violation
}

// Check returns the violations in a history.
func Check(h *History) []check.Violation {
	c := &checker{History: h, messages: map[int]published{}}
	for _, command := range h.Commands {
		for _, p := range command.published() {
			c.messages[p.ID] = p
		}
	}
	chains := c.chains()
	var inboxes []*inbox
	for _, s := range h.Subscribers {
		in := newInbox(s)
		inboxes = append(inboxes, in)
		c.checkDeliveries(in)
		for _, one := range chains {
			c.checkChain(in, one)
		}
		c.checkLogs(in)
		for _, missing := range h.missing(in, s.Settled) {
			c.fail(Complete, s.Closed, "%s stayed connected, but never received %s", s.Name, missing)
		}
		if s.Dropped && !h.excusesDrop(s) {
			c.fail(Connected, s.Closed, "%s was disconnected without a fault", s.Name)
		}
	}
	c.checkReceivers(inboxes)
	c.checkCounts()
	return c.violations
}

// isNearFault reports whether a period was not calm. Call it last, because it records an exemption.
func (h *History) isNearFault(from, to time.Duration) bool {
	return h.Excuses(exempt.NearFaults, !h.Calm.Covers(from, to))
}

func (h *History) excusesDrop(s *Subscriber) bool {
	return h.Excuses(exempt.MovedChannel, h.closedByMove(s)) || h.isNearFault(s.Closed, s.Closed)
}

// moveNotice is how far apart a move and the closing of its subscribers may be in a run without faults.
const moveNotice = 100 * time.Millisecond

// closedByMove reports whether a connection ended at the move of one of its shard channels, as the manual describes.
func (h *History) closedByMove(s *Subscriber) bool {
	for _, subscription := range s.Subscriptions {
		for _, at := range h.Moves[subscription.Topic] {
			if s.BusyFrom < at && at < s.BusyUntil {
				at = s.BusyUntil
			}
			if subscription.Ended == 0 && (s.Closed-at).Abs() <= moveNotice {
				return true
			}
		}
	}
	return false
}

func (c *checker) fail(rule string, at time.Duration, format string, args ...any) {
	c.violations = append(c.violations, check.Violation{Check: rule, At: at, Text: fmt.Sprintf(format, args...)})
}

// A receipt is one message for one topic.
type receipt struct {
	through Topic
	id      int
}

// An inbox indexes the deliveries of a subscriber by the time of their first arrival.
type inbox struct {
	*Subscriber
	receipts map[receipt]time.Duration
	arrivals map[int]time.Duration
}

func newInbox(s *Subscriber) *inbox {
	in := &inbox{Subscriber: s, receipts: map[receipt]time.Duration{}, arrivals: map[int]time.Duration{}}
	for _, d := range slices.Backward(s.Deliveries) {
		in.receipts[receipt{d.Through, d.ID}], in.arrivals[d.ID] = d.At, d.At
	}
	return in
}

// lacks returns a subscription that was confirmed before a message was sent, that the client still wanted at a given
// time, and that never received the message. It returns nil if there is none.
func (in *inbox) lacks(p published, at time.Duration) *Subscription {
	for _, s := range in.Subscriptions {
		if s.covers(p.command.Began, at) && s.Matches(p.Target) && in.receipts[receipt{s.Topic, p.ID}] == 0 {
			return s
		}
	}
	return nil
}

// covers reports whether the node certainly had the subscription throughout an interval, unless the connection ended.
func (s *Subscription) covers(from, to time.Duration) bool {
	return s.Confirmed != 0 && s.Confirmed < from && (s.Canceled == 0 || to < s.Canceled)
}

// Awaits reports whether a subscriber has yet to receive a message that was acknowledged before a given time.
func (h *History) Awaits(s *Subscriber, before time.Duration) bool {
	return len(h.missing(newInbox(s), before)) > 0
}

func (h *History) missing(in *inbox, before time.Duration) (texts []string) {
	for _, command := range h.Commands {
		if command.Outcome != Committed || command.Ended > before {
			continue
		}
		for _, p := range command.published() {
			if s := in.lacks(p, before); s != nil {
				texts = append(texts, fmt.Sprintf("%v through %v", p, s.Topic))
			}
		}
	}
	return texts
}

func (c *checker) checkDeliveries(in *inbox) {
	for _, d := range in.Deliveries {
		p, known := c.messages[d.ID]
		isOpen := func(s *Subscription) bool {
			return s.Topic == d.Through && s.Confirmed != 0 && s.Confirmed < d.At && (s.Ended == 0 || d.At < s.Ended)
		}
		switch {
		case !known || p.Target.Name != d.Channel || !d.Through.Matches(p.Target):
			c.fail(Genuine, d.At, "%s received message %d on %q through %v, where nobody published it", in.Name, d.ID, d.Channel, d.Through)
		case c.hadNoEffect(p.command):
			c.fail(Genuine, d.At, "%s received %v, whose command had no effect", in.Name, p)
		case !slices.ContainsFunc(in.Subscriptions, isOpen):
			c.fail(Genuine, d.At, "%s received %v, but had no confirmed subscription to %v", in.Name, p, d.Through)
		case in.receipts[receipt{d.Through, d.ID}] != d.At:
			c.fail(Once, d.At, "%s received %v twice through %v", in.Name, p, d.Through)
		}
	}
}

func (c *checker) hadNoEffect(command *Command) bool {
	lacksID := func(key string) bool { return !slices.Contains(c.Lists[key], command.Messages[0].ID) }
	return command.Outcome == Aborted || slices.ContainsFunc(command.Keys, lacksID)
}
