package feed

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

const testLimit = 100_000

// A leader plays the node of a feed actor that leads partition 0, and one follower.
type leader struct {
	actors.Context
	actor  *Actor
	stamp  raft.Stamp
	now    time.Duration
	demand peer.FeedDemand // the last that was sent

	replies []peer.Delivered

	from    actors.Ref
	follow  wire.Follow
	batches []wire.FeedBatch // the batches that the follower has yet to read
}

func newLeader(selection wire.Selection) *leader {
	l := &leader{actor: New(testLimit, 0), follow: wire.Follow{ID: 1, Cursor: wire.CursorAfter(0), Selection: selection}}
	l.deliver(Leads{Leading: true})
	l.deliver(l.follow)
	return l
}

func (l *leader) Now() time.Duration                       { return l.now }
func (*leader) Self() actors.Ref                           { return actors.Ref{} }
func (*leader) After(time.Duration, actors.Message) func() { return func() {} }

func (l *leader) Send(_ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case wire.FeedBatch:
		l.batches = append(l.batches, m)
	case peer.Delivered:
		l.replies = append(l.replies, m)
	case peer.FeedDemand:
		l.demand = m
	}
}

func (l *leader) deliver(m actors.Message) {
	l.actor.Receive(l, l.from, m)
	l.actor.Flush(l)
}

func (l *leader) emit(events ...store.Event) {
	l.stamp++
	l.deliver(peer.Emitted{Group: wire.Group(0), Stamp: l.stamp, Events: &store.Events{Messages: events}})
}

// catchUp reads all batches. It describes what has arrived.
func (l *leader) catchUp() string {
	var messages []string
	notifications, lost, gap := 0, false, false
	for ; len(l.batches) > 0; l.batches = l.batches[1:] {
		m := l.batches[0]
		lost, gap = lost || m.NotificationsLost, gap || m.Gap
		for _, e := range m.Events {
			if e.Notification {
				notifications++
			} else if e.Kind != store.Omitted {
				messages = append(messages, string(e.Payload))
			}
		}
		l.follow.Cursor = m.To
		l.deliver(l.follow)
	}
	return fmt.Sprintf("%v %d lost=%t gap=%t", messages, notifications, lost, gap)
}

func published(text string) store.Event {
	return store.Event{Kind: store.Published, Name: "chat", Payload: []byte(text)}
}

func notifications(key string, n int) []store.Event {
	return slices.Repeat([]store.Event{{Kind: store.Published, Notification: true, Name: "__keyspace@0__:" + key}}, n)
}

func selecting(patterns ...string) wire.Selection {
	s := wire.Selection{Version: 1}
	for _, pattern := range patterns {
		s.Patterns = append(s.Patterns, []byte(pattern))
	}
	return s
}

func TestBurstsOfNotifications(t *testing.T) {
	oneEntry := func(l *leader) {
		l.emit(slices.Concat(notifications("session", 100_000), []store.Event{published("b")}, notifications("config", 1))...)
	}
	manyEntries := func(l *leader) {
		for i := range 100 {
			l.emit(notifications("session", 100)...)
			if i == 50 {
				l.emit(append(notifications("session", 1), published("b"))...)
			}
		}
	}
	for _, test := range []struct {
		name      string
		burst     func(*leader)
		selection wire.Selection
		want      string
	}{
		{"one entry, no notifications", oneEntry, selecting(), "[a b c] 0 lost=true gap=false"},
		{"one entry, another key", oneEntry, selecting("__keyspace@*:config"), "[a b c] 1 lost=false gap=false"},
		{"one entry, all keys", oneEntry, selecting("*"), "[a b c] 100001 lost=false gap=false"},
		{"one entry, earlier release", oneEntry, wire.Selection{}, "[a b c] 100001 lost=false gap=false"},
		{"too many entries, no notifications", manyEntries, selecting(), "[a b c] 0 lost=true gap=false"},
		{"too many entries, all keys", manyEntries, selecting("*"), "[a b c] 2600 lost=true gap=false"},
		{"too many entries, earlier release", manyEntries, wire.Selection{}, "[a] 0 lost=false gap=true"},
	} {
		l := newLeader(test.selection)
		l.emit(published("a"))
		test.burst(l)
		l.emit(published("c"))
		if most := overdraft*testLimit + l.actor.partition(0).messages.burstBytes; l.actor.bytes > most {
			t.Errorf("%s: the feed holds %d bytes, want at most %d", test.name, l.actor.bytes, most)
		}
		if got := l.catchUp(); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
		if l.actor.bytes > testLimit {
			t.Errorf("%s: the feed still holds %d bytes after its follower has caught up", test.name, l.actor.bytes)
		}
	}
}

