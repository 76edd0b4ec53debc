package router

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// mapRequests counts the requests for the map and forgets what else was sent.
func (s *harness) mapRequests() int { return len(s.askedForMap()) }

func TestMapIsRequestedWhenSearchFails(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.NotLeader, raft.None)
	if s.mapRequests() != 0 {
		t.Error("the map was asked for before the first round was over")
	}
	s.pass(time.Second)
	if n := s.mapRequests(); n == 0 || n > 10 {
		t.Errorf("the map was asked for %d times in a second", n)
	}
}

func TestMapIsRequestedForAnUnknownPartition(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(&Call{Ops: []store.Op{{Kind: store.Size}}, Partition: 7})[0]
	s.pass(time.Minute)
	if n := s.mapRequests(); c.Err == nil || n != 1 {
		t.Errorf("the call returned %v and caused %d requests for the map, want an error and one request", c.Err, n)
	}
}

func TestNewMapMovesReplicas(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	c := s.submit(put("k"))[0]
	s.turnDown(s.request(), message.NotLeader, raft.None)
	s.requests()
	m := testMap()
	m.Epoch, m.Owners = 2, [][]ring.NodeID{{2, 4}}
	m.Members = append(m.Members, ring.Member{ID: 4})
	s.deliver(3, m)
	s.pass(time.Second)
	s.lead(s.requests(), 4)
	s.apply(s.request())
	if codeOf(t, c) != 0 {
		t.Error(c.Err)
	}
}

func TestOutdatedStaticMapDoesNotNarrowASearch(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.NotLeader, raft.None)
	m := testMap()
	m.Owners = [][]ring.NodeID{{1}}
	s.deliver(2, m)
	s.requests()
	s.pass(s.actor.config.Silence / 2) // later rounds also send requests through nodes without a replica
	if !slices.ContainsFunc(s.requests(), func(q sentRequest) bool { return q.to == 3 }) {
		t.Error("the search no longer asks node 3")
	}
}

func TestOnlyReplicasChangeOwnersOfStaticMap(t *testing.T) {
	var known wire.ClusterMap
	s := newHarness(t, ActorConfig{Home: 1, OnMap: func(m wire.ClusterMap) { known = m }})
	for _, row := range []struct {
		from       actors.NodeID
		says, want []ring.NodeID
	}{
		{1, []ring.NodeID{2}, []ring.NodeID{2}},       // it was removed
		{3, []ring.NodeID{1, 2}, []ring.NodeID{2}},    // it holds no replica, and has missed the change
		{3, []ring.NodeID{2, 3}, []ring.NodeID{2, 3}}, // it was added
		{1, []ring.NodeID{2}, []ring.NodeID{2, 3}},
	} {
		m := testMap()
		m.Owners = [][]ring.NodeID{row.says}
		s.deliver(row.from, m)
		if got := known.Owners[0]; !slices.Equal(got, row.want) {
			t.Errorf("node %d reports %v: got %v, want %v", row.from, row.says, got, row.want)
		}
	}
}

func TestMapIsRefreshedOnlyWithCalls(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.pass(time.Hour)
	if s.mapRequests() != 0 {
		t.Error("an idle client asks for the map")
	}
	s.submit(get("k"))
	if s.mapRequests() != 1 {
		t.Error("with a call, an old map is not refreshed")
	}
}

// Clocks may be wrong: only a session that begins needs the time of day, and the newest map
// knows best.
func TestSessionIsBornAtStampOfMap(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	for _, stamp := range []raft.Stamp{9000 * day, 200 * day} {
		m := testMap()
		m.Stamp = stamp
		s.deliver(2, m)
	}
	s.submit(get("k"))
	if q := s.request(); q.Seen != 0 {
		t.Errorf("a read carries %d, which no answer did", q.Seen)
	}
	s.submit(put("k"))
	if q := s.request(); q.Session.Born != uint64(200*day) || q.Seen != 200*day {
		t.Errorf("born at %d, having seen %d", q.Session.Born, q.Seen)
	}
}

func TestOldAndForeignMaps(t *testing.T) {
	adopted := 0
	s := newHarnessWithoutMap(t, ActorConfig{OnMap: func(wire.ClusterMap) { adopted++ }})
	current, old, foreign, other := testMap(), testMap(), testMap(), testMap()
	current.Epoch, old.Epoch, foreign.Epoch, other.Epoch = 5, 4, 6, 6
	foreign.Cluster = 8
	other.Owners, other.Leaders = append(other.Owners, []ring.NodeID{1}), []ring.NodeID{1, 1}
	for _, m := range []wire.ClusterMap{current, old, foreign, other, current} {
		s.deliver(1, m)
	}
	if adopted != 2 || s.actor.maps.current.Epoch != 5 || len(s.actor.partitions) != 1 {
		t.Errorf("adopted %d maps, the last of epoch %d", adopted, s.actor.maps.current.Epoch)
	}
}

