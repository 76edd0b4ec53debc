package feed

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
)

var ann, bob = wire.UserID{Name: "ann"}, wire.UserID{Name: "bob"}

// newLeaderOfUser returns a leader whose follower belongs to ann, and selects the channel "chat".
func newLeaderOfUser() *leader {
	l := &leader{actor: New(testLimit, 0), from: actors.Ref{Node: wire.ClientID(1)}}
	l.follow = wire.Follow{User: ann, ID: 1, Cursor: wire.CursorAfter(0), Selection: exactly("chat")}
	l.deliver(Leads{Leading: true})
	l.allow("&chat*")
	l.deliver(l.follow)
	return l
}

func (l *leader) allow(channels string) {
	rules := "+@all\n" + channels
	l.deliver(Users{directory.Users{List: []directory.User{{Name: "ann", Rules: rules}, {Name: "bob", Rules: rules}}}, true})
}

// publish is like emit, but a publisher waits for the reply.
func (l *leader) publish(events ...store.Event) {
	l.stamp++
	l.replies = nil
	l.deliver(peer.Emitted{Group: wire.Group(0), Stamp: l.stamp, Events: &store.Events{Messages: events}, Result: []byte{0}})
}

func (l *leader) pass(d time.Duration) {
	l.now += d
	l.deliver(tick{})
}

func (l *leader) isRefused(why wire.FeedRefusal) bool {
	return slices.ContainsFunc(l.batches, func(m wire.FeedBatch) bool { return m.Refusal == why })
}

func TestDenialOutlastsLostBatchAndNewPermission(t *testing.T) {
	l := newLeaderOfUser()
	l.allow("&other")
	l.emit(published("missed"))
	l.allow("&chat")
	l.emit(published("after a gap"))
	l.batches, l.follow.Renew = nil, true
	l.deliver(l.follow)
	if m := l.batches[0]; !slices.Equal(m.Denied, []wire.Topic{{Name: "chat"}}) || m.First != 0 {
		t.Errorf("got %#v", m)
	}
}

func TestNewUserDoesNotInheritFollowers(t *testing.T) {
	l := newLeaderOfUser()
	users := directory.Users{Version: 2, List: []directory.User{{Name: "ann", Rules: "+@all\n&*", Created: 2}}}
	for _, m := range []actors.Message{Users{users, true}, l.follow} {
		l.batches = nil
		l.deliver(m)
		l.emit(published("secret"))
		if len(l.batches) != 1 || !l.isRefused(wire.UserDeleted) {
			t.Errorf("after %v: %v", m, l.batches)
		}
	}
}

func TestUserCountsOnlyItsOwnMessagesOnce(t *testing.T) {
	l := newLeaderOfUser()
	l.publish(store.Event{Kind: store.Published, Name: "private"}, published("a"))
	receivers := l.actor.partition(0).held[0].receivers
	l.follow.Positions, l.follow.Receivers = []wire.Cursor{{Stamp: 1}, {Stamp: 1, Ordinal: 1}}, []uint64{5, math.MaxUint64}
	latecomer := l.follow
	latecomer.User = bob
	for _, q := range []wire.Follow{latecomer, latecomer, l.follow, l.follow} {
		l.deliver(q)
	}
	if !slices.Equal(receivers, []uint64{0, maxUserReceivers}) {
		t.Errorf("the receivers are %v", receivers)
	}
}

func TestUserCannotUseTheIDOfAnother(t *testing.T) {
	l := newLeaderOfUser()
	l.deliver(wire.Follow{User: ann, ID: 1, RelayTo: 2})
	l.deliver(wire.Follow{User: bob, ID: 1, RelayTo: 2, Leave: true})
	l.deliver(wire.Follow{User: bob, ID: 1, Leave: true})
	l.emit(published("a"))
	l.from.Node = 2
	l.deliver(wire.FeedBatch{User: ann, ID: 1})
	if len(l.batches) != 2 {
		t.Errorf("got %v, want a direct and a relayed batch", l.batches)
	}
}

func TestUserCannotKeepDelayingPublishers(t *testing.T) {
	const messages = 200
	for _, changesID := range []bool{false, true} {
		l := newLeaderOfUser()
		for range messages {
			l.publish(published("a"))
			for began := l.now; len(l.replies) == 0 && l.now-began < holdTime-promptTime; {
				l.pass(min(l.actor.tickAt, began+holdTime-promptTime) - l.now)
			}
			l.follow.Cursor = wire.CursorAfter(l.stamp)
			if changesID {
				l.follow.ID++
			}
			l.deliver(l.follow)
		}
		if l.now > messages*promptTime+3*holdTime {
			t.Errorf("the publisher has waited for %v", l.now)
		}
		if len(l.batches) != messages {
			t.Errorf("one connection has got %d batches", len(l.batches))
		}
		l.emit(store.Event{Kind: store.Published, Name: "chat", Payload: make([]byte, 2*testLimit)})
		if l.demand.Room == 0 {
			t.Error("publishers have no credit")
		}
	}
}

