package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

const linkedPartitions = 4

// A linkedFeed connects an actor with an exact selection to a real feed, and delivers their messages in a random order.
// Time stands still, so nothing depends on renewals. It is the context of both actors, and a receiver.
type linkedFeed struct {
	actors.Context
	Receiver
	random *rand.Rand
	actor  *Actor
	feed   *feed.Actor
	conn   *Conn
	steps  []func()
	user   wire.UserID

	released int // the partitions below it ignore exact selections, as an earlier release does
	stamp    raft.Stamp
	logs     [linkedPartitions][]peer.Emitted // the entries that the feed has yet to get

	received                 []string
	requestBytes, batchBytes int
	followed                 int // the number of partitions with a follower
}

func newLinkedFeed(seed uint64, s scale.Percent) *linkedFeed {
	l := &linkedFeed{random: rand.New(rand.NewPCG(seed, 0)), actor: NewActor(Config{Exact: true}), feed: feed.New(64<<20, s)}
	l.conn = NewHub(func(m actors.Message) { l.actor.Receive(l, actors.Ref{}, m) }, nil).Open(l)
	for p := range linkedPartitions {
		l.toFeed(feed.Leads{Partition: p, Leading: true})
	}
	return l
}

func (*linkedFeed) Now() time.Duration                         { return 0 }
func (*linkedFeed) Self() actors.Ref                           { return actors.Ref{} }
func (*linkedFeed) After(time.Duration, actors.Message) func() { return func() {} }
func (*linkedFeed) Stop(actors.Ref)                            {}
func (*linkedFeed) Lost(error)                                 {}
func (l *linkedFeed) Rand() uint64                             { return l.random.Uint64() }
func (l *linkedFeed) Message(m Message)                        { l.received = append(l.received, string(m.Payload)) }

func (l *linkedFeed) toFeed(m actors.Message) {
	l.feed.Receive(l, actors.Ref{}, m)
	l.feed.Flush(l)
}

func (l *linkedFeed) Send(to actors.Ref, m actors.Message) {
	answer := func(m actors.Message) {
		l.steps = append(l.steps, func() { l.actor.Receive(l, actors.Ref{Node: 1, Name: to.Name}, m) })
	}
	switch m := m.(type) {
	case wire.MapRequest:
		answer(wire.ClusterMap{Map: ring.Map{Level: store.ApplicationLevel, Owners: slices.Repeat([][]ring.NodeID{{1}}, linkedPartitions)}})
	case message.Request:
		answer(message.Response{ID: m.ID, Outcome: message.Done})
	case wire.Follow:
		l.requestBytes += len(m.AppendTo(nil))
		m.User = l.user
		if m.Feed.Partition < l.released {
			m.Selection.Base = 0
		}
		l.steps = append(l.steps, func() { l.toFeed(m) })
	case wire.FeedBatch:
		l.batchBytes += len(m.AppendTo(nil))
		answer(m)
	case peer.FeedDemand:
		if m.Followed {
			l.followed++
		} else {
			l.followed--
		}
	}
}

func (l *linkedFeed) settle() {
	for len(l.steps) > 0 {
		i := l.random.IntN(len(l.steps))
		step := l.steps[i]
		l.steps = slices.Delete(l.steps, i, i+1)
		step()
	}
}

// commit adds an entry to a partition's log. The feed gets it at a random later step.
func (l *linkedFeed) commit(p int, events ...store.Event) store.MessagePosition {
	l.stamp++
	l.logs[p] = append(l.logs[p], peer.Emitted{Group: wire.Group(p), Stamp: l.stamp, Events: &store.Events{Messages: events}})
	l.steps = append(l.steps, func() {
		l.toFeed(l.logs[p][0])
		l.logs[p] = l.logs[p][1:]
	})
	return store.MessagePosition{Partition: p, Stamp: uint64(l.stamp)}
}