// A follower may have stopped in the middle of an entry, at another leader.
func TestPositionsSurviveTheLossOfNotifications(t *testing.T) {
	for ordinal, want := range map[int]string{0: "[a b]", 1000: "[a b]", 1001: "[b]", 2001: "[b]", 2002: "[]"} {
		l := newLeader(selecting())
		many := notifications("session", 1000)
		l.emit(slices.Concat(many, []store.Event{published("a")}, many, []store.Event{published("b")}, many)...)
		l.batches, l.follow.ID, l.follow.Cursor = nil, 2, wire.Cursor{Stamp: 1, Ordinal: ordinal}
		l.deliver(l.follow)
		if got := l.catchUp(); got != want+" 0 lost=true gap=false" {
			t.Errorf("from event %d: got %s, want %s", ordinal, got, want)
		}
	}
}

func TestManyMessagesDoNotDisplaceARecentNotification(t *testing.T) {
	l := newLeader(selecting("*"))
	for range 2000 {
		l.emit(published("a"))
		l.catchUp()
	}
	l.emit(notifications("config", 1)...)
	l.batches, l.follow.ID = nil, 2
	l.deliver(l.follow)
	if got, want := l.catchUp(), "[] 1 lost=false gap=false"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The follower is behind a slow link, and would need 100 seconds for the burst.
func TestMessagesOutlastABurstThatAFollowerReadsSlowly(t *testing.T) {
	l := newLeader(selecting("*"))
	l.actor.scale = 50
	l.emit(notifications("session", 100*l.actor.scale.Count(wire.MaxBatchEvents))...)
	l.emit(published("a"))
	var last wire.FeedBatch
	for len(l.batches) > 0 {
		l.now += time.Second
		l.deliver(tick{})
		last, l.batches = l.batches[0], l.batches[1:]
		l.follow.Cursor = last.To
		l.deliver(l.follow)
	}
	if last.Gap || !last.NotificationsLost || len(last.Events) != 1 {
		t.Errorf("after %v, the last batch has %d events, gap=%t and lost=%t", l.now, len(last.Events), last.Gap, last.NotificationsLost)
	}
}

// Follower 2 reports three receivers for each of two messages of one entry, while follower 1 keeps the result held.
func TestReceiversAreCountedOnce(t *testing.T) {
	type request struct {
		from   actors.Ref
		follow wire.Follow
	}
	direct, relay := actors.Ref{Node: 2, Name: "pubsub"}, actors.Ref{Node: 3, Name: wire.FeedName}
	start, middle, end := wire.CursorAfter(0), wire.Cursor{Stamp: 1, Ordinal: 1}, wire.CursorAfter(1)
	begin, leave := wire.Follow{Cursor: start}, wire.Follow{Leave: true}
	both := wire.Follow{Counted: start, Cursor: end, Receivers: []uint64{3, 3}}
	first := wire.Follow{Counted: start, Cursor: middle, Receivers: []uint64{3}}
	second := wire.Follow{Counted: middle, Cursor: end, Receivers: []uint64{3}}
	for name, requests := range map[string][]request{
		"a repeated report":          {{direct, begin}, {direct, both}, {direct, both}},
		"a relay for one batch":      {{direct, begin}, {relay, begin}, {relay, both}, {relay, leave}, {direct, both}},
		"a change to a relay":        {{direct, begin}, {relay, begin}, {direct, both}, {relay, both}},
		"late copies after leaving":  {{relay, begin}, {relay, both}, {relay, leave}, {relay, begin}, {relay, both}},
		"two batches for one result": {{direct, begin}, {relay, begin}, {relay, first}, {direct, first}, {direct, second}, {relay, second}},
	} {
		l := newLeader(selecting())
		events := &store.Events{Messages: []store.Event{published("a"), published("b")}}
		l.deliver(peer.Emitted{Group: wire.Group(0), Stamp: 1, Events: events, Result: []byte("result")})
		for _, r := range requests {
			r.follow.ID, r.follow.Selection = 2, selecting()
			l.actor.Receive(l, r.from, r.follow)
			l.actor.Flush(l)
		}
		p := l.actor.partition(0)
		if got := p.held[0].receivers; !slices.Equal(got, []uint64{3, 3}) {
			t.Errorf("%s: counted %v receivers, want 3 for each message", name, got)
		}
		l.now += holdTime
		l.deliver(tick{})
		if len(p.held)+len(p.reports) > 0 {
			t.Errorf("%s: %d results and %d reports remain after the deadline", name, len(p.held), len(p.reports))
		}
	}
}

func TestOnlyAdvancingFollowersSlowPublishersDown(t *testing.T) {
	l := newLeader(selecting())
	expectCredit := func(when string, want bool) {
		t.Helper()
		if !l.demand.Paced || (l.demand.Room > 0) != want {
			t.Errorf("%s, the demand is %+v", when, l.demand)
		}
	}
	long := published(string(make([]byte, 2*testLimit)))
	l.emit(long)
	expectCredit("with a backlog", false)
	l.catchUp()
	expectCredit("after the backlog", true)
	l.emit(long)
	l.now += maxBatchTime
	l.deliver(l.follow)
	expectCredit("when the follower does not advance", true)
}
