package pubsub

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// The shard channel "a" starts in partition 1, moves to partition 0, and returns.
var (
	movedAway = ring.Layout{Number: 1, Epoch: 1, Count: 1}
	movedBack = ring.Layout{Number: 2, Epoch: 2, Count: 2}
)

func TestALaggingFeedDeliversNoShardMessageFromBeforeAMove(t *testing.T) {
	s := newScriptedCluster()
	s.level = store.LayoutLevel
	c, _ := s.subscribe(time.Second)
	s.actor.learnLayout(movedBack)
	c.Subscribe(Shard, []string{"a"}, nil)
	s.run(time.Second)

	message := store.Event{Kind: store.ShardPublished, Name: "a"}
	mark := func(l ring.Layout) store.Event {
		return store.Event{Kind: store.OrderEnd, Order: &store.MessageOrder{Layout: l}}
	}
	s.actor.accept(s, s.actor.messages[1], []store.Event{message, message, mark(movedAway), mark(movedBack), message})
	if s.received != 1 || s.lost != nil {
		t.Errorf("received %d messages and ended with %v, want only the last message", s.received, s.lost)
	}
}

func TestASharedShardChannelSkipsOldMessagesForItsLaterSubscriber(t *testing.T) {
	s := newScriptedCluster()
	s.level = store.LayoutLevel
	for range 2 {
		s.hub.Open(s).Subscribe(Shard, []string{"a"}, nil)
		s.run(time.Second)
		s.actor.learnLayout(movedBack)
	}
	s.actor.accept(s, s.actor.messages[1], []store.Event{{Kind: store.ShardPublished, Name: "a"}})
	if s.received != 1 {
		t.Errorf("%d subscribers received the message, want only the earlier subscriber", s.received)
	}
}

func TestACursorThatStartsBetweenTwoMovesClosesShardSubscribers(t *testing.T) {
	s := newScriptedCluster()
	s.level = store.LayoutLevel
	s.hub.Open(s).Subscribe(Shard, []string{"a"}, nil)
	s.run(time.Second)
	s.actor.learnLayout(movedBack)
	s.layout[0] = movedAway
	s.subscribe(time.Second)
	if !errors.Is(s.lost, ErrLost) {
		t.Errorf("the subscriber has ended with %v, although it may have missed messages of partition 0", s.lost)
	}
}

func TestANewSubscriberGetsNoEventFromBeforeItsKeyMoved(t *testing.T) {
	for key, want := range map[string]int{"a": 0, "b": 1} {
		s := newScriptedCluster()
		s.level, s.layout = store.StandaloneLevel, [2]ring.Layout{movedAway, movedBack}
		s.hub.Open(s).Subscribe(Pattern, []string{"*"}, nil)
		s.run(time.Second)
		s.actor.accept(s, s.actor.messages[0], []store.Event{{Kind: store.Published, Name: "__keyspace@0__:" + key}})
		if s.received != want {
			t.Errorf("received %d events of %q from the lagging partition, want %d", s.received, key, want)
		}
	}
}
