package node_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/disk"
)

// A cluster consists of the simulated servers 1 to n, and one client that sends the test's messages.
type cluster struct {
	t      *testing.T
	world  *sim.World
	places ring.Map
	inbox  *inbox
	disks  map[actors.NodeID]*disk.Disk
	serial uint64
}

var me = actors.Ref{Node: actors.ClientBit | 1, Name: "client"}

// An inbox is the client's actor. It sends the test's messages and collects the replies.
type inbox struct {
	got []actors.Message
}

type ask struct {
	to      actors.Ref
	message actors.Message
}

func (i *inbox) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
	case ask:
		ctx.Send(m.to, m.message)
	default:
		i.got = append(i.got, m)
	}
}

// newCluster returns a cluster with servers 1 to n, and one partition for each list of owners.
func newCluster(t *testing.T, n int, owners ...[]ring.NodeID) *cluster {
	return newClusterOn(t, nil, n, owners...)
}

// newClusterOn is like newCluster, with a custom network. A nil network delivers each message once.
func newClusterOn(t *testing.T, network sim.Network, n int, owners ...[]ring.NodeID) *cluster {
	c := &cluster{t: t, inbox: &inbox{}, disks: map[actors.NodeID]*disk.Disk{}}
	c.places = ring.Map{Cluster: 5, Epoch: 6, Owners: owners}
	for id := range ring.NodeID(n) {
		c.places.Members = append(c.places.Members, ring.Member{ID: id + 1, Address: fmt.Sprint("host:", id+1)})
	}
	c.world = sim.New(sim.Config{Seed: 1, Network: network, Codec: node.Codec{}, NewDisk: c.newDisk})
	c.world.AddNode(me.Node, func(spawn func(string, actors.Actor) actors.Ref) { spawn(me.Name, c.inbox) })
	return c
}

func (c *cluster) newDisk(n actors.NodeID, after func(time.Duration, func())) sim.Disk {
	c.disks[n] = disk.New(disk.Config{
		After:         after,
		LatencyStream: c.world.Stream("pace", uint64(n)),
		CrashStream:   c.world.Stream("fate", uint64(n)),
		Open:          disk.Latency{Floor: time.Millisecond},
		Sync:          disk.Latency{Floor: time.Millisecond},
	})
	return c.disks[n]
}

// boot starts a server with the default configuration, which change may alter.
func (c *cluster) boot(id actors.NodeID, change func(*node.Config)) {
	c.world.AddNode(id, func(spawn func(string, actors.Actor) actors.Ref) {
		config := node.Default(c.places)
		change(&config)
		spawn(wire.Name, node.New(config))
	})
}

// ask sends m from the client and returns the first answer.
func (c *cluster) ask(to actors.Ref, m actors.Message) actors.Message {
	c.t.Helper()
	c.inbox.got = nil
	c.world.Send(me, ask{to, m})
	if !c.world.RunUntil(func() bool { return len(c.inbox.got) > 0 }, 5*time.Second) {
		c.t.Fatalf("%v does not answer %T", to, m)
	}
	return c.inbox.got[0]
}

func (c *cluster) status(id actors.NodeID) wire.NodeStatus {
	c.t.Helper()
	return c.ask(root(id), wire.StatusRequest{}).(wire.NodeStatus)
}

func (c *cluster) clusterMap(id actors.NodeID) wire.ClusterMap {
	c.t.Helper()
	return c.ask(root(id), wire.MapRequest{}).(wire.ClusterMap)
}

// put writes to a partition through the leader that node 1 knows.
func (c *cluster) put(partition int, key string) message.Response {
	c.t.Helper()
	m := c.clusterMap(1)
	c.serial++
	to := actors.Ref{Node: actors.NodeID(m.Leaders[partition]), Name: message.PeerName(wire.Group(partition))}
	request := message.Request{ID: 1, Seen: m.Stamp, Body: put(uint64(m.Stamp), c.serial, key)}
	return c.ask(to, request).(message.Response)
}

