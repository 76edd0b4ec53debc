package feed

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
)

func exactly(channels ...string) wire.Selection {
	version := uint64(1 + len(channels))
	s := wire.Selection{Version: version, Required: version, Base: 1, After: 1}
	for _, channel := range channels {
		s.Changes = append(s.Changes, wire.TopicChange{Topic: wire.Topic{Name: channel}})
	}
	return s
}

func TestOnlySelectedEventsCountAsLost(t *testing.T) {
	for _, test := range []struct {
		channel, want string
	}{
		{"quiet", "[b] 0 lost=false gap=false"},
		{"early", "[] 0 lost=false gap=true"},
		{"__keyspace@0__:quiet", "[b] 0 lost=false gap=false"},
		{"__keyspace@0__:early", "[b] 0 lost=true gap=false"},
	} {
		for _, id := range []uint64{1, 2} { // follower 2 is new, as after a failover
			l := newLeader(exactly("chat", test.channel))
			l.emit(published("a"))
			l.emit(append(notifications("early", 1), store.Event{Kind: store.Published, Name: "early"})...)
			for range 50 {
				l.emit(store.Event{Kind: store.Published, Name: "busy", Payload: make([]byte, testLimit/10)})
			}
			l.emit(published("b"))
			l.batches, l.follow.ID, l.follow.Cursor = nil, id, wire.CursorAfter(1)
			l.deliver(l.follow)
			if got := l.catchUp(); got != test.want {
				t.Errorf("follower %d of %s: got %s, want %s", id, test.channel, got, test.want)
			}
		}
	}
}

func TestForgottenChannelsCountAsLost(t *testing.T) {
	l := newLeader(exactly())
	l.emit(published("a"))
	for i := range 2000 {
		l.emit(store.Event{Kind: store.Published, Name: fmt.Sprint(i)})
	}
	if bytes := l.actor.partition(0).messages.droppedMessages.bytes; bytes > testLimit/8 {
		t.Errorf("the names of dropped channels take %d bytes", bytes)
	}
	l.batches, l.follow.ID, l.follow.Selection = nil, 2, exactly("chat")
	l.deliver(l.follow)
	if got, want := l.catchUp(), "[] 0 lost=false gap=true"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFrozenFollowerDoesNotPaceOtherChannels(t *testing.T) {
	l := newLeader(exactly("chat"))
	l.emit(published("a"))
	l.emit(store.Event{Kind: store.Published, Name: "busy", Payload: make([]byte, 2*testLimit)})
	if l.demand.Room == 0 {
		t.Error("publishers have no credit")
	}
	l.now += 2 * followerTimeout
	l.deliver(tick{})
	if topics := len(l.actor.index.topics); topics > 0 {
		t.Errorf("%d topics outlast their follower", topics)
	}
}

func BenchmarkPublishBesideQuietFollowers(b *testing.B) {
	for _, followers := range []int{1, 100} {
		b.Run(fmt.Sprint(followers), func(b *testing.B) {
			l := newLeader(exactly())
			for id := 2; id <= followers; id++ {
				l.deliver(wire.Follow{ID: uint64(id), Cursor: l.follow.Cursor, Selection: exactly(fmt.Sprint(id))})
			}
			for b.Loop() {
				l.stamp++
				events := &store.Events{Messages: []store.Event{published("a")}}
				l.deliver(peer.Emitted{Group: wire.Group(0), Stamp: l.stamp, Events: events, Result: []byte("result")})
			}
		})
	}
}

func TestOverlappingPatternsAreMatchedOnce(t *testing.T) {
	const patterns = 100
	s := exactly(make([]string, patterns)...)
	for i := range s.Changes {
		s.Changes[i].Topic = wire.Topic{Kind: wire.PatternTopic, Name: fmt.Sprintf("*[t%d]", i)}
	}
	l, e := newLeader(s), published("a")
	l.emit(e)
	if backlog, steps := l.actor.partition(0).messages.backlog(0), l.actor.index.steps; backlog != eventBytes(&e) || steps > 3*patterns {
		t.Errorf("one message takes %d steps, and makes a backlog of %d bytes", steps, backlog)
	}
}

func TestRelayReturnsConfirmationOfLeave(t *testing.T) {
	l := newLeader(exactly())
	l.deliver(wire.Follow{ID: 2, RelayTo: 2, Leave: true, Renew: true})
	l.from.Node = 2
	l.deliver(wire.FeedBatch{ID: 2, NotLeader: true})
	if len(l.batches) != 1 {
		t.Errorf("got %v", l.batches)
	}
}
