package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/pubsub"
)

// Publish sends a message to all subscribers of a channel, and returns how many have received it. The number can be too
// low during a failover. In a transaction, the message is sent only if the transaction takes effect.
func (c *Client) Publish(ctx context.Context, channel, message string) (receivers int64, err error) {
	return c.NewBatch().Publish(channel, message).run(ctx)
}

// Publish queues [Client.Publish].
func (b *Batch) Publish(channel, message string) *Result[int64] {
	return result(b.queue("PUBLISH", channel, message), asInt)
}

// SPublish is like [Client.Publish] for a shard channel, which belongs to a partition as a key of that name would.
// Shard channels spread the load over all partitions, whereas every Publish goes through partition 0.
func (c *Client) SPublish(ctx context.Context, channel, message string) (receivers int64, err error) {
	return c.NewBatch().SPublish(channel, message).run(ctx)
}

// SPublish queues [Client.SPublish].
func (b *Batch) SPublish(channel, message string) *Result[int64] {
	return result(b.queue("SPUBLISH", channel, message), asInt)
}

// A Message is what a [Subscription] receives.
type Message struct {
	Channel string
	Payload string
	Pattern string // the pattern that matched, if the message was selected by one
	Shard   bool   // the message was sent with SPublish
}

// ErrMessagesLost ends a [Subscription] that cannot receive all messages: the client was cut off from the cluster for
// five seconds, or the subscriber has fallen too far behind. Subscribe again, and then reload whatever state the
// messages keep up to date.
var ErrMessagesLost = pubsub.ErrLost

// maxUnreceivedBytes is how much a subscription holds for a program that does not call Receive.
const maxUnreceivedBytes = 32 << 20

// A Subscription receives every message that is published to its channels after it has subscribed to them. Each message
// arrives once, also across failovers, and the messages of one partition arrive in order. If that becomes impossible,
// the subscription ends with [ErrMessagesLost]. It is safe for concurrent use.
//
// The cluster sends a client only the messages that it subscribes to. If the client dies or freezes, the publishers of
// those channels wait for it once, for about 500 ms.
//
// With [Config.User], a denied request fails with [ErrPermission] and changes nothing. A subscription ends with that error if the
// user is deleted, or loses the command or one of the channels. It ends with [ErrLogin] if the nodes refuse the login.
type Subscription struct {
	client *Client
	conn   *pubsub.Conn
	inbox  inbox
	stop   func() bool // cancels the callback that ends the subscription when the client is closed
}

// Subscribe returns a subscription to channels, once it is certain to receive all later messages. The context limits
// only that wait. Without channels it returns an empty subscription. The caller must close the subscription.
func (c *Client) Subscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	return c.subscribe(ctx, pubsub.Channel, channels)
}

// PSubscribe is like [Client.Subscribe] for all channels that match glob patterns, such as "orders.*".
func (c *Client) PSubscribe(ctx context.Context, patterns ...string) (*Subscription, error) {
	return c.subscribe(ctx, pubsub.Pattern, patterns)
}

// SSubscribe is like [Client.Subscribe] for the shard channels of [Client.SPublish].
func (c *Client) SSubscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	return c.subscribe(ctx, pubsub.Shard, channels)
}