// put encodes a command that writes one key.
func put(born, serial uint64, key string) []byte {
	return store.Command{
		Session: store.Session{ID: 1, Born: born, Serial: serial, Acked: serial - 1},
		Ops:     []store.Op{{Kind: store.Put, Key: []byte(key), Value: []byte("v")}},
	}.AppendTo(nil)
}

func root(id actors.NodeID) actors.Ref { return actors.Ref{Node: id, Name: wire.Name} }

func same(*node.Config) {}

func TestReplicasFollowMap(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2}, []ring.NodeID{2, 3}, []ring.NodeID{3, 1})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(5 * time.Second)
	want := [][]raft.GroupID{{1, 3}, {1, 2}, {2, 3}}
	for i, groups := range want {
		s := c.status(actors.NodeID(i + 1))
		var got []raft.GroupID
		for _, r := range s.Replicas {
			got = append(got, r.Group)
		}
		if s.ID != actors.NodeID(i+1) || !s.Recovered || !reflect.DeepEqual(got, groups) {
			t.Errorf("node %d: %+v", i+1, s)
		}
	}
}

func TestPreferredLeaders(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{2, 3, 1}, []ring.NodeID{3, 2})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(time.Second)
	m := c.clusterMap(1)
	if !reflect.DeepEqual(m.Leaders, []ring.NodeID{1, 2, 0}) { // the node has no replica of the last partition
		t.Errorf("node 1 believes in the leaders %v", m.Leaders)
	}
	if !reflect.DeepEqual(m.Map, c.places) || m.Stamp == 0 {
		t.Errorf("the map is %+v", m)
	}
	if m := c.clusterMap(3); !reflect.DeepEqual(m.Leaders, []ring.NodeID{1, 2, 3}) {
		t.Errorf("node 3 believes in the leaders %v", m.Leaders)
	}
}

// An actor on the same node receives the map without a copy, so the node must not modify a map that it has sent.
func TestAnsweredMapDoesNotChange(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1})
	neighbour := &inbox{}
	c.world.AddNode(1, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(wire.Name, node.New(node.Default(c.places)))
		spawn("neighbour", neighbour)
	})
	c.world.Send(actors.Ref{Node: 1, Name: "neighbour"}, ask{root(1), wire.MapRequest{}})
	c.world.Run(5 * time.Second)
	if m := neighbour.got[0].(wire.ClusterMap); m.Leaders[0] != 0 {
		t.Errorf("the leaders %v of an old map have changed", m.Leaders)
	}
	if m := c.clusterMap(1); m.Leaders[0] != 1 {
		t.Errorf("the leaders are %v, want node 1", m.Leaders)
	}
}

func TestWritesSurviveCrashOfAllNodes(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{2, 3, 1})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(time.Second)
	for i := range 10 {
		if r := c.put(i%2, fmt.Sprint("key", i)); r.Outcome != message.Done {
			t.Fatalf("put %d: %v", i, r)
		}
	}
	for id := range actors.NodeID(3) {
		c.world.Crash(id + 1)
		c.world.Restart(id + 1)
	}
	c.world.Run(10 * time.Second)
	first := c.status(1)
	for _, r := range first.Replicas {
		if r.Summary.Items != 5 {
			t.Errorf("group %d holds %d keys", r.Group, r.Summary.Items)
		}
	}
	for id := range actors.NodeID(3) {
		for i, r := range c.status(id + 1).Replicas {
			if r.Summary != first.Replicas[i].Summary {
				t.Errorf("node %d holds in group %d %+v, node 1 %+v", id+1, r.Group, r.Summary, first.Replicas[i].Summary)
			}
		}
	}
}

func TestStatusBeforeRecovery(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1})
	c.boot(1, same)
	c.disks[1].Stick()
	if m := c.clusterMap(1); !reflect.DeepEqual(m.Map, c.places) || m.Leaders[0] != 0 {
		t.Errorf("the map is %+v", m)
	}
	if s := c.status(1); s.Recovered || s.ID != 1 || len(s.Replicas) != 0 || !s.Waiting || s.Leaving {
		t.Errorf("the status is %+v", s)
	}
}