func TestMemoryOfUserIsLimited(t *testing.T) {
	addTopic := func(prefix string) func(*wire.Follow) {
		return func(q *wire.Follow) {
			q.Selection.After++
			q.Selection.Changes[0].Name = fmt.Sprint(prefix, q.Selection.After, strings.Repeat("x", redis.MaxChannelBytes))
		}
	}
	for name, grow := range map[string]func(*wire.Follow){
		"topics":        addTopic("chat"),
		"denied topics": addTopic("private"),
		"followers":     func(q *wire.Follow) { q.ID++ },
		"relays":        func(q *wire.Follow) { q.Feed.Partition, q.RelayTo = q.Feed.Partition+1, 3 },
	} {
		l := newLeaderOfUser()
		l.from.Node = 2
		l.deliver(l.follow)
		u := l.actor.accounts[ann]
		u.maxBytes = 100 * followerBytes
		for range 200 {
			grow(&l.follow)
			l.deliver(l.follow)
		}
		if !l.isRefused(wire.OverQuota) || u.bytes > u.maxBytes {
			t.Errorf("%s take %d bytes", name, u.bytes)
		}
		l.pass(2 * followerTimeout)
		if u.bytes != 0 || u.followers != 0 {
			t.Errorf("%s leave %d bytes and %d followers", name, u.bytes, u.followers)
		}
	}
}

func TestUnacknowledgedEntriesOfUserAreLimited(t *testing.T) {
	l := newLeaderOfUser()
	l.actor.accounts[ann].maxBytes = 100 * dueEntryBytes
	for range 250 {
		l.emit(notifications("k", 1)[0], published("a"))
	}
	due := len(l.actor.partition(0).messages.followers[0].exact.due)
	if got := l.catchUp(); due > 100 || got != fmt.Sprint(slices.Repeat([]string{"a"}, 250), " 0 lost=false gap=false") {
		t.Errorf("%d entries were listed, and the follower got %s", due, got)
	}
}

func TestRepeatedBatchesOfUserAreLimited(t *testing.T) {
	for _, newIDs := range []uint64{0, 1} {
		l := newLeaderOfUser()
		l.emit(store.Event{Kind: store.Published, Name: "chat", Payload: make([]byte, testLimit/2)})
		for range 1000 {
			l.batches, l.follow.ID, l.follow.Renew = nil, l.follow.ID+newIDs, true
			l.deliver(l.follow)
		}
		l.pass(busyTick)
		if len(l.batches) != 2 || l.batches[0].First != 0 || l.batches[1].First == 0 {
			t.Errorf("got %v, want an empty batch and later the message", l.batches)
		}
	}
}

func TestLaggingUserDisplacesNoNewerEvents(t *testing.T) {
	l, other := newLeaderOfUser(), wire.FeedID{Partition: 1}
	long := store.Event{Kind: store.Published, Name: "chat", Payload: make([]byte, testLimit/10)}
	l.deliver(Leads{Partition: 1, Leading: true})
	l.deliver(wire.Follow{User: bob, Feed: other, Selection: exactly("chat")})
	for range 12 {
		l.emit(long)
	}
	l.pass(time.Second)
	for range 25 {
		l.stamp++
		l.deliver(peer.Emitted{Group: wire.Group(1), Stamp: l.stamp, Events: &store.Events{Messages: []store.Event{long}}})
	}
	if floor := l.actor.partition(1).messages.floor; floor.Stamp != 0 {
		t.Errorf("the other feed has dropped its events before %v", floor)
	}
}

func TestUserHasOneRelayForEachFeed(t *testing.T) {
	l := newLeaderOfUser()
	for id := range uint64(3) {
		l.deliver(wire.Follow{User: ann, ID: id, RelayTo: 2})
	}
	if len(l.actor.relays) != 1 {
		t.Errorf("one client has %d relays", len(l.actor.relays))
	}
}

func TestLongPatternOfUserIsDenied(t *testing.T) {
	l := newLeaderOfUser()
	l.allow("&*")
	for _, length := range []int{store.MaxPatternBytes, store.MaxPatternBytes + 1} {
		got := l.actor.accounts[ann].permits(wire.Topic{Kind: wire.PatternTopic, Name: strings.Repeat("*", length)})
		if got != (length == store.MaxPatternBytes) {
			t.Errorf("a pattern of %d bytes is permitted: %t", length, got)
		}
	}
}
