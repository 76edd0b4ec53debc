package admin_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// nodes holds the status of each node in a cluster of three. Two partitions are on all nodes, and a third is only on
// node 1. A node that is missing from the map does not answer.
type nodes map[actors.NodeID]wire.NodeStatus

func (nodes) Map() wire.ClusterMap {
	return wire.ClusterMap{Map: ring.Map{Owners: [][]ring.NodeID{{1, 2, 3}, {2, 1, 3}, {1}}}}
}

func (n nodes) Status(_ context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	s, up := n[id]
	if !up {
		return s, errors.New("no answer")
	}
	return s, nil
}

// replica returns the status of a replica that has saved, committed and applied its log up to the given index.
func replica(partition int, role raft.Role, leader raft.ID, applied raft.Index) message.Status {
	return message.Status{Group: wire.Group(partition), Raft: raft.Status{
		Role: role, Leader: leader, Last: applied, Commit: applied, Delivered: applied, Durable: applied,
	}}
}

// sound returns the nodes of a healthy cluster.
func sound() nodes {
	return nodes{
		1: {ID: 1, Recovered: true, Replicas: []message.Status{
			replica(0, raft.Leader, 1, 10), replica(1, raft.Follower, 2, 10), replica(2, raft.Leader, 1, 5)}},
		2: {ID: 2, Recovered: true, Replicas: []message.Status{replica(0, raft.Follower, 1, 10), replica(1, raft.Leader, 2, 10)}},
	}
}

func TestWhatKeepsANodeFromBeingReady(t *testing.T) {
	for _, c := range []struct {
		name string
		// first changes the nodes before the first check, and later changes them before the second check.
		first, later func(all nodes, self *wire.NodeStatus)
		want         string // the problems that the second check reports; empty if the node is ready
	}{
		{name: "nothing"},
		{name: "silence", later: func(all nodes, _ *wire.NodeStatus) { delete(all, 1) }, want: "the node is not responding"},
		{name: "its end", later: func(_ nodes, s *wire.NodeStatus) { s.Leaving = true }, want: "the node is shutting down"},
		{name: "its journal", first: func(_ nodes, s *wire.NodeStatus) { s.Recovered = false }, want: "the node is reading its journal"},
		{name: "its disk", later: func(_ nodes, s *wire.NodeStatus) { s.Stuck = true }, want: "the disk is not responding"},
		{name: "a leader that is ahead", first: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Raft.Delivered = 9 },
			want: "partition 1: the replica has not caught up with its leader"},
		{name: "a snapshot that is not saved yet", first: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Raft.Durable = 4 },
			want: "partition 1: the replica has not caught up with its leader"},
		{name: "an election at the start", first: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Raft.Leader = raft.None },
			want: "partition 1: no leader is known"},
		{name: "an election later", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Raft.Leader = raft.None }},
		{name: "a leader that cannot commit", first: func(_ nodes, s *wire.NodeStatus) { s.Replicas[0].Raft.Last = 11 },
			want: "partition 0: the replica has not caught up with its leader"},
		{name: "a new leader that does not know what is committed", first: func(all nodes, s *wire.NodeStatus) {
			all[2].Replicas[1].Raft.Commit, s.Replicas[1].Raft.Delivered = 4, 4
		}, want: "partition 1: the replica has not caught up with its leader"},
		{name: "entries that a later leader has cut", first: func(_ nodes, s *wire.NodeStatus) { s.Replicas[0].Raft.Last = 99 },
			later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[0].Raft.Last, s.Replicas[0].Raft.Vote.Term = 10, 2 }},
		{name: "new entries", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Raft.Delivered = 3 }},
		{name: "the loss of all others", later: func(all nodes, s *wire.NodeStatus) {
			delete(all, 2)
			s.Replicas[0].Raft.Leader, s.Replicas[1].Raft.Leader = raft.None, raft.None
		}},
		{name: "damage", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[0].Raft.Damaged = true },
			want: "partition 0: the replica is damaged and is being repaired"},
		{name: "damage that nobody repairs", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[2].Raft.Damaged = true }},
		{name: "a replica that gave up", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas[1].Stopped = "astray" },
			want: "partition 1: the replica is not running: astray"},
		{name: "a replica that is missing", later: func(_ nodes, s *wire.NodeStatus) { s.Replicas = s.Replicas[:2] },
			want: "partition 2: the replica is not responding"},
		{name: "leaders that it has met before", first: func(all nodes, s *wire.NodeStatus) {
			delete(all, 2)
			s.CaughtUp = true
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := sound()
			change := func(how func(nodes, *wire.NodeStatus)) {
				if how == nil {
					return
				}
				s := all[1]
				how(all, &s)
				if len(all[1].Replicas) > 0 { // unless the case has removed node 1
					all[1] = s
				}
			}
			r := admin.NewReadiness(all, 1)
			change(c.first)
			r.Check(t.Context())
			change(c.later)
			_, missing, _ := r.Check(t.Context())
			if got := strings.Join(missing, "; "); got != c.want {
				t.Errorf("missing: %q, want %q", got, c.want)
			}
		})
	}
}