// publishAtRandom commits commands of one partition and rounds. For each message of the channel "wanted", it returns the
// connection and the partitions of its command. The payload is the index in that list.
func (l *linkedFeed) publishAtRandom(commands int) (sequences [][]string) {
	var published [6][]store.MessagePosition // by connection
	for round := range uint64(commands) {
		connection := l.random.IntN(len(published))
		partitions := l.random.Perm(linkedPartitions)[:1+l.random.IntN(2)]
		isRound := len(partitions) > 1
		order := &store.MessageOrder{After: store.MergePositions(slices.Clone(published[connection]))}
		if isRound {
			order.Round, order.Partitions = store.StepID{Epoch: 1, Round: round}, partitions
		}
		shared := []string{fmt.Sprint("connection ", connection)}
		for _, p := range partitions {
			shared = append(shared, fmt.Sprint("partition ", p))
		}
		var events [linkedPartitions][]store.Event
		for rank := range 1 + l.random.Uint32N(2) {
			e := store.Event{Kind: store.Published, Name: "other", Rank: rank}
			if isRound || rank == 0 {
				e.Order = order
			}
			if l.random.IntN(4) == 0 {
				e.Name, e.Payload = "wanted", fmt.Append(nil, len(sequences))
				sequences = append(sequences, shared)
			}
			p := partitions[l.random.IntN(len(partitions))]
			events[p] = append(events[p], e)
		}
		for _, p := range partitions {
			hasMessages := len(events[p]) > 0
			if isRound {
				events[p] = append(events[p], store.Event{Kind: store.OrderEnd, Order: order, Rank: 1<<32 - 1})
			}
			at := l.commit(p, events[p]...)
			if hasMessages {
				published[connection] = append(published[connection], at)
			}
		}
	}
	return sequences
}

func TestOmissionsKeepTheOrderOfMessages(t *testing.T) {
	for seed := range uint64(600) {
		l := newLinkedFeed(seed, scale.Percent(seed%2*85))
		l.released = max(int(seed%7)-4, 0)
		l.conn.Subscribe(Channel, []string{"wanted"}, nil)
		l.settle()
		sequences := l.publishAtRandom(30)
		l.settle()
		if len(l.received) != len(sequences) {
			t.Fatalf("seed %d: received %v of %d messages", seed, l.received, len(sequences))
		}
		next := map[string]int{}
		for _, payload := range l.received {
			i, _ := strconv.Atoi(payload)
			for _, sequence := range sequences[i] {
				if i < next[sequence] {
					t.Fatalf("seed %d: in %v, message %d breaks the order of %s", seed, l.received, i, sequence)
				}
				next[sequence] = i + 1
			}
		}
	}
}

func TestThousandsOfTopics(t *testing.T) {
	l := newLinkedFeed(1, 0)
	var names []string
	for i := range 5000 {
		names = append(names, fmt.Sprint("channel-", i))
	}
	l.conn.Subscribe(Channel, names, nil)
	l.conn.Subscribe(Pattern, []string{"news.*", "*.log"}, nil)
	l.settle()
	l.conn.Unsubscribe(Channel, names[1000:], nil)
	l.settle()

	l.requestBytes = 0
	l.actor.Receive(l, actors.Ref{}, tick{})
	l.conn.Subscribe(Shard, []string{"shard"}, nil)
	l.settle()
	if kept := len(l.actor.topics.changes); l.requestBytes > 1000 || kept != 1003 {
		t.Errorf("one more topic took %d bytes, and the list of 1003 topics has %d changes", l.requestBytes, kept)
	}

	l.toFeed(feed.Leads{})
	l.toFeed(feed.Leads{Leading: true})
	l.settle()
	l.batchBytes = 0
	l.publishAtRandom(100)
	l.commit(0, store.Event{Kind: store.Published, Name: "channel-1000"}, store.Event{Kind: store.Published, Name: "shard"})
	l.commit(0, store.Event{Kind: store.ShardPublished, Name: "news.a"})
	l.settle()
	if l.batchBytes > 0 {
		t.Errorf("other channels have caused batches of %d bytes", l.batchBytes)
	}

	want := []string{"channel-0", "channel-999", "news.", "a.log"}
	for _, name := range want {
		l.commit(0, store.Event{Kind: store.Published, Name: name, Payload: []byte(name)})
	}
	l.settle()
	if !slices.Equal(l.received, want) {
		t.Errorf("received %v from the new leader, want %v", l.received, want)
	}
}

func TestActorStopsAfterLeavingTheFeeds(t *testing.T) {
	l := newLinkedFeed(1, 0)
	followed := -1
	l.actor.OnStop(func() { followed = l.followed })
	l.conn.Subscribe(Channel, []string{"wanted"}, nil)
	l.settle()
	l.actor.Receive(l, actors.Ref{}, Shut{})
	l.settle()
	if followed != 0 {
		t.Errorf("the actor followed %d feeds when it stopped (-1 if it has not stopped)", followed)
	}
}
