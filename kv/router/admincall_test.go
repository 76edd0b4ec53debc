package router

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// elasticMap is of a cluster whose nodes all hold the directory and its only partition, led by the first.
func elasticMap(epoch uint64, nodes ...ring.NodeID) wire.ClusterMap {
	m := testMap()
	m.Epoch, m.Members, m.NextID = epoch, nil, slices.Max(nodes)+1
	for _, id := range nodes {
		m.Members = append(m.Members, ring.Member{ID: id})
	}
	m.Owners, m.DirectoryOwners, m.DirectoryFounders, m.Leaders = [][]ring.NodeID{nodes}, nodes, nodes, nodes[:1]
	m.Replicas, m.Settings = len(nodes), ring.Settings{Replicas: len(nodes), Grace: time.Minute}
	return m
}

// startAdmin begins a call to a cluster of three nodes.
func startAdmin(t *testing.T, epoch uint64, command directory.Command) (*harness, *AdminCall) {
	s := newHarness(t, ActorConfig{})
	s.deliver(1, elasticMap(epoch, 1, 2, 3))
	ended := 0
	c := &AdminCall{Command: command, Done: func(*AdminCall) { ended++ }}
	s.deliver(self.Node, c)
	t.Cleanup(func() {
		if held := s.actor.holdings().Requests; ended != 1 || held > 0 {
			t.Errorf("the call ended %d times, and left %d requests", ended, held)
		}
	})
	return s, c
}

// answerAdmin answers the last request to the directory at a node.
func (s *harness) answerAdmin(node actors.NodeID, o message.Outcome, reply directory.Reply) {
	s.Helper()
	for _, sent := range slices.Backward(s.Sent) {
		if sent.To == directoryAt(node) {
			s.deliver(node, message.Response{ID: sent.Message.(message.Request).ID, Outcome: o, Body: reply.AppendTo(nil)})
			return
		}
	}
	s.Fatalf("node %v was not asked", node)
}

// commandsSent lists the nodes that were sent a command.
func (s *harness) commandsSent() (to []actors.NodeID) {
	for _, sent := range s.Sent {
		if q, ok := sent.Message.(message.Request); ok && !q.Read {
			to = append(to, sent.To.Node)
		}
	}
	return to
}

func TestAdminCall(t *testing.T) {
	drain := directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{3}}
	refusal := directory.Reply{Refusal: &directory.Refusal{Code: directory.TryAgain, Reason: "not now"}}
	answer := func(s *harness, nodes ...actors.NodeID) {
		for _, node := range nodes {
			s.answerAdmin(node, message.Done, directory.Reply{Map: elasticMap(9, 1, 2, 3).Map})
		}
	}
	for _, c := range []struct {
		name    string
		epoch   uint64
		command directory.Command
		script  func(*harness, *AdminCall)
		sentTo  []actors.NodeID
		errs    []error
	}{
		{"read", 2, directory.Command{}, func(s *harness, _ *AdminCall) { answer(s, 2) }, nil, nil},
		{"two nodes answer the read", 2, drain, func(s *harness, _ *AdminCall) { answer(s, 2, 1, 2) }, []actors.NodeID{2}, nil},
		{"leader changes", 2, drain, func(s *harness, _ *AdminCall) {
			answer(s, 2)
			s.answerAdmin(2, message.Unknown, directory.Reply{})
			s.pass(100 * time.Millisecond)
			answer(s, 3, 3)
		}, []actors.NodeID{2, 3}, nil},
		{"reply is lost", 2, drain, func(s *harness, _ *AdminCall) {
			answer(s, 2)
			s.pass(2 * time.Second)
			answer(s, 2, 2)
		}, []actors.NodeID{2, 2}, nil},
		{"directory has moved", 2, drain, func(s *harness, _ *AdminCall) {
			s.pass(time.Second)
			if s.mapRequests() > 1 {
				s.deliver(1, elasticMap(3, 4, 5, 6))
			}
			s.pass(time.Second)
			answer(s, 5, 5)
		}, []actors.NodeID{5}, nil},
		{"upgrade", 1, directory.Command{Kind: directory.Upgrade, Nodes: drain.Nodes},
			func(s *harness, _ *AdminCall) { answer(s, 2) }, []actors.NodeID{1, 2}, nil},
		{"not started", 1, drain, func(s *harness, _ *AdminCall) { s.answerAdmin(1, message.Done, refusal) },
			nil, []error{ErrUnavailable, ErrNoDirectory}},
		{"no majority", 2, drain, func(s *harness, _ *AdminCall) { s.answerAdmin(1, message.NotLeader, directory.Reply{}) },
			nil, []error{ErrUnavailable, ErrDirectoryDown}},
		{"no reply", 2, drain, func(s *harness, _ *AdminCall) { answer(s, 1) }, []actors.NodeID{1}, []error{ErrUnknown}},
		{"canceled", 2, drain, func(s *harness, c *AdminCall) {
			s.deliver(self.Node, cancelAdmin{c, context.Canceled})
			s.deliver(self.Node, cancelAdmin{c, nil})
		}, nil, []error{ErrUnavailable, context.Canceled}},
		{"closed", 2, drain, func(s *harness, _ *AdminCall) { s.deliver(self.Node, Shut{}) }, nil, []error{ErrClosed}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, call := startAdmin(t, c.epoch, c.command)
			c.script(s, call)
			s.pass(time.Minute)
			if got := s.commandsSent(); !slices.Equal(got, c.sentTo) {
				t.Errorf("the command went to %v, want %v", got, c.sentTo)
			}
			for _, want := range c.errs {
				if !errors.Is(call.Err, want) {
					t.Errorf("the error is %v, want %v", call.Err, want)
				}
			}
			if c.errs == nil && (call.Err != nil || call.Map.Epoch != 9 || s.actor.maps.current.Epoch != 9) {
				t.Errorf("%v, epoch %d, and the client has %d", call.Err, call.Map.Epoch, s.actor.maps.current.Epoch)
			}
		})
	}
	t.Run("refused", func(t *testing.T) {
		s, call := startAdmin(t, 2, drain)
		answer(s, 1)
		s.answerAdmin(1, message.Done, refusal)
		if got, ok := errors.AsType[*directory.Refusal](call.Err); !ok || *got != *refusal.Refusal {
			t.Errorf("the error is %v", call.Err)
		}
	})
}
