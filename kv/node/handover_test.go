package node_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

// A departure is a cluster with a test actor on node 1, which can ask that node to hand over its leadership and shut
// down.
type departure struct {
	*cluster
	neighbour *inbox
}

func newDeparture(t *testing.T, n int, owners ...[]ring.NodeID) departure {
	return startDeparture(newCluster(t, n, owners...))
}

func startDeparture(c *cluster) departure {
	d := departure{c, &inbox{}}
	d.world.AddNode(1, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(wire.Name, node.New(node.Default(d.places)))
		spawn("neighbour", d.neighbour)
	})
	for id := range actors.NodeID(len(c.places.Members) - 1) {
		d.boot(id+2, same)
	}
	d.world.Run(time.Second)
	return d
}

// leave sends a Leave message to node 1 and waits for the answer.
func (d departure) leave() (left node.Left, took time.Duration) {
	d.t.Helper()
	begun := d.world.Now()
	d.world.Send(actors.Ref{Node: 1, Name: "neighbour"}, ask{root(1), node.Leave{}})
	if !d.world.RunUntil(func() bool { return len(d.neighbour.got) > 0 }, time.Minute) {
		d.t.Fatal("the node never leaves")
	}
	return d.neighbour.got[0].(node.Left), d.world.Now() - begun
}

func TestLeaveTransfersLeadership(t *testing.T) {
	d := newDeparture(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{2, 3, 1}, []ring.NodeID{1, 3, 2}, []ring.NodeID{1, 2, 3})
	elections := 0
	d.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if m, is := e.Message.(raft.Message); is && m.Kind == raft.RequestPreVote {
			elections++
		}
	})
	left, took := d.leave()
	if left != (node.Left{Moved: 3}) || took >= node.Default(d.places).Raft.ElectionTimeout {
		t.Errorf("left with %+v after %v", left, took)
	}
	if s := d.status(1); !s.Leaving || s.Waiting || s.Damaged {
		t.Errorf("the status is %+v", s)
	}
	d.world.Crash(1)
	d.world.Run(time.Minute)
	if elections > 0 {
		t.Errorf("%d requests for pre-votes: a group was without a leader", elections)
	}
	for _, id := range []actors.NodeID{2, 3} {
		for _, r := range d.status(id).Replicas {
			if r.Raft.Leader == 1 || r.Raft.Leader == raft.None {
				t.Errorf("node %d believes that node %d leads group %d", id, r.Raft.Leader, r.Group)
			}
		}
	}
}

func TestLeavePassesOverADrainingNode(t *testing.T) {
	for draining, successor := range map[int]raft.ID{2: 3, 3: 2} {
		c := newCluster(t, 3, []ring.NodeID{1, 2, 3})
		c.places.Members[draining-1].State = ring.Draining
		startDeparture(c).leave()
		if leader := c.status(1).Replicas[0].Raft.Leader; leader != successor {
			t.Errorf("while node %d drains, node %d has taken over", draining, leader)
		}
	}
}

func TestLeaveWithoutOtherNodes(t *testing.T) {
	d := newDeparture(t, 1, []ring.NodeID{1}, []ring.NodeID{1})
	if left, took := d.leave(); left != (node.Left{Kept: 2}) || took > time.Millisecond {
		t.Errorf("left with %+v after %v", left, took)
	}
}

func TestLeaveBeforeRecovery(t *testing.T) {
	d := newDeparture(t, 1, []ring.NodeID{1})
	d.world.Crash(1)
	d.disks[1].Stick()
	d.world.Restart(1)
	if left, took := d.leave(); left != (node.Left{}) || took > time.Millisecond {
		t.Errorf("left with %+v after %v", left, took)
	}
}

func TestLeaveTimesOut(t *testing.T) {
	d := newDeparture(t, 2, []ring.NodeID{1, 2})
	d.world.Crash(2)
	left, took := d.leave()
	if limit := 2 * node.Default(d.places).Raft.ElectionTimeout; left != (node.Left{Kept: 1}) || took < limit || took > limit+time.Second {
		t.Errorf("left with %+v after %v", left, took)
	}
}

// A node may win an election that was already in progress when it began to leave.
func TestElectedWhileLeaving(t *testing.T) {
	d := newDeparture(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{2, 1, 3})
	d.world.Pause(3) // so that the first group is led by node 2
	d.world.Send(me, ask{actors.Ref{Node: 2, Name: message.PeerName(2)}, message.TransferRequest{To: 1}})
	left, _ := d.leave()
	if left.Kept != 0 || left.Moved < 1 {
		t.Errorf("left with %+v", left)
	}
	if m := d.clusterMap(2); m.Leaders[0] != 2 || m.Leaders[1] != 2 {
		t.Errorf("node 2 believes in the leaders %v", m.Leaders)
	}
}

// The refusal comes from a client, not from a peer of the node.
func TestForeignRefusalDoesNotEndLeaving(t *testing.T) {
	d := newDeparture(t, 2, []ring.NodeID{1, 2})
	d.world.Crash(2)
	for range 10 {
		d.world.Send(me, ask{root(1), message.Response{ID: 1, Outcome: message.Refused}})
	}
	if _, took := d.leave(); took < time.Second {
		t.Errorf("left after %v", took)
	}
}

// Nodes that leave together transfer groups to each other, again and again. Each group counts once.
func TestLeaveCountsGroupsOnce(t *testing.T) {
	const nodes = 5
	var groups [][]ring.NodeID
	for i := range ring.NodeID(2 * nodes) {
		groups = append(groups, []ring.NodeID{i%nodes + 1, (i+1)%nodes + 1, (i+2)%nodes + 1})
	}
	c := newCluster(t, nodes, groups...)
	neighbours := make([]*inbox, nodes)
	for i := range neighbours {
		neighbours[i] = &inbox{}
		c.world.AddNode(actors.NodeID(i+1), func(spawn func(string, actors.Actor) actors.Ref) {
			spawn(wire.Name, node.New(node.Default(c.places)))
			spawn("neighbour", neighbours[i])
		})
	}
	c.world.Run(2 * time.Second)
	for i := range neighbours {
		id := actors.NodeID(i + 1)
		c.world.Send(actors.Ref{Node: id, Name: "neighbour"}, ask{root(id), node.Leave{}})
	}
	c.world.Run(5 * time.Second)
	for i, n := range neighbours {
		const held = 6 // replicas of each node
		if left := n.got[0].(node.Left); left.Moved+left.Kept > held {
			t.Errorf("node %d has %d replicas, and says that it led as many as in %+v", i+1, held, left)
		}
	}
}

func TestLeaveReportsADirectoryGroupWithoutASuccessor(t *testing.T) {
	c := newElastic(t, 1)
	d := departure{c.cluster, &inbox{}}
	c.world.Spawn(1, "neighbour", d.neighbour)
	if left, _ := d.leave(); left != (node.Left{Kept: 8, KeptDirectory: true}) {
		t.Errorf("left with %+v", left)
	}
}
