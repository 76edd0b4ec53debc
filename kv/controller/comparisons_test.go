package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestAMoveAwaitsAComparison(t *testing.T) {
	type alteration func(n *wire.NodeStatus, c *message.Comparison, isLeaving bool)
	const never = time.Hour
	for name, c := range map[string]struct {
		alter       alteration
		least, most time.Duration // until the replica has moved
		reason      string
	}{
		"equal": {alter: func(*wire.NodeStatus, *message.Comparison, bool) {}, most: 5 * time.Second},
		"different": {
			alter: func(_ *wire.NodeStatus, c *message.Comparison, isLeaving bool) { c.Differs = isLeaving },
			least: never, reason: "its replicas hold different data",
		},
		"canceled": {
			alter: func(_ *wire.NodeStatus, c *message.Comparison, _ bool) { c.Stage = message.NoDigest },
			least: 30 * time.Second, most: 5 * time.Second, reason: "comparing its replicas",
		},
		"different, but the node is full": {
			alter: func(n *wire.NodeStatus, c *message.Comparison, isLeaving bool) { c.Differs, n.Full = true, isLeaving },
			most:  5 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newModelOf(t, 1, "", "", "", "")
			leaving := w.m.Owners[0][1]
			w.alter = func(s *wire.NodeStatus) {
				for i := range s.Replicas {
					c.alter(s, &s.Replicas[i].Comparison, ring.NodeID(s.ID) == leaving)
				}
			}
			w.command(directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{leaving}})
			if c.least > 0 {
				w.run(c.least)
				w.wantWait(c.reason)
			}
			if !w.m.Owns(leaving, 0) {
				t.Fatalf("the replica was dropped within %v", c.least)
			}
			w.run(c.most)
			if w.m.Owns(leaving, 0) != (c.least == never) {
				t.Errorf("the owners are %v, while node %d drains: %v", w.m.Owners[0], leaving, w.waits)
			}
		})
	}
}

func TestHealingIgnoresADifference(t *testing.T) {
	w := newModelOf(t, 1, "", "", "", "")
	lost := w.m.Owners[0][1]
	w.alter = func(s *wire.NodeStatus) {
		if ring.NodeID(s.ID) == lost {
			*s = wire.NodeStatus{}
		}
		for i := range s.Hearings {
			s.Hearings[i].Silent = ring.NodeID(s.Hearings[i].Node) == lost
		}
		for i := range s.Replicas {
			s.Replicas[i].Comparison.Differs = true
		}
	}
	w.run(grace + 20*time.Second)
	if w.m.Owns(lost, 0) || len(w.m.Owners[0]) != 3 {
		t.Errorf("the owners are %v after the loss of node %d: %v", w.m.Owners[0], lost, w.waits)
	}
}

func TestALateDifferenceCancelsAMove(t *testing.T) {
	w := newModelOf(t, 1, "", "", "", "")
	owners := w.m.Owners[0]
	w.full = raft.ID(ring.Without([]ring.NodeID{1, 2, 3, 4}, owners)[0])
	w.command(directory.Command{Kind: directory.Remove, Nodes: owners[1:2]})
	w.run(10 * time.Second)
	if _, moves := w.m.Move(0); !moves {
		t.Fatal("no move has begun")
	}
	w.alter = func(s *wire.NodeStatus) {
		for i := range s.Replicas {
			s.Replicas[i].Comparison.Differs = true
		}
	}
	w.run(5 * time.Second)
	if _, moves := w.m.Move(0); moves || !ring.SameNodes(w.m.Owners[0], owners) {
		t.Errorf("the owners are %v, and the moves %v", w.m.Owners[0], w.m.Moves)
	}
}

func TestATrustedReplicaKeepsTheLead(t *testing.T) {
	w := newModelOf(t, 2, "", "", "")
	differs := true
	w.alter = func(s *wire.NodeStatus) { s.Replicas[0].Comparison.Differs = differs }
	trusted := raft.ID(w.m.Owners[0][1])
	w.groups[0].Leader = trusted
	w.run(time.Minute)
	if w.groups[0].Leader != trusted {
		t.Fatal("the leadership has moved while the replicas differ")
	}
	differs = false
	w.run(time.Minute)
	if slices.Index(w.m.Owners[0], ring.NodeID(w.groups[0].Leader)) != 0 {
		t.Error("the leadership has not returned")
	}
}
