package router

import (
	"log/slog"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A harness runs one actor. The test reads what the actor sends, answers it, and lets time
// pass.
type harness struct {
	testing.TB
	actorstest.Context
	actor   *Actor
	rand    uint64
	stopped bool
}

var self = actors.Ref{Node: actors.ClientBit | 9, Name: "client/9"}

const day = raft.Stamp(24 * time.Hour)

// testMap is of a cluster of three nodes that all hold its only partition, led by
// node 1.
func testMap() wire.ClusterMap {
	return wire.ClusterMap{
		Map: ring.Map{
			Cluster: 7, Epoch: 1,
			Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}},
			Owners:  [][]ring.NodeID{{1, 2, 3}},
		},
		Leaders: []ring.NodeID{1},
		Stamp:   100 * day,
	}
}

// newHarness returns a harness whose actor knows the map.
func newHarness(t testing.TB, c ActorConfig) *harness {
	s := newHarnessWithoutMap(t, c)
	s.deliver(1, testMap())
	s.Sent = nil
	return s
}

// newHarnessWithoutMap returns a harness whose actor has only been started.
func newHarnessWithoutMap(t testing.TB, c ActorConfig) *harness {
	c.Contacts = []actors.NodeID{1, 2}
	s := &harness{TB: t, Context: actorstest.Context{Ref: self, Time: time.Hour}, actor: NewActor(c), rand: 42}
	s.deliver(self.Node, actors.Started{})
	return s
}

func (s *harness) Rand() uint64 {
	s.rand = s.rand*6364136223846793005 + 1442695040888963407
	return s.rand ^ s.rand>>29
}
func (s *harness) Log() *slog.Logger { return s.Context.Log() } // not that of testing.TB

func (s *harness) After(d time.Duration, m actors.Message) func() {
	if d <= 0 {
		s.Fatalf("a timer of %v", d)
	}
	return s.Context.After(d, m)
}
func (s *harness) Stop(actors.Ref) { s.stopped = true }
func (s *harness) Halt(err error)  { s.Fatal(err) }

// deliver hands the actor one message and flushes it.
func (s *harness) deliver(from actors.NodeID, m actors.Message) {
	s.actor.Receive(s, actors.Ref{Node: from, Name: "x"}, m)
	s.actor.Flush(s)
}

// submit begins calls and returns them.
func (s *harness) submit(calls ...*Call) []*Call {
	s.deliver(self.Node, Submit{calls})
	return calls
}

// pass lets time pass.
func (s *harness) pass(d time.Duration) {
	s.Pass(d, func(m actors.Message) {
		if others, _ := s.Timers(); others > 0 {
			s.Fatalf("%d other timers run", others)
		}
		s.deliver(self.Node, m)
	})
}

// A sentRequest is what the actor sent to a peer.
type sentRequest struct {
	to actors.NodeID
	message.Request
	store.Command
}

// requests returns what was sent to peers since it was last asked, and forgets
// probes and everything else.
func (s *harness) requests() (list []sentRequest) {
	s.Helper()
	for _, m := range s.Sent {
		if q, ok := m.Message.(message.Request); ok && !isProbe(q) {
			command, err := store.DecodeCommand(q.Body)
			if err != nil {
				s.Fatal(err)
			}
			list = append(list, sentRequest{m.To.Node, q, command})
		}
	}
	s.Sent = nil
	return list
}

func isProbe(q message.Request) bool { return q.Reached == 1 && len(q.Body) == 0 }

// request returns the one request that was sent since requests were last asked for.
func (s *harness) request() sentRequest {
	s.Helper()
	list := s.requests()
	if len(list) != 1 {
		s.Fatalf("%d requests were sent, not one: %v", len(list), list)
	}
	return list[0]
}

// quiet fails the test if a request was sent.
func (s *harness) quiet() {
	s.Helper()
	if list := s.requests(); len(list) > 0 {
		s.Fatalf("sent %v", list)
	}
}

// apply answers a request as a store would that applied it.
func (s *harness) apply(q sentRequest) {
	results := make([]store.Result, len(q.Ops))
	for i := range results {
		results[i].Code = store.OK
	}
	s.verdict(q, q.Seen+1, store.Reply{Verdict: store.Applied, Results: results})
}

// verdict answers a request with what a store said at a stamp.
func (s *harness) verdict(q sentRequest, at raft.Stamp, r store.Reply) {
	s.deliver(q.to, message.Response{ID: q.ID, Outcome: message.Done, Body: r.AppendTo(nil), Stamp: at})
}

// turnDown answers a request with another outcome than Done.
func (s *harness) turnDown(q sentRequest, o message.Outcome, hint raft.ID) {
	s.deliver(q.to, message.Response{ID: q.ID, Outcome: o, Leader: hint, Body: []byte("because")})
}

// lead answers a search: this node leads.
func (s *harness) lead(search []sentRequest, leader actors.NodeID) {
	s.Helper()
	for _, q := range search {
		if len(q.Ops) > 0 || !q.Read {
			s.Fatalf("%v is no search", q)
		}
		if q.to == leader {
			s.verdict(q, q.Seen, store.Reply{Verdict: store.Applied})
			return
		}
	}
	s.Fatalf("node %v was not asked", leader)
}

func put(key string) *Call { return &Call{Ops: []store.Op{{Kind: store.Put, Key: []byte(key)}}} }
func get(key string) *Call { return &Call{Ops: []store.Op{{Kind: store.Get, Key: []byte(key)}}} }

// done reports whether the actor is through with a call.
func done(c *Call) bool { return c.actor == nil }

// codeOf returns the code a call ended with, zero for success.
func codeOf(t testing.TB, c *Call) Code {
	t.Helper()
	if !done(c) {
		t.Fatal("the call is not over")
	}
	if c.Err == nil {
		return 0
	}
	return c.Err.(*Error).Code
}
