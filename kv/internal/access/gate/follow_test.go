package gate

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A feedBench puts a real feed behind the gate. It is the context of both actors.
type feedBench struct {
	actors.Context
	*bench
	feed *feed.Actor
	sent []actors.Message
}

func newFeedBench(t *testing.T) *feedBench {
	b := &feedBench{bench: newBench(t, shopRules), feed: feed.New(1<<20, 0)}
	b.toFeed(feed.Users{Users: b.users, Confirmed: true})
	b.toFeed(feed.Leads{Leading: true})
	return b
}

func (b *feedBench) Now() time.Duration                       { return b.now }
func (*feedBench) Self() actors.Ref                           { return actors.Ref{Node: 1} }
func (*feedBench) After(time.Duration, actors.Message) func() { return func() {} }
func (b *feedBench) Send(_ actors.Ref, m actors.Message)      { b.sent = append(b.sent, m) }

func (b *feedBench) toFeed(m actors.Message) {
	b.feed.Receive(b, sender, m)
	b.feed.Flush(b)
}

func (b *feedBench) emit(partition int, stamp raft.Stamp, events ...store.Event) {
	b.toFeed(peer.Emitted{Group: wire.Group(partition), Stamp: stamp, Events: &store.Events{Messages: events}, Result: []byte{0}})
}

// toGate passes a message to the gate's actor, and then the answers to its questions.
func (b *feedBench) toGate(m actors.Message) {
	for b.passed, b.sent = nil, []actors.Message{m}; len(b.sent) > 0; b.sent = b.sent[1:] {
		if q, isFollow := b.sent[0].(wire.Follow); isFollow {
			b.toFeed(q)
		} else {
			b.Receive(b, actors.Ref{}, b.sent[0])
		}
	}
}

func followSeeds() []wire.Follow {
	s := wire.Selection{Version: 1, Base: 1, Required: 1, After: 1, Patterns: [][]byte{[]byte("*")}}
	for kind := range wire.ShardTopic + 1 {
		for _, name := range []string{"shop:1", "shop:*", "bank:1", "*"} {
			s.Changes = append(s.Changes, wire.TopicChange{Topic: wire.Topic{Kind: kind, Name: name}})
		}
	}
	return []wire.Follow{
		{}, {Selection: s}, {Selection: s, Feed: wire.FeedID{Changes: true}}, {Selection: s, User: wire.UserID{Name: "default"}},
		{Selection: s, Leave: true, Renew: true, RelayTo: 1},
		{Selection: s, Cursor: wire.CursorAfter(1), Renew: true, Eager: true, Positions: []wire.Cursor{{Stamp: 2}}, Receivers: []uint64{1}},
	}
}

// checkFollow sends a request between messages. The user must neither get the private messages nor delay their publisher.
func checkFollow(t *testing.T, q wire.Follow) {
	b := newFeedBench(t)
	for stamp := raft.Stamp(1); stamp < 6; stamp += 2 {
		b.sent = nil
		b.emit(0, stamp,
			store.Event{Kind: store.Published, Name: "bank:1", Payload: privateValue},
			store.Event{Kind: store.ShardPublished, Name: "bank:1", Payload: privateValue},
			store.Event{Kind: store.Published, Notification: true, Name: "__keyevent@0__:set", Payload: privateValue})
		b.emit(0, stamp+1, store.Event{Kind: store.Published, Name: "shop:1"})
		if b.send(wire.FeedName, q) {
			b.toFeed(b.passed)
		}
		hasReplied := false
		for _, m := range b.sent {
			switch m := m.(type) {
			case peer.Delivered:
				hasReplied = hasReplied || m.Stamp == stamp
			case peer.FeedDemand:
				if m.Changes {
					t.Error("the user follows the feed of changes")
				}
			case wire.FeedBatch:
				if slices.ContainsFunc(m.Events, func(e store.Event) bool { return bytes.Equal(e.Payload, privateValue) }) {
					t.Error("the user has received a private message")
				}
			}
		}
		if !hasReplied {
			t.Error("the publisher of a private message waits for the user")
		}
	}
}

func TestOnlyFeedsOfMembersAreReachable(t *testing.T) {
	b, exact := newBench(t, shopRules), wire.Selection{Base: 1}
	for _, q := range []wire.Follow{{}, {Selection: exact, RelayTo: sender.Node}, {Selection: exact, Feed: wire.FeedID{Partition: 2}}} {
		if b.send(wire.FeedName, q) {
			t.Errorf("%#v has passed", q)
		}
	}
	if q := (wire.Follow{Selection: exact}); b.send(replica, q) || !b.send(wire.FeedName, q) {
		t.Error("a request must reach the feed, and no other actor")
	}
}

func TestOnlyBareTryPasses(t *testing.T) {
	b, try := newBench(t, "+@all ~* &*"), store.StepHeader{}.Op(store.Try)
	if !b.send(replica, requestFor(try)) {
		t.Error("a subscriber cannot search for a leader")
	}
	if b.send(replica, requestFor(try, store.Op{Kind: store.Get})) || b.send(wire.CoordinatorName, requestFor(try)) {
		t.Errorf("%v has passed", b.passed)
	}
}

func requestAfter(partition int, stamp uint64) message.Request {
	c, _ := store.DecodeCommand(requestFor(store.DoOp(bytes.Fields([]byte("publish shop:1 x")))).Body)
	c.After = []store.MessagePosition{{Partition: partition, Stamp: stamp}}
	return message.Request{Body: c.AppendTo(nil)}
}

func TestWritePassesOnlyAfterExistingMessages(t *testing.T) {
	ordered, notification := store.Event{Kind: store.Published}, store.Event{Kind: store.Published, Notification: true}
	for _, test := range []struct {
		name   string
		happen func(*feedBench)
		passes bool
	}{
		{"nothing", func(*feedBench) {}, false},
		{"that message", func(b *feedBench) { b.emit(1, 20, ordered) }, true},
		{"the end of a round", func(b *feedBench) { b.emit(1, 21, store.Event{Kind: store.OrderEnd}) }, true},
		{"an earlier message", func(b *feedBench) { b.emit(1, 19, ordered) }, false},
		{"a message elsewhere", func(b *feedBench) { b.emit(0, 20, ordered) }, false},
		{"a notification", func(b *feedBench) { b.emit(1, 20, notification) }, false},
		{"a restored message", func(b *feedBench) { b.toFeed(peer.FeedSkips{Group: wire.Group(1), Through: 30, LastOrdered: 20}) }, true},
		{"a restored notification", func(b *feedBench) { b.toFeed(peer.FeedSkips{Group: wire.Group(1), Through: 30}) }, false},
	} {
		b := newFeedBench(t)
		b.send(replica, requestAfter(1, 20))
		b.toGate(b.passed)
		test.happen(b)
		b.toGate(probeTick{})
		_, passes := b.passed.(message.Request)
		b.now += maxHoldTime
		b.toGate(probeTick{})
		if passes != test.passes || passes == (b.answered != nil) || b.conn.account.heldBytes != 0 {
			t.Errorf("after %s: passed: %t; answer: %v; %d bytes are held", test.name, passes, b.answered, b.conn.account.heldBytes)
		}
	}
}

func TestHeldWritesAreLimited(t *testing.T) {
	b := newBench(t, shopRules)
	if b.send(replica, requestAfter(2, 20)) {
		t.Error("a write waits for a partition that does not exist")
	}
	for range maxHeldBytes / minHeldBytes {
		b.send(replica, requestAfter(1, 20))
	}
	if b.send(replica, requestAfter(1, 20)) || b.answered == nil {
		t.Error("a write is held beyond the limit")
	}
}