func TestDamagedJournalIsRepaired(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(time.Second)
	for i := range 10 {
		if r := c.put(0, fmt.Sprint("key", i)); r.Outcome != message.Done {
			t.Fatalf("put %d: %v", i, r)
		}
	}
	c.world.Crash(2)
	if !c.disks[2].FlipBit("journal-1", 3, 100) {
		t.Fatal("there is nothing to damage")
	}
	c.world.Restart(2)
	repaired := false
	c.world.RunUntil(func() bool {
		s := c.status(2)
		if s.Recovered && !s.Damaged {
			t.Fatalf("the status does not tell the damage: %+v", s)
		}
		repaired = s.Recovered && len(s.Replicas) == 1 && !s.Replicas[0].Raft.Damaged
		return repaired
	}, 10*time.Second)
	if !repaired {
		t.Errorf("not repaired: %+v", c.status(2))
	}
	c.world.Run(time.Second)
	if mine, other := c.status(2).Replicas[0].Summary, c.status(1).Replicas[0].Summary; mine != other {
		t.Errorf("repaired to %+v, and node 1 holds %+v", mine, other)
	}

	c.world.Crash(2)
	c.world.Restart(2)
	c.world.RunUntil(func() bool { return c.status(2).Recovered }, 10*time.Second)
	if s := c.status(2); !s.Recovered || s.Damaged {
		t.Errorf("after another start the repaired node says %+v", s)
	}
}

func TestJournalWithUnknownPartitionHalts(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1}, []ring.NodeID{1})
	places := c.places
	c.boot(1, func(config *node.Config) { config.Map = places })
	c.world.Run(time.Second)
	places.Owners = places.Owners[:1]
	var halted string
	c.world.Observe(sim.KindsOf(sim.Halted), func(e *sim.Event) { halted = e.Err.Error() })
	c.world.Crash(1)
	c.world.Restart(1)
	c.world.Run(time.Second)
	if !strings.Contains(halted, "contains partition 1, but the cluster map has only 1 partitions") {
		t.Errorf("halted with %q", halted)
	}
}

// A group's voters are its initial owners until its log or snapshot names others. If a replica took its voters from the
// newest map instead, the empty nodes 4 and 5 could elect node 1 here.
func TestFirstVotersAreTheInitialOwners(t *testing.T) {
	for _, voters := range [][]raft.ID{{1, 2, 3}, {1, 2}} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			c := newCluster(t, 5, []ring.NodeID{1, 2, 3}, []ring.NodeID{1, 2, 3})
			places := c.places
			for id := range actors.NodeID(5) {
				c.boot(id+1, func(config *node.Config) { config.Map = places })
			}
			c.world.Run(3 * time.Second)
			c.write("before")
			c.change(voters...)
			c.world.Run(3 * time.Second)

			places = places.WithOwners([][]ring.NodeID{{1, 4, 5}, {1, 2, 3}})
			places.Epoch++
			for id := range actors.NodeID(5) {
				c.world.Crash(id + 1)
			}
			for _, id := range []actors.NodeID{1, 4, 5} {
				c.world.Restart(id)
			}
			c.world.Run(10 * time.Second)
			if r := c.status(1).Replicas[0].Raft; !slices.Equal(r.Configuration.Voters, voters) || r.Role == raft.Leader {
				t.Errorf("node 1 is a %v among the voters %v, and holds the only copy that runs", r.Role, r.Configuration.Voters)
			}
			c.world.Restart(2)
			c.world.Run(5 * time.Second)
			c.write("after")
			c.world.Run(time.Second)
			if keys := c.holds(1); keys != 20 {
				t.Errorf("node 1 holds %d keys", keys)
			}
		})
	}
}