func TestAnswersCountMoreThanLeadersOfMap(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.turnDown(s.request(), message.NotLeader, 2)
	s.apply(s.request())
	s.deliver(3, testMap()) // still says 1
	s.submit(put("k"))
	if q := s.request(); q.to != 2 {
		t.Errorf("sent to node %v", q.to)
	}
}

func TestCallsWithoutKey(t *testing.T) {
	s := newHarnessWithoutMap(t, ActorConfig{})
	m := testMap()
	m.Owners, m.Leaders = [][]ring.NodeID{{1}, {2}}, []ring.NodeID{1, 2}
	s.deliver(1, m)
	for _, kind := range []store.Kind{store.Scan, store.Size} {
		s.submit(&Call{Ops: []store.Op{{Kind: kind}}, Partition: 1})
		if q := s.request(); q.to != 2 {
			t.Errorf("%v went to node %v", kind, q.to)
		}
	}
}

func TestAttachedClientPollsForLeaders(t *testing.T) {
	var known wire.ClusterMap
	s := newHarnessWithoutMap(t, ActorConfig{Home: 1, OnMap: func(m wire.ClusterMap) { known = m }})
	m := testMap()
	m.Members = append(m.Members, ring.Member{ID: 4})
	m.Owners = [][]ring.NodeID{{1, 2, 3}, {2, 3, 4}}
	m.Leaders = []ring.NodeID{0, 0}
	s.deliver(1, m)
	s.Sent = nil
	s.pass(10 * time.Second)
	asked := map[actors.NodeID]int{}
	for _, sent := range s.Sent {
		if sent.Message == (wire.MapRequest{}) {
			asked[sent.To.Node]++
		}
	}
	if asked[1] < 20 || asked[2]+asked[3]+asked[4] < 5 {
		t.Errorf("in ten seconds without a call the nodes were asked %v times", asked)
	}
	for _, row := range []struct {
		from       actors.NodeID
		says, want [2]ring.NodeID
	}{
		{1, [2]ring.NodeID{1, 2}, [2]ring.NodeID{1, 0}}, // it does not hold the second
		{2, [2]ring.NodeID{2, 3}, [2]ring.NodeID{1, 3}}, // our own node knows the first
		{1, [2]ring.NodeID{3, 0}, [2]ring.NodeID{3, 3}},
		{4, [2]ring.NodeID{4, 4}, [2]ring.NodeID{3, 4}},
	} {
		m.Leaders = row.says[:]
		s.deliver(row.from, m)
		if got := [2]ring.NodeID(known.Leaders); got != row.want {
			t.Errorf("node %d says %v: %v, want %v", row.from, row.says, got, row.want)
		}
	}
}

// Node 1 runs the client and holds only the first partition. Node 2 leads both partitions.
func TestLeaderOverrulesReplicaThatKnowsNone(t *testing.T) {
	for name, c := range map[string]struct {
		partition int
		replica   actors.NodeID
	}{"own node": {0, 1}, "other node": {1, 3}} {
		t.Run(name, func(t *testing.T) {
			var known wire.ClusterMap
			s := newHarnessWithoutMap(t, ActorConfig{Home: 1, OnMap: func(m wire.ClusterMap) { known = m }})
			m := testMap()
			m.Members = append(m.Members, ring.Member{ID: 4})
			m.Owners = [][]ring.NodeID{{1, 2, 4}, {2, 3, 4}}
			report := func(from actors.NodeID, leader, want ring.NodeID, wantAsked ...actors.NodeID) {
				t.Helper()
				s.Sent = nil
				m.Leaders = []ring.NodeID{2, 2}
				m.Leaders[c.partition] = leader
				s.deliver(from, m)
				if got, asked := known.Leaders[c.partition], s.askedForMap(); got != want || !slices.Equal(asked, wantAsked) {
					t.Errorf("got the leader %d and requests to %v, want %d and %v", got, asked, want, wantAsked)
				}
			}
			interval := s.actor.config.Survey
			report(c.replica, 2, 2)
			report(c.replica, 0, 0, 2) // the leader may have crashed
			report(2, 2, 2)
			report(c.replica, 0, 2) // one request per interval
			s.pass(2 * interval)
			report(c.replica, 0, 2, 2)
			s.pass(2 * interval)
			report(c.replica, 0, 0, 2) // the leader has stopped answering
			report(2, 2, 2)
			report(c.replica, 4, 4) // a new leader counts at once
			s.pass(2 * interval)
			report(c.replica, 0, 0, 4)
		})
	}
}

