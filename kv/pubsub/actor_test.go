package pubsub

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A scriptedCluster plays the rest of a cluster with two partitions for one actor. It is also the actor's context and a
// receiver. The simulator covers faults at random; these tests cover the timeouts, which it seldom reaches.
type scriptedCluster struct {
	actors.Context
	actor *Actor
	hub   *Hub
	now   time.Duration
	inbox []func()

	level      uint64
	leaderless [2]bool
	mute       [2]bool // the leader answers reads, but its batches are lost
	applied    [2]raft.Stamp
	published  [2]raft.Stamp          // the stamp of each partition's only message, or zero
	order      [2]*store.MessageOrder // the order of that message
	burstUntil [2]time.Duration       // until then, each batch has only a notification
	fence      [2]store.StepID
	layout     [2]ring.Layout

	sent, received int
	lost           error
}

func newScriptedCluster() *scriptedCluster {
	s := &scriptedCluster{actor: NewActor(Config{}), level: store.ApplicationLevel, applied: [2]raft.Stamp{10, 10}}
	s.hub = NewHub(func(m actors.Message) { s.deliver(actors.Ref{}, m) }, nil)
	return s
}

func (s *scriptedCluster) Now() time.Duration                         { return s.now }
func (s *scriptedCluster) Rand() uint64                               { return uint64(s.now) + 1 }
func (s *scriptedCluster) After(time.Duration, actors.Message) func() { return nil }
func (s *scriptedCluster) Message(Message)                            { s.received++ }
func (s *scriptedCluster) Invalidate([][]byte)                        {}
func (s *scriptedCluster) Lost(err error)                             { s.lost = err }

func (s *scriptedCluster) deliver(from actors.Ref, m actors.Message) {
	s.inbox = append(s.inbox, func() { s.actor.Receive(s, from, m) })
}

func (s *scriptedCluster) Send(to actors.Ref, m actors.Message) {
	s.sent++
	switch m := m.(type) {
	case wire.MapRequest:
		s.deliver(to, wire.ClusterMap{Map: ring.Map{Level: s.level, Members: []ring.Member{{ID: 1}}, Owners: [][]ring.NodeID{{1}, {1}}}})
	case message.Request:
		group, _ := message.GroupOf(to.Name)
		r := message.Response{ID: m.ID, Outcome: message.Done, Stamp: s.applied[wire.Partition(group)]}
		if len(m.Body) > 0 {
			fence := s.fence[wire.Partition(group)]
			encoded := store.StepHeader{ID: fence}.Op(store.Try).Value[:3*8]
			layout := s.layout[wire.Partition(group)].AppendTo(nil)
			r.Body = store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK, Value: encoded, Next: layout}}}.AppendTo(nil)
		}
		if s.leaderless[wire.Partition(group)] {
			r.Outcome = message.NotLeader
		}
		s.deliver(to, r)
	case wire.Follow:
		p := m.Feed.Partition
		b := wire.FeedBatch{Feed: m.Feed, ID: m.ID, From: m.Cursor, To: m.Cursor, NotLeader: s.leaderless[p]}
		if s.now < s.burstUntil[p] {
			b.To.Ordinal, b.First = b.To.Ordinal+1, b.From.Stamp
			b.Events = []store.Event{{Kind: store.Published, Notification: true, Name: "__keyspace@0__:k"}}
		} else if at := s.published[p]; at >= m.Cursor.Stamp {
			b.To, b.First = wire.CursorAfter(at), at
			b.Events = []store.Event{{Kind: store.Published, Name: "c", Order: s.order[p], Ends: uint64(at)}}
		}
		if m.Renew && !s.mute[p] {
			s.deliver(to, b)
		}
	}
}

func (s *scriptedCluster) run(d time.Duration) {
	for end := s.now + d; s.now < end; s.now += tickInterval {
		if s.actor.ticking {
			s.deliver(actors.Ref{}, tick{})
		}
		for ; len(s.inbox) > 0; s.inbox = s.inbox[1:] {
			s.inbox[0]()
		}
	}
}

var errPending = errors.New("pending")

// subscribe returns the outcome of a subscription after some time.
func (s *scriptedCluster) subscribe(wait time.Duration) (*Conn, error) {
	c, outcome := s.hub.Open(s), errPending
	c.Subscribe(Channel, []string{"c"}, func(err error) { outcome = err })
	s.run(wait)
	return c, outcome
}

func TestFirstSubscription(t *testing.T) {
	for _, test := range []struct {
		name       string
		level      uint64
		leaderless [2]bool
		want       error
	}{
		{"before the upgrade", store.SessionLevel, [2]bool{}, ErrLevel},
		{"without partition 0", store.ApplicationLevel, [2]bool{0: true}, ErrUnavailable},
		{"without partition 1", store.ApplicationLevel, [2]bool{1: true}, nil},
	} {
		s := newScriptedCluster()
		s.level, s.leaderless = test.level, test.leaderless
		if _, err := s.subscribe(6 * time.Second); err != test.want {
			t.Errorf("%s: got %v, want %v", test.name, err, test.want)
		}
	}
}

// A message that precedes the first contact with a leader may be older than the subscription, or newer.
func TestGuessedCursorNeitherSkipsNorReplays(t *testing.T) {
	for _, c := range []struct{ early, mute bool }{{}, {early: true}, {mute: true}, {early: true, mute: true}} {
		s := newScriptedCluster()
		s.leaderless[1], s.mute[1] = !c.mute, c.mute
		if _, err := s.subscribe(4 * time.Second); err != nil {
			t.Fatalf("%+v: after four seconds, the subscription got %v", c, err)
		}
		s.leaderless[1], s.mute[1], s.applied[1] = false, false, 20
		if c.early {
			s.published[1] = 15
		}
		s.run(time.Second)
		s.published[1] = 25
		s.run(time.Second)
		if errors.Is(s.lost, ErrLost) != c.early || (s.received == 1) == c.early {
			t.Errorf("%+v: received %d messages, and ended with %v", c, s.received, s.lost)
		}
	}
}

func TestOnlySilenceOfPartitionZeroClosesSubscribers(t *testing.T) {
	s := newScriptedCluster()
	s.subscribe(time.Second)
	s.leaderless[1] = true
	s.run(time.Minute)
	if _, err := s.subscribe(tickInterval); err != nil || s.lost != nil {
		t.Fatalf("without partition 1, a new subscription got %v and an old one %v", err, s.lost)
	}
	s.leaderless[0] = true
	s.run(4 * time.Second)
	if s.lost != nil {
		t.Fatalf("closed after four seconds: %v", s.lost)
	}
	s.run(2 * time.Second)
	if !errors.Is(s.lost, ErrLost) {
		t.Errorf("after six seconds the subscriber got %v", s.lost)
	}
}

func TestActorIsIdleWithoutSubscribers(t *testing.T) {
	s := newScriptedCluster()
	c, _ := s.subscribe(time.Second)
	c.Close()
	s.run(linger + time.Second)
	s.sent = 0
	s.run(time.Minute)
	if s.sent > 0 || s.actor.ticking {
		t.Errorf("an idle actor sent %d messages; timer set: %t", s.sent, s.actor.ticking)
	}
}