func TestNodesAreToldFounders(t *testing.T) {
	c := newMovingCluster(t)
	other := &inbox{}
	c.world.AddNode(4, func(spawn func(string, actors.Actor) actors.Ref) { spawn("other", other) })
	c.change(1, 2)
	c.world.Run(3 * time.Second)
	c.world.Send(actors.Ref{Node: 4, Name: "other"}, ask{root(1), wire.MapRequest{}})
	c.world.Run(time.Second)
	m := other.got[0].(wire.ClusterMap)
	if !slices.Equal(m.Owners[0], []ring.NodeID{1, 2}) || !slices.Equal(m.FoundersOf(0), []ring.NodeID{1, 2, 3}) {
		t.Errorf("the owners are %v, the founders %v", m.Owners[0], m.FoundersOf(0))
	}
	if m := c.clusterMap(1); m.Founders != nil {
		t.Errorf("a client is told the founders %v", m.Founders)
	}
}

func TestStatusRequestsSharePoll(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1}, []ring.NodeID{1})
	c.boot(1, same)
	c.world.Run(time.Second)
	asked := 0
	c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if _, is := e.Message.(message.StatusRequest); is {
			asked++
		}
	})
	for range 10 {
		c.world.Send(me, ask{root(1), wire.StatusRequest{}})
	}
	c.world.Run(time.Second)
	if len(c.inbox.got) != 10 || asked > 3*2 {
		t.Errorf("%d answers; the peers were asked %d times", len(c.inbox.got), asked)
	}
	for _, m := range c.inbox.got {
		if s := m.(wire.NodeStatus); len(s.Replicas) != 2 {
			t.Errorf("the status is %+v", s)
		}
	}
}

// silence boots node 1 and stops its replica of a group, which then never answers. Only an actor on the same node can
// stop a replica.
func (c *cluster) silence(g raft.GroupID) {
	c.world.AddNode(1, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(wire.Name, node.New(node.Default(c.places)))
		spawn("stopper", stopper{})
	})
	c.world.Run(time.Second)
	c.world.Send(actors.Ref{Node: 1, Name: "stopper"}, actors.Ref{Node: 1, Name: message.PeerName(g)})
	c.world.Run(time.Second)
}

type stopper struct{}

func (stopper) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if peer, is := m.(actors.Ref); is {
		ctx.Stop(peer)
	}
}

func TestStatusTimeout(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1}, []ring.NodeID{1})
	c.silence(1)
	if s := c.status(1); len(s.Replicas) != 1 || s.Replicas[0].Group != 2 {
		t.Errorf("the status is %+v", s)
	}
}

func TestForeignStatusIsIgnored(t *testing.T) {
	c := newCluster(t, 1, []ring.NodeID{1})
	c.silence(1)
	c.inbox.got = nil
	c.world.Send(me, ask{root(1), wire.StatusRequest{}})
	for range 10 {
		c.world.Send(me, ask{root(1), message.Status{Group: 1, Raft: raft.Status{ID: 9}}})
	}
	c.world.Run(5 * time.Second)
	if len(c.inbox.got) != 1 {
		t.Fatalf("%d answers", len(c.inbox.got))
	}
	if s := c.inbox.got[0].(wire.NodeStatus); len(s.Replicas) != 0 {
		t.Errorf("the status is %+v", s)
	}
}

func TestGroupOfPartition(t *testing.T) {
	for _, partition := range []int{0, 1, 16383} {
		if g := wire.Group(partition); g == 0 || wire.Partition(g) != partition {
			t.Errorf("partition %d has group %d, which is partition %d", partition, g, wire.Partition(g))
		}
	}
}

func TestMachineAppliesCommandsOnly(t *testing.T) {
	m := node.NewMachine(time.Duration(store.SessionTTL))
	before := m.Summary()
	command := put(0, 1, "k")
	m.Apply(raft.Entry{Index: 1, Term: 1, Stamp: 1, Kind: raft.NoOp, Data: command})
	if m.Summary() != before {
		t.Error("a no-op entry changed the state")
	}
	m.Apply(raft.Entry{Index: 2, Term: 1, Stamp: 2, Kind: raft.Command, Data: command})
	if after := m.Summary(); after.Items != 1 || after.Hash == before.Hash {
		t.Errorf("a command gave %+v", after)
	}
	query := store.Command{Ops: []store.Op{{Kind: store.Get, Key: []byte("k")}}}.AppendTo(nil)
	reply, err := store.DecodeReply(m.Read(query, 2))
	if err != nil || len(reply.Results) != 1 || string(reply.Results[0].Value) != "v" {
		t.Errorf("read %+v, error %v", reply, err)
	}
}