func (c *Client) subscribe(ctx context.Context, kind pubsub.Kind, names []string) (*Subscription, error) {
	s := &Subscription{client: c, inbox: inbox{arrived: make(chan struct{}, 1), ended: make(chan struct{})}}
	s.conn = c.router.Hub().Open(&s.inbox)
	s.inbox.release = s.conn.Close
	s.stop = context.AfterFunc(c.open, func() { s.inbox.Lost(ErrClosed) })
	if err := s.request(ctx, "SUBSCRIBE", s.conn.Subscribe, kind, names); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Subscribe adds channels. If ctx ends first, they may still be added.
func (s *Subscription) Subscribe(ctx context.Context, channels ...string) error {
	return s.request(ctx, "SUBSCRIBE", s.conn.Subscribe, pubsub.Channel, channels)
}

// PSubscribe adds patterns. If ctx ends first, they may still be added.
func (s *Subscription) PSubscribe(ctx context.Context, patterns ...string) error {
	return s.request(ctx, "SUBSCRIBE", s.conn.Subscribe, pubsub.Pattern, patterns)
}

// SSubscribe adds shard channels. If ctx ends first, they may still be added.
func (s *Subscription) SSubscribe(ctx context.Context, channels ...string) error {
	return s.request(ctx, "SUBSCRIBE", s.conn.Subscribe, pubsub.Shard, channels)
}

// Unsubscribe removes the given channels. Messages that have already arrived can still be received.
func (s *Subscription) Unsubscribe(ctx context.Context, channels ...string) error {
	return s.request(ctx, "UNSUBSCRIBE", s.conn.Unsubscribe, pubsub.Channel, channels)
}

// PUnsubscribe is like [Subscription.Unsubscribe] for patterns.
func (s *Subscription) PUnsubscribe(ctx context.Context, patterns ...string) error {
	return s.request(ctx, "UNSUBSCRIBE", s.conn.Unsubscribe, pubsub.Pattern, patterns)
}

// SUnsubscribe is like [Subscription.Unsubscribe] for shard channels.
func (s *Subscription) SUnsubscribe(ctx context.Context, channels ...string) error {
	return s.request(ctx, "UNSUBSCRIBE", s.conn.Unsubscribe, pubsub.Shard, channels)
}

// commandPrefixes turn SUBSCRIBE and UNSUBSCRIBE into the commands for the other kinds of subscription.
var commandPrefixes = map[pubsub.Kind]string{pubsub.Pattern: "P", pubsub.Shard: "S"}

func (s *Subscription) request(
	ctx context.Context, op string, send func(pubsub.Kind, []string, func(error)), k pubsub.Kind, names []string,
) error {
	if len(names) == 0 {
		return nil
	}
	var t *tracer
	if s.client.hook != nil {
		_, t = s.client.startTrace(ctx, commandPrefixes[k]+op)
	}
	done := make(chan error, 1)
	send(k, slices.Clone(names), func(err error) { done <- err })
	var err error
	select {
	case err = <-done:
	case <-s.inbox.ended:
		err = s.inbox.err
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err == nil {
		return t.end(nil)
	}
	code := Unavailable
	if errors.Is(err, ErrPermission) || errors.Is(err, ErrLogin) {
		code = Invalid
	}
	return t.end(&Error{Code: code, Op: op, Key: names[0], Err: clientCause(err)})
}

// clientCause translates errors of package pubsub into this package's errors.
func clientCause(err error) error {
	switch {
	case errors.Is(err, pubsub.ErrClosed):
		return ErrClosed
	case errors.Is(err, pubsub.ErrLevel):
		return ErrNotUpgraded
	case errors.Unwrap(err) == ErrPermission:
		return &RedisError{Code: "NOPERM", Message: err.Error()}
	}
	return err
}

// Receive waits for the next message. If ctx ends first, it returns the context's error, and the subscription continues.
// Once the subscription has ended, Receive returns the remaining messages and then an error that matches
// [ErrMessagesLost], [ErrClosed], [ErrPermission] or [ErrLogin].
func (s *Subscription) Receive(ctx context.Context) (Message, error) {
	for {
		if m, ok, err := s.inbox.take(); ok || err != nil {
			return m, err
		}
		select {
		case <-s.inbox.arrived:
		case <-s.inbox.ended:
		case <-ctx.Done():
			return Message{}, context.Cause(ctx)
		}
	}
}

// Close ends the subscription. It may be called more than once.
func (s *Subscription) Close() error {
	s.stop()
	s.inbox.Lost(ErrClosed)
	return nil
}

// An inbox is the [pubsub.Receiver] of a subscription.
type inbox struct {
	arrived chan struct{} // wakes one caller of Receive
	ended   chan struct{} // closed once err is set
	release func()
	// gapsAfter is a stamp of partition 0. A [notify.Gap] up to that stamp is older than the subscription.
	gapsAfter uint64

	mu       sync.Mutex
	messages []Message
	bytes    int
	err      error
}

func (m *Message) bytes() int { return 64 + len(m.Channel) + len(m.Payload) }

func (b *inbox) Message(m pubsub.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.Kind == pubsub.Channel && notify.IsGapChannel(string(m.Channel)) {
		if gap := notify.DecodeGap(m.Payload); gap.Stamp == 0 || gap.Stamp > b.gapsAfter {
			b.end(gapError(gap.Cause))
		}
		return
	}
	if b.bytes > maxUnreceivedBytes {
		b.end(fmt.Errorf("%w: more than %d MiB of messages were waiting to be received", ErrMessagesLost, maxUnreceivedBytes>>20))
	}
	if b.err == nil {
		next := Message{Channel: string(m.Channel), Payload: string(m.Payload), Pattern: m.Pattern, Shard: m.Kind == pubsub.Shard}
		b.messages, b.bytes = append(b.messages, next), b.bytes+next.bytes()
		b.wake()
	}
}

func (b *inbox) Invalidate([][]byte) {} // a subscription tracks no keys

func (b *inbox) Lost(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end(clientCause(err))
}

func (b *inbox) end(err error) {
	if b.err == nil {
		b.err = err
		close(b.ended)
		b.release()
	}
}

func (b *inbox) wake() {
	select {
	case b.arrived <- struct{}{}:
	default:
	}
}

func (b *inbox) take() (m Message, ok bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.messages) == 0 {
		return m, false, b.err
	}
	m, b.messages[0] = b.messages[0], Message{}
	b.messages, b.bytes = b.messages[1:], b.bytes-m.bytes()
	if len(b.messages) > 0 {
		b.wake() // another caller may be waiting
	}
	return m, true, nil
}
