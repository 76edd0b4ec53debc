package clitest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A FakeCluster answers status requests for nodes that do not exist. A node without an entry in Answers is down.
type FakeCluster struct {
	Layout  ring.Map
	Answers map[ring.NodeID]wire.NodeStatus
}

// Map returns the cluster map.
func (c FakeCluster) Map() wire.ClusterMap { return wire.ClusterMap{Map: c.Layout} }

// Status returns a node's entry in Answers.
func (c FakeCluster) Status(_ context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	s, up := c.Answers[ring.NodeID(id)]
	if !up {
		return s, errors.New("no answer")
	}
	return s, nil
}

// NewLinkedCluster returns a cluster with faulty links. It has one partition on nodes 1 to 3, and node 1 is its leader
// and the Sentinel master. Node 2 does not hear node 3. If there are more nodes, the last has long round trips, and the
// link between nodes 1 and 4 is cut.
func NewLinkedCluster(nodes ring.NodeID) FakeCluster {
	c := FakeCluster{Answers: map[ring.NodeID]wire.NodeStatus{}, Layout: ring.Map{
		Name: "linked", Replicas: 3, Settings: ring.Settings{Replicas: 3}, Owners: [][]ring.NodeID{{1, 2, 3}}, SentinelMaster: 1,
	}}
	for id := ring.NodeID(1); id <= nodes; id++ {
		c.Layout.Members = append(c.Layout.Members, ring.Member{ID: id, Address: fmt.Sprintf("10.0.0.%d:7100", id), Standalone: fmt.Sprintf("10.0.0.%d:6379", id)})
		s := wire.NodeStatus{ID: actors.NodeID(id), Recovered: true, CaughtUp: true}
		for other := ring.NodeID(1); other <= nodes; other++ {
			h := wire.Hearing{Node: actors.NodeID(other), RoundTrip: 300 * time.Microsecond}
			h.Silent = (id == 2 && other == 3) || (min(id, other) == 1 && max(id, other) == 4)
			if nodes > 4 && max(id, other) == nodes {
				h.RoundTrip = 40 * time.Millisecond
			}
			if other != id {
				s.Hearings = append(s.Hearings, h)
			}
		}
		if id <= 3 {
			s.Replicas = []message.Status{{Group: 1, Raft: raft.Status{Role: raft.Follower, Leader: 1}}}
		}
		c.Answers[id] = s
	}
	c.Answers[1].Replicas[0].Raft.Role = raft.Leader
	return c
}