// newMovingCluster has servers 1 to 3 and two groups on all of them, with some keys and snapshots.
// Tests change the members of group 1; group 2 stays where it is.
func newMovingCluster(t *testing.T) *cluster {
	all := []ring.NodeID{1, 2, 3}
	c := newCluster(t, 3, all, all)
	for id := range actors.NodeID(3) {
		c.boot(id+1, func(config *node.Config) { config.SnapshotBytes = 300 })
	}
	c.world.Run(3 * time.Second)
	c.write("before")
	c.world.Run(3 * time.Second)
	if c.left(3) {
		t.Fatal("there is nothing of group 1 on node 3 to begin with")
	}
	return c
}

// write puts some keys into both partitions.
func (c *cluster) write(key string) {
	c.t.Helper()
	for i := range 10 {
		for p := range 2 {
			if r := c.put(p, fmt.Sprint(key, i)); r.Outcome != message.Done {
				c.t.Fatalf("partition %d: %v", p, r)
			}
		}
	}
}

// change asks the leader of group 1 to change the group's voters.
func (c *cluster) change(voters ...raft.ID) {
	c.t.Helper()
	leader := actors.NodeID(c.clusterMap(1).Leaders[0])
	c.world.Send(actors.Ref{Node: leader, Name: message.PeerName(1)}, message.ChangeRequest{Voters: voters})
}

// left reports whether a node has no replica of group 1, and no snapshot.
func (c *cluster) left(id actors.NodeID) bool {
	c.t.Helper()
	for _, r := range c.status(id).Replicas {
		if r.Group == 1 {
			return false
		}
	}
	for _, file := range c.disks[id].Files() {
		if strings.HasPrefix(file, "snapshot-1-") {
			return false
		}
	}
	return true
}

// holds returns the number of keys in a node's replica of group 1.
func (c *cluster) holds(id actors.NodeID) int {
	c.t.Helper()
	for _, r := range c.status(id).Replicas {
		if r.Group == 1 {
			return int(r.Summary.Items)
		}
	}
	return 0
}

func TestRemovedReplicaLeavesTombstone(t *testing.T) {
	c := newMovingCluster(t)
	c.change(1, 2)
	c.world.Run(3 * time.Second)
	if !c.left(3) || len(c.status(3).Replicas) != 1 {
		t.Errorf("node 3 holds %+v and %v", c.status(3).Replicas, c.disks[3].Files())
	}
	if owners := c.clusterMap(3).Owners[0]; fmt.Sprint(owners) != "[1 2]" {
		t.Errorf("node 3 takes %v for the owners", owners)
	}
	c.world.Crash(3)
	c.world.Restart(3)
	c.world.Run(3 * time.Second)
	c.world.Send(root(3), wire.Host{Group: 1})
	c.world.Run(3 * time.Second)
	if !c.left(3) || len(c.status(3).Replicas) != 1 {
		t.Errorf("after a restart node 3 holds %+v and %v", c.status(3).Replicas, c.disks[3].Files())
	}
	c.write("after")
}

func TestReplicaRemovedWhileDown(t *testing.T) {
	c := newMovingCluster(t)
	c.world.Crash(3)
	c.world.Run(3 * time.Second)
	c.change(1, 2)
	c.world.Run(10 * time.Second)
	c.world.Restart(3)
	c.world.Run(10 * time.Second)
	if !c.left(3) {
		t.Errorf("node 3 holds %+v and %v", c.status(3).Replicas, c.disks[3].Files())
	}
	r := c.record()
	if n := c.countMessages(r, time.Minute); n > 0 {
		t.Errorf("the group is not quiescent: %d messages", n)
	}
}