// A restarted node is not ready until it has caught up again.
func TestReadinessResetsAtRestart(t *testing.T) {
	all := sound()
	r := admin.NewReadiness(all, 1)
	r.Check(t.Context())
	all[1] = wire.NodeStatus{ID: 1}
	r.Check(t.Context())
	all[1] = wire.NodeStatus{ID: 1, Recovered: true, Replicas: []message.Status{
		replica(0, raft.Follower, 2, 10), replica(1, raft.Follower, 2, 9), replica(2, raft.Leader, 1, 5)}}
	if _, missing, _ := r.Check(t.Context()); len(missing) == 0 {
		t.Error("it is ready without what it missed")
	}
}

// An elastic is a healthy cluster with a directory group, which node 2 leads.
type elastic struct {
	nodes
	m ring.Map
}

func (e *elastic) Map() wire.ClusterMap { return wire.ClusterMap{Map: e.m} }

func newElastic() *elastic {
	e := &elastic{sound(), nodes{}.Map().Map}
	e.m.Epoch, e.m.DirectoryOwners, e.m.Members = 2, []ring.NodeID{2, 1, 3}, []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}
	for id, role := range map[actors.NodeID]raft.Role{1: raft.Follower, 2: raft.Leader} {
		s := e.nodes[id]
		s.Directory = replica(ring.Directory, role, 2, 10)
		e.nodes[id] = s
	}
	return e
}

func TestReadinessWithDirectory(t *testing.T) {
	type step = func(*ring.Map, *wire.NodeStatus)
	same := func(*ring.Map, *wire.NodeStatus) {}
	drop := func(_ *ring.Map, s *wire.NodeStatus) { s.Replicas = s.Replicas[:2] }
	empty := func(m *ring.Map, s *wire.NodeStatus) {
		m.Owners, m.DirectoryOwners = [][]ring.NodeID{{2}}, []ring.NodeID{2}
		s.Replicas, s.Directory, s.Hearings = nil, message.Status{}, []wire.Hearing{{Node: 2, Silent: true}}
	}
	arrive := func(voters ...raft.ID) step {
		return func(m *ring.Map, s *wire.NodeStatus) {
			m.Owners[1], m.Moves = []ring.NodeID{2}, []ring.Move{{Partition: 1, To: []ring.NodeID{2, 1}}}
			s.Replicas[1].Raft.Delivered, s.Replicas[1].Raft.Configuration.Voters = 1, voters
		}
	}
	for _, c := range []struct {
		name  string
		steps []step // each is followed by a check
		want  string // the problems that the last check reports
	}{
		{"directory is behind", []step{func(_ *ring.Map, s *wire.NodeStatus) { s.Directory.Raft.Delivered = 9 }},
			"the directory group: the replica has not caught up with its leader"},
		{"directory has not started", []step{func(m *ring.Map, s *wire.NodeStatus) { m.Epoch, s.Directory = 1, message.Status{} }}, ""},
		{"joining", []step{func(m *ring.Map, _ *wire.NodeStatus) { m.Members[0].State = ring.Joining }}, "the node is joining the cluster"},
		{"empty and cut off", []step{empty}, "the node holds no replicas and cannot reach any node that does"},
		{"empty", []step{empty, func(_ *ring.Map, s *wire.NodeStatus) { s.Hearings[0].Silent = false }}, ""},
		{"learner at the start", []step{arrive(2)}, ""},
		{"new voter at the start", []step{arrive(1, 2)}, "partition 1: the replica has not caught up with its leader"},
		{"new voter later", []step{arrive(2), arrive(1, 2)}, ""},
		{"replica leaves before the map says so", []step{same, drop}, ""},
		{"replica has left", []step{same, drop, func(m *ring.Map, _ *wire.NodeStatus) {
			m.Epoch, m.Moves = 3, []ring.Move{{Partition: 2, To: []ring.NodeID{2}}}
		}, same}, ""},
		{"older map than the node's", []step{func(_ *ring.Map, s *wire.NodeStatus) { s.Epoch = 3 }}, "the cluster map is out of date"},
		{"replica stays missing", []step{same, drop, same}, "partition 2: the replica is not responding"},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newElastic()
			r := admin.NewReadiness(e, 1)
			var problems []string
			for _, change := range c.steps {
				s := e.nodes[1]
				change(&e.m, &s)
				e.nodes[1] = s
				_, problems, _ = r.Check(t.Context())
			}
			if got := strings.Join(problems, "; "); got != c.want {
				t.Errorf("problems: %q, want %q", got, c.want)
			}
		})
	}
}

// pausedOnce delays one answer, like a process that is paused during a poll.
type pausedOnce struct {
	nodes
	paused atomic.Bool
}

func (p *pausedOnce) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	if !p.paused.Swap(true) {
		time.Sleep(1500 * time.Millisecond)
	}
	return p.nodes.Status(ctx, id)
}

func TestMonitorStaysCurrentAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := admin.StartMonitor(&pausedOnce{nodes: sound()}, 1, func() {})
		defer m.Close()
		for range 60 {
			time.Sleep(time.Second)
			if age := time.Since(m.State().LastAnswer); age > 5*time.Second {
				t.Fatalf("the state is %v old", age)
			}
		}
	})
}
