package peer_test

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// kindsTo lists what was sent to the replica on a node since the last call of take.
func kindsTo(node actors.NodeID, sent []actorstest.Sent) (kinds []raft.MessageKind) {
	for _, e := range sent {
		if m, is := e.Message.(raft.Message); is && e.To.Node == node {
			kinds = append(kinds, m.Kind)
		}
	}
	return kinds
}

func TestMessagesToUnmetNodes(t *testing.T) {
	ask := from(3, raft.Message{Kind: raft.RequestPreVote, Term: 1})
	heartbeatOf2 := from(2, raft.Message{Kind: raft.Heartbeat, Term: 3, Round: 1})
	for _, test := range []struct {
		name   string
		happen func(s *stage)
		want   []raft.MessageKind // what replica 3 gets when its node is met
	}{
		{"nothing", func(*stage) {}, nil},
		{"a request", func(s *stage) { s.pass(2 * election) }, []raft.MessageKind{raft.RequestPreVote}},
		{"a request that is over", func(s *stage) { s.pass(2 * election); s.turn(heartbeatOf2) }, nil},
		{"a refusal", func(s *stage) { s.turn(ask) }, []raft.MessageKind{raft.RefusePreVote}},
		{"a refusal, and more after it", func(s *stage) { s.turn(ask); s.turn(ask); s.turn(heartbeatOf2) },
			[]raft.MessageKind{raft.RefusePreVote}},
		{"a heartbeat", func(s *stage) { s.elect(); s.pass(election / 2) },
			[]raft.MessageKind{raft.Heartbeat, raft.AppendEntries}},
		{"a heartbeat of a leadership that is over", func(s *stage) {
			s.elect()
			s.pass(election * 6 / 5) // without an answer
			if r := s.raft(); r.Role != raft.Follower {
				s.t.Fatalf("it is a %v", r.Role)
			}
		}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := startWith(t, raft.State{Vote: raft.Vote{Term: 2}}, func(c *peer.Config) { c.Unmet = []actors.NodeID{3} }, 1, 2, 3)
			test.happen(s)
			if got := kindsTo(3, s.Sent); len(got) > 0 {
				t.Fatalf("before it was met node 3 was sent %v", got)
			}
			s.Sent = nil
			s.turn(peer.NodeLiveness{Node: 3})
			if got := kindsTo(3, s.Sent); !slices.Equal(got, test.want) {
				t.Errorf("when it was met node 3 was sent %v, want %v", got, test.want)
			}
		})
	}
}

// A node that is not in this node's map yet cannot have recorded this node's new process either.
func TestMessagesToUnknownNodes(t *testing.T) {
	s := startWith(t, raft.State{Vote: raft.Vote{Term: 2}}, func(c *peer.Config) { c.Members = []actors.NodeID{1, 2} }, 1, 2, 3)
	s.pass(2 * election)
	s.turn(peer.MapChanged{Members: []actors.NodeID{1, 2, 3}, Unmet: []actors.NodeID{3}})
	if got := kindsTo(3, s.Sent); len(got) > 0 {
		t.Fatalf("before it was met node 3 was sent %v", got)
	}
	s.turn(peer.NodeLiveness{Node: 3})
	if got := kindsTo(3, s.Sent); !slices.Equal(got, []raft.MessageKind{raft.RequestPreVote}) {
		t.Errorf("when it was met node 3 was sent %v", got)
	}
}

func TestOnlyVoterServesMetNodesAndClients(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Gated, c.Unmet = true, []actors.NodeID{operator.Node} }, 1)
	s.elect()
	s.take()
	s.exchange("1 NotLeader 2 Done y@2", post{operator, command(1, "x")}, command(2, "y"))
	s.exchange("3 Done x@3", peer.NodeLiveness{Node: operator.Node}, post{operator, command(3, "x")})
}

func TestUnknownLevelAppliesEntriesOnlyFromMetNodes(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.LevelUnknown, c.Unmet = true, []actors.NodeID{2} }, 1, 2, 3)
	entries := from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: []raft.Entry{word(1, 1, "w1")}, Commit: 1})
	s.turn(entries)
	s.saved()
	before := s.raft().Delivered
	s.turn(peer.NodeLiveness{Node: 2}, entries)
	s.saved()
	if after := s.raft().Delivered; before != 0 || after != 1 {
		t.Errorf("applied %d entries while the leader was unmet, and %d afterwards", before, after)
	}
}