func TestReAddedReplica(t *testing.T) {
	c := newMovingCluster(t)
	for range 3 {
		c.change(1, 2)
		c.world.Run(3 * time.Second)
		if !c.left(3) {
			t.Fatalf("node 3 holds %+v and %v", c.status(3).Replicas, c.disks[3].Files())
		}
		c.change(1, 2, 3)
		c.world.Run(5 * time.Second)
		if mine, other := c.holds(3), c.holds(1); mine != other || mine == 0 {
			t.Fatalf("node 3 holds %d keys, and node 1 %d", mine, other)
		}
	}
	c.world.Crash(1)
	c.world.Crash(2)
	c.world.Restart(2)
	c.world.Run(5 * time.Second)
	if leader := c.clusterMap(2).Leaders[0]; leader == 0 {
		t.Error("node 3 does not vote with node 2")
	}
}

// After a crash at any moment of the removal, the next start completes it.
func TestCrashDuringRemoval(t *testing.T) {
	early, late := 0, 0
	for moment := 0; moment < 60; moment += 2 {
		c := newMovingCluster(t)
		removing := false
		c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
			if m, is := e.Message.(journal.Remove); is && m.Group == 1 {
				removing = true
			}
		})
		c.change(1, 2)
		if !c.world.RunUntil(func() bool { return removing }, 3*time.Second) {
			t.Fatal("node 3 does not leave")
		}
		c.world.Run(time.Duration(moment) * 100 * time.Microsecond)
		c.world.Crash(3)
		if len(c.disks[3].Files()) > 1 {
			early++
		} else {
			late++
		}
		c.world.Restart(3)
		c.world.Run(10 * time.Second)
		if !c.left(3) {
			t.Errorf("%d: node 3 holds %+v and %v", moment, c.status(3).Replicas, c.disks[3].Files())
		}
	}
	if early == 0 || late == 0 {
		t.Errorf("%d crashes came before the snapshot was removed, %d after", early, late)
	}
}

// newDamagedCluster has servers 1 to 4, and group 1 on the first three of them. The journal of node
// 4 has lost a record, and node 3 is permanently lost.
func newDamagedCluster(t *testing.T) *cluster {
	c := newCluster(t, 4, []ring.NodeID{1, 2, 3}, []ring.NodeID{1, 2, 4})
	c.run(1, 2, 3, 4)
	c.world.Run(3 * time.Second)
	c.write("before")
	c.world.Crash(4)
	if !c.disks[4].FlipBit("journal-1", 3, 100) {
		t.Fatal("there is nothing to damage")
	}
	c.world.Restart(4)
	c.world.Run(5 * time.Second)
	c.wipe(3)
	c.world.Run(3 * time.Second)
	return c
}

// Node 4 may have been a member of any group, and may have voted for node 3. That vote is void once the
// others have committed a new entry.
func TestDamagedNodeReplacesLostOne(t *testing.T) {
	c := newDamagedCluster(t)
	c.world.Send(root(4), wire.Host{Group: 1})
	c.change(1, 2, 4)
	c.world.Run(20 * time.Second)
	if mine, other := c.holds(4), c.holds(1); mine != other || mine == 0 {
		t.Fatalf("node 4 holds %d keys, and node 1 %d", mine, other)
	}
	c.world.Crash(1)
	c.world.Run(5 * time.Second)
	if leader := actors.NodeID(c.clusterMap(2).Leaders[0]); leader != 2 && leader != 4 {
		t.Errorf("without node 1 node %v leads: node 4 does not vote", leader)
	}
}

// newClusterOfGroups has three servers with eight groups on all of them, and a key in each group.
func newClusterOfGroups(t *testing.T) (*cluster, *record) {
	all := []ring.NodeID{1, 2, 3}
	c := newCluster(t, 3, all, all, all, all, all, all, all, all)
	r := c.record()
	c.run(1, 2, 3)
	c.world.Run(3 * time.Second)
	for p := range 8 {
		if r := c.put(p, "before"); r.Outcome != message.Done {
			t.Fatalf("partition %d: %v", p, r)
		}
	}
	return c, r
}

