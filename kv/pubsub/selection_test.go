package pubsub

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// nextBatch gives the actor a batch that advances the cursor of a partition.
func (s *scriptedCluster) nextBatch(partition int, m wire.FeedBatch) {
	c := s.actor.messages[partition]
	m.Feed, m.ID, m.From, m.To, m.First = c.feed, c.id, c.at, wire.CursorAfter(c.at.Stamp), c.at.Stamp
	s.actor.Receive(s, actors.Ref{Node: 1}, m)
}

func TestLostNotificationsCloseOnlyTheirSubscribers(t *testing.T) {
	for _, test := range []struct {
		kind     Kind
		name     string
		selected string // the pattern that it adds to the selection; empty if it receives no notifications
	}{
		{Channel, "chat", ""},
		{Channel, "*", ""},
		{Pattern, "news.*", ""},
		{Pattern, "__key", ""},
		{Shard, "__keyspace@0__:a", ""},
		{Channel, "__keyevent@0__:expired", "__keyevent@0__:expired"},
		{Channel, `__keyspace@0__:a[1]*\?`, `__keyspace@0__:a\[1]\*\\\?`},
		{Pattern, "__keyspace@*__:a", "__keyspace@*__:a"},
		{Pattern, "__key*", "__key*"},
		{Pattern, "*:a", "*:a"},
	} {
		s := newScriptedCluster()
		s.subscribe(time.Second)
		s.hub.Open(s).Subscribe(test.kind, []string{test.name}, nil)
		s.run(time.Second)
		if got := fmt.Sprintf("%s", s.actor.selection.Patterns); got != "["+test.selected+"]" {
			t.Errorf("%q selects %s, want [%s]", test.name, got, test.selected)
		}
		s.nextBatch(0, wire.FeedBatch{NotificationsLost: true})
		if (s.lost != nil) != (test.selected != "") {
			t.Errorf("the subscriber of %q has ended with %v", test.name, s.lost)
		}
	}
}

func TestSelectionStaysShort(t *testing.T) {
	s := newScriptedCluster()
	s.hub.Open(s).Subscribe(Pattern, []string{"__keyevent@*"}, nil)
	many := s.hub.Open(s)
	for i := range 100 {
		many.Subscribe(Channel, []string{fmt.Sprint("__keyspace@0__:", i)}, nil)
	}
	s.run(time.Second)
	if got := fmt.Sprintf("%s", s.actor.selection.Patterns); got != "[*]" {
		t.Errorf("101 subscriptions select %s", got)
	}
	many.Close()
	s.run(linger + time.Second)
	if got := fmt.Sprintf("%s", s.actor.selection.Patterns); got != "[__keyevent@*]" {
		t.Errorf("the remaining subscription selects %s", got)
	}
}

func TestBatchOfAnEarlierSelectionIsDiscarded(t *testing.T) {
	s := newScriptedCluster()
	s.subscribe(time.Second)
	earlier, at := s.actor.selection.Version, s.actor.messages[0].at
	s.hub.Open(s).Subscribe(Pattern, []string{"__keyspace@*"}, nil)
	s.run(time.Second)
	s.nextBatch(0, wire.FeedBatch{Selection: earlier})
	if s.actor.messages[0].at != at {
		t.Error("the cursor has passed events that the new subscriber may need")
	}
}

func TestSubscriptionWaitsForABatchOfAnEarlierSelection(t *testing.T) {
	s := newScriptedCluster()
	s.subscribe(time.Second)
	order := &store.MessageOrder{After: []store.MessagePosition{{Partition: 0, Stamp: 15}}}
	s.nextBatch(1, wire.FeedBatch{Selection: s.actor.selection.Version, Events: []store.Event{{Kind: store.Published, Order: order}}})
	outcome := errPending
	s.hub.Open(s).Subscribe(Pattern, []string{"__keyspace@*"}, func(err error) { outcome = err })
	s.run(time.Second)
	if outcome != errPending {
		t.Fatalf("the subscription got %v while the batch was waiting", outcome)
	}
	s.published[0] = 15
	s.run(time.Second)
	if outcome != nil {
		t.Errorf("the subscription got %v after the batch was delivered", outcome)
	}
}