// askedForMap lists the nodes that were asked for the map, and forgets what was sent.
func (s *harness) askedForMap() (nodes []actors.NodeID) {
	for _, m := range s.Sent {
		if m.Message == (wire.MapRequest{}) {
			nodes = append(nodes, m.To.Node)
		}
	}
	s.Sent = nil
	return nodes
}

func TestChangingMembers(t *testing.T) {
	start := func(t *testing.T, c ActorConfig, m wire.ClusterMap) *harness {
		s := newHarness(t, c)
		s.deliver(1, m)
		return s
	}
	t.Run("search asks all holders", func(t *testing.T) {
		m := elasticMap(2, 1, 2, 3)
		m.Owners, m.Moves = [][]ring.NodeID{{1}}, []ring.Move{{To: []ring.NodeID{2}, Via: []ring.NodeID{3}}}
		s := start(t, ActorConfig{}, m)
		s.submit(put("k"))
		s.turnDown(s.request(), message.NotLeader, raft.None)
		if asked := s.requests(); len(asked) != 3 {
			t.Errorf("the search is %v", asked)
		}
	})
	t.Run("hint at a new node", func(t *testing.T) {
		s := start(t, ActorConfig{}, elasticMap(2, 1, 2, 3))
		s.submit(put("a"), put("b"))
		for _, q := range s.requests() {
			s.turnDown(q, message.NotLeader, 4)
		}
		if asked := s.askedForMap(); !slices.Equal(asked, []actors.NodeID{1}) {
			t.Errorf("asked %v for the map", asked)
		}
	})
	t.Run("call lost in a quick restart", func(t *testing.T) {
		s := start(t, ActorConfig{}, elasticMap(2, 1, 2, 3))
		s.submit(put("lost"), put("refused"), put("on its way"))
		s.turnDown(s.requests()[1], message.NotLeader, 2)
		if again := s.requests(); len(again) != 2 || again[0].to != 2 || string(again[0].Ops[0].Key) != "lost" {
			t.Errorf("sent again: %v", again)
		}
	})
	t.Run("status of a later epoch", func(t *testing.T) {
		s := start(t, ActorConfig{}, elasticMap(2, 1, 2, 3))
		s.deliver(2, wire.NodeStatus{Epoch: 2})
		s.deliver(3, wire.NodeStatus{Epoch: 3})
		if asked := s.askedForMap(); !slices.Equal(asked, []actors.NodeID{3}) {
			t.Errorf("asked %v for the map", asked)
		}
	})
	t.Run("leader was removed", func(t *testing.T) {
		s := start(t, ActorConfig{}, elasticMap(2, 2, 3, 4))
		s.submit(put("k"))
		if q := s.request(); q.to != 2 {
			t.Errorf("sent to node %v", q.to)
		}
	})
	t.Run("members that are down are asked last", func(t *testing.T) {
		m := elasticMap(2, 4, 5, 6)
		m.Members[0].Down, m.Members[1].Down = true, true
		s := start(t, ActorConfig{}, m)
		s.submit(put("k"))
		s.pass(time.Minute)
		if asked := s.askedForMap(); asked[0] != 6 || asked[1] != 6 || !slices.Contains(asked, 4) {
			t.Errorf("asked %v for the map", asked)
		}
	})
	t.Run("silence outlasts short calls", func(t *testing.T) {
		silences := 0
		s := start(t, ActorConfig{Timeout: 50 * time.Millisecond, OnSilence: func(actors.Ref) { silences++ }}, elasticMap(2, 4, 5, 6))
		for range silentRequests + 1 {
			s.pass(time.Minute)
			s.submit(put("k"))
		}
		if asked := s.askedForMap(); silences != 1 || !slices.Contains(asked, 1) {
			t.Errorf("told of silence %d times, and asked %v for the map", silences, asked)
		}
	})
}

// Other nodes send their maps as the directory group has recorded them.
func TestMapOfAnotherNodeKeepsAdvertisedAddresses(t *testing.T) {
	const address = "127.0.0.1:7401"
	var latest wire.ClusterMap
	s := newHarness(t, ActorConfig{
		Home:  1,
		OnMap: func(m wire.ClusterMap) { latest = m },
		MapForClients: func(m ring.Map) ring.Map {
			m.Members = slices.Clone(m.Members)
			m.Members[1].Standalone = address
			return m
		},
	})
	m := testMap()
	m.Epoch = 2
	s.deliver(3, m)
	if got := latest.Members[1].Standalone; latest.Epoch != 2 || got != address {
		t.Errorf("map %d has the address %q, want map 2 with %q", latest.Epoch, got, address)
	}
}