// countMessages counts the Raft messages that all nodes send during d.
func (c *cluster) countMessages(r *record, d time.Duration) (n int) {
	clear(r.sent)
	c.world.Run(d)
	for id := range actors.NodeID(3) {
		n += r.sent[id+1]
	}
	return n
}

func TestIdleGroupsSendNothing(t *testing.T) {
	c, r := newClusterOfGroups(t)
	c.world.Run(10 * time.Second)
	if n := c.countMessages(r, time.Hour); n > 0 {
		t.Errorf("eight groups without work sent %d messages", n)
	}
	for p := range 8 {
		if r := c.put(p, "after"); r.Outcome != message.Done {
			t.Errorf("partition %d: %v", p, r)
		}
	}
}

func TestQuiescentGroupsNoticeLostLeaders(t *testing.T) {
	c, r := newClusterOfGroups(t)
	c.world.Run(10 * time.Second)
	victim := actors.NodeID(c.clusterMap(1).Leaders[0])%2 + 2 // 2 or 3, because the test queries node 1
	c.world.Crash(victim)
	c.world.Run(5 * time.Second)
	for p := range 8 {
		if r := c.put(p, "without it"); r.Outcome != message.Done {
			t.Errorf("partition %d: %v", p, r)
		}
	}
	c.world.Run(10 * time.Second)
	if n := c.countMessages(r, time.Minute); n > 0 {
		t.Errorf("groups without a member that is silent sent %d messages", n)
	}
	c.world.Restart(victim)
	c.world.Run(5 * time.Second)
	for _, s := range c.status(victim).Replicas {
		if s.Summary.Items != 2 {
			t.Errorf("back again, group %d holds %d keys", s.Group, s.Summary.Items)
		}
	}
}

func TestQuiescenceCanBeSwitchedOff(t *testing.T) {
	all := []ring.NodeID{1, 2, 3}
	c := newCluster(t, 3, all)
	r := c.record()
	for id := range actors.NodeID(3) {
		c.boot(id+1, func(config *node.Config) { config.Raft.QuiesceAfter = 0 })
	}
	c.world.Run(10 * time.Second)
	if n := c.countMessages(r, time.Second); n < 30 {
		t.Errorf("%d messages in a second", n)
	}
}

func TestStatusTellsStuckDisk(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(2 * time.Second)
	c.put(0, "before")
	if c.status(2).Stuck {
		t.Error("its disk answers")
	}
	thaw := c.disks[2].Stick()
	c.put(0, "meanwhile")
	c.world.Run(3 * time.Second)
	if !c.status(2).Stuck || c.status(1).Stuck {
		t.Error("only the disk of node 2 hangs, and the status differs")
	}
	thaw()
	c.world.Run(3 * time.Second)
	if c.status(2).Stuck {
		t.Error("its disk answers again")
	}
}

// A client stamps new write sessions with the map's timestamp. If the log were far ahead of that timestamp, the
// sessions would be expired from the start.
func TestMapIsNotStampedBelowTheLog(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3})
	for id := range actors.NodeID(3) {
		c.boot(id+1, same)
	}
	c.world.Run(5 * time.Second)
	m := c.clusterMap(1)
	ahead := m.Stamp + raft.Stamp(time.Hour)
	leader := actors.Ref{Node: actors.NodeID(m.Leaders[0]), Name: message.PeerName(wire.Group(0))}
	if r := c.ask(leader, message.Request{ID: 1, Seen: ahead, Body: put(uint64(ahead), 1, "k")}).(message.Response); r.Stamp <= ahead {
		t.Fatalf("the write got %v", r)
	}
	c.world.Run(time.Second)
	for id := range actors.NodeID(3) {
		if stamp := c.clusterMap(id + 1).Stamp; stamp < ahead {
			t.Errorf("the map of node %d is %v behind the log", id+1, time.Duration(ahead-stamp))
		}
	}
}
