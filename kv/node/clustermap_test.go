package node_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

const grace = time.Minute

// An elastic is a cluster with a directory group, whose members can change. Like real processes, its servers start from
// the cluster map on their disks.
type elastic struct {
	*cluster
	network *network.Network
	newest  ring.Map                 // the newest map that any server has adopted
	old     map[actors.NodeID]bool   // servers that run a release without a directory group
	halts   map[actors.NodeID]string // the reason for which each server has halted
}

// newElastic starts the initial members 1 to n. The members in old run an older release.
func newElastic(t *testing.T, n int, old ...actors.NodeID) *elastic {
	return newElasticWith(t, 8, n, old...)
}

// newElasticWith is like newElastic, with a given number of partitions.
func newElasticWith(t *testing.T, partitions, n int, old ...actors.NodeID) *elastic {
	c := &elastic{old: map[actors.NodeID]bool{}}
	c.network = network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) })
	c.cluster = newClusterOn(t, c.network, n)
	var err error
	if c.places, err = directory.FirstMap(5, "test", c.places.Members, partitions, ring.Settings{Grace: grace}); err != nil {
		t.Fatal(err)
	}
	c.newest, c.halts = c.places, c.record().halts
	for id := range actors.NodeID(n) {
		c.old[id+1] = slices.Contains(old, id+1)
		c.start(id+1, c.places)
	}
	c.world.Run(5 * time.Second)
	return c
}

func (c *elastic) start(id actors.NodeID, first ring.Map) {
	c.boot(id, func(config *node.Config) {
		config.Map = first
		if stored, err := node.LoadMap(c.disks[id].Offline()); err == nil {
			config.Map = stored
			config.Users, config.UsersDamaged = node.LoadUsers(c.disks[id].Offline())
		}
		if c.old[id] {
			config.Map = ring.Map{Cluster: first.Cluster, Epoch: 1, Members: first.Members, Owners: first.Owners}
		}
		config.OnMap = func(m ring.Map) {
			if m.Epoch > c.newest.Epoch {
				c.newest = m
			}
		}
	})
}

// leader returns the server that leads the group p, or zero.
func (c *elastic) leader(p int) actors.NodeID {
	for _, id := range c.newest.Holders(p) {
		if !c.world.Up(actors.NodeID(id)) {
			continue
		}
		if s, _ := c.status(actors.NodeID(id)).Replica(p); s.Raft.Role == raft.Leader {
			return actors.NodeID(id)
		}
	}
	return 0
}

func (c *elastic) command(command directory.Command) ring.Map {
	c.t.Helper()
	to := actors.Ref{Node: c.leader(ring.Directory), Name: message.PeerName(wire.DirectoryGroup)}
	response := c.ask(to, message.Request{Body: command.AppendTo(nil)}).(message.Response)
	reply, err := directory.DecodeReply(response.Body)
	if response.Outcome != message.Done || err != nil || reply.Refusal != nil {
		c.t.Fatalf("%v: %v, %v, %v", command.Kind, response, err, reply.Refusal)
	}
	return reply.Map
}

// join starts a new server at the address of each host.
func (c *elastic) join(hosts ...int) {
	c.t.Helper()
	for _, host := range hosts {
		m := c.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: uint64(host), Address: fmt.Sprint("host:", host)}})
		c.start(actors.NodeID(m.NextID-1), m)
	}
}

func (c *elastic) remove(nodes ...ring.NodeID) {
	c.t.Helper()
	c.command(directory.Command{Kind: directory.Remove, Nodes: nodes})
}

// settle gives the cluster time to move its replicas. It then checks that exactly the given nodes hold replicas, and
// that each running server has exactly the replicas that the map assigns to it.
func (c *elastic) settle(nodes ...ring.NodeID) {
	c.t.Helper()
	c.world.Run(grace * 3 / 4)
	m := c.newest
	goal, err := directory.Goal(m)
	if err != nil || !reflect.DeepEqual(goal, m) {
		c.t.Fatalf("the map is\n%+v, its goal\n%+v, %v; waits: %v", m, goal, err, c.waits())
	}
	for _, member := range m.Members {
		if holds := m.Held()[member.ID] > 0; holds != slices.Contains(nodes, member.ID) {
			c.t.Fatalf("want the replicas on %v: %+v", nodes, m)
		}
		if !c.world.Up(actors.NodeID(member.ID)) {
			continue
		}
		s := c.status(actors.NodeID(member.ID))
		for p := range m.Groups() {
			if replica, hosts := s.Replica(p); hosts != m.Owns(member.ID, p) {
				c.t.Fatalf("%s is on %v, and node %d has %+v", ring.GroupName(p), m.OwnersOf(p), member.ID, replica)
			}
		}
	}
}

func (c *elastic) waits() string { return fmt.Sprint(c.status(c.leader(ring.Directory)).Waits) }

func (c *elastic) member(id ring.NodeID) ring.Member {
	m, _ := c.newest.Member(id)
	return m
}

func (c *elastic) wantHalt(id actors.NodeID, why string) {
	c.t.Helper()
	if !strings.Contains(c.halts[id], why) {
		c.t.Errorf("node %v halted with %q, want %q", id, c.halts[id], why)
	}
}

// reboot restarts servers one at a time.
func (c *elastic) reboot(ids ...actors.NodeID) {
	for _, id := range ids {
		c.world.Crash(id)
		c.world.Restart(id)
		c.world.Run(5 * time.Second)
	}
}

func TestGrowAndShrink(t *testing.T) {
	c := newElastic(t, 1)
	c.put(0, "key")
	c.join(2, 3, 4, 5)
	c.settle(1, 2, 3, 4, 5)
	c.remove(1, 2)
	c.settle(3, 4, 5)
	for p, owners := range c.newest.Owners {
		if leader := c.leader(p); len(owners) != 3 || ring.NodeID(leader) != owners[0] {
			t.Errorf("partition %d is on %v, and node %v leads it", p, owners, leader)
		}
	}
	if s, _ := c.status(5).Replica(0); s.Summary.Items != 1 || s.Summary.Level != store.Level {
		t.Errorf("partition 0 holds %+v", s.Summary)
	}
	c.wantHalt(1, "was removed from the cluster")
}

func TestReplicaLeavesWhenAllItsKnownPeersAreGone(t *testing.T) {
	c := newElastic(t, 3)
	c.world.Crash(3)
	c.world.Run(5 * time.Second)
	c.join(4, 5, 6)
	c.world.Run(2 * time.Second)
	c.command(directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{3}})
	c.remove(1, 2)
	c.settle(4, 5, 6)
	c.world.Restart(3)
	c.settle(4, 5, 6)
}

func TestRemovedNodeReturns(t *testing.T) {
	c := newElastic(t, 4)
	c.world.Crash(4)
	c.world.Run(5 * time.Second)
	c.remove(4)
	c.settle(1, 2, 3)
	c.world.Restart(4)
	c.world.Run(time.Second)
	c.wantHalt(4, "was removed from the cluster")
}

func TestFounderWithEmptyDisk(t *testing.T) {
	t.Run("later members do not admit it", func(t *testing.T) {
		c := newElastic(t, 3)
		c.wipe(3)
		c.world.Run(5 * time.Second)
		c.join(4, 5, 6, 7, 8, 9)
		c.world.Run(2 * time.Second)
		c.world.Crash(1)
		c.world.Crash(2)
		c.world.Restart(3)
		c.world.Run(10 * time.Second)
		if c.up(3) {
			t.Error("node 3 has started replicas")
		}
	})
	t.Run("the only one", func(t *testing.T) {
		c := newElastic(t, 1)
		c.join(2, 3)
		c.settle(1, 2, 3)
		c.wipe(1)
		c.reboot(1)
		c.wantHalt(1, "knows this node by a different disk")
	})
}

// The last initial member starts for the first time after others were removed.
func TestLateInitialMemberNeedsWitnesses(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates four clusters through several removals")
	}
	for _, test := range []struct {
		members  actors.NodeID
		removed  []ring.NodeID
		admitted bool
	}{
		{5, []ring.NodeID{1}, true},
		{5, []ring.NodeID{1, 2}, false},
		{3, []ring.NodeID{1}, false},
		{3, []ring.NodeID{1, 2}, false},
	} {
		t.Run(fmt.Sprint(test.members, test.removed), func(t *testing.T) {
			late := test.members
			c := newIncomplete(t, int(late), late)
			c.world.Crash(late)
			c.world.Run(5 * time.Second)
			c.join(11, 12, 13)
			c.world.Run(2 * grace)
			c.remove(test.removed...)
			c.world.Run(grace)
			c.world.Restart(late)
			c.world.Run(5 * time.Second)
			if c.up(late) != test.admitted {
				t.Errorf("admitted: %v, want %v", c.up(late), test.admitted)
			}
			if !test.admitted {
				c.wantHalt(late, node.ErrNoWitnesses.Error())
			}
		})
	}
}

// A map can arrive before a restarted member has read from its disk that it was admitted long ago.
func TestAdmittedMemberNeedsNoWitnesses(t *testing.T) {
	c := newElastic(t, 3)
	c.world.Crash(3) // its stored map names only the members that are removed below
	c.world.Run(5 * time.Second)
	c.join(4, 5, 6)
	c.world.Run(2 * grace)
	c.remove(1, 2)
	c.world.Run(2 * grace)
	c.world.Restart(3)
	lift := c.disks[3].Stick()
	c.world.Send(root(3), c.clusterMap(4).Map)
	c.world.Run(100 * time.Millisecond)
	lift()
	c.world.Run(5 * time.Second)
	if !c.up(3) {
		t.Error("node 3 has not returned")
	}
}

// Node 1 met node 3 when both were new, so it is enough as a witness after node 2 was removed.
func TestWitnessFromNewClusterIsEnough(t *testing.T) {
	c := newIncomplete(t, 3, 0)
	mend := c.network.Add("node 3 hears nothing", network.Cut{From: []actors.NodeID{1, 2}, To: []actors.NodeID{3}})
	c.start(1, c.places)
	c.start(3, c.places)
	c.world.Run(time.Second)
	c.world.Crash(3)
	mend()
	c.start(2, c.places)
	c.world.Run(5 * time.Second)
	for id := range actors.NodeID(2) {
		upgrade := directory.Command{Kind: directory.Upgrade, Nodes: []ring.NodeID{3}}
		c.ask(actors.Ref{Node: id + 1, Name: wire.Name}, message.Request{Body: upgrade.AppendTo(nil)})
	}
	c.world.Run(5 * time.Second)
	c.join(4, 5)
	c.world.Run(2 * grace)
	c.remove(2)
	c.world.Run(grace)
	c.world.Crash(1)
	c.world.Restart(3)
	c.world.Run(5 * time.Second)
	c.world.Restart(1)
	c.world.Run(5 * time.Second)
	if !c.newest.WasRemoved(2) || !c.up(3) {
		t.Errorf("node 3 was not admitted; it halted with %q; members: %v", c.halts[3], c.newest.Members)
	}
}

func TestUpgrade(t *testing.T) {
	t.Run("leads back until the last node", func(t *testing.T) {
		c := newElastic(t, 3, 3)
		c.old[1], c.old[2] = true, true
		c.reboot(1, 2)
		if len(c.halts) > 0 || c.newest.Bootstrapped() {
			t.Errorf("halts %v at epoch %d", c.halts, c.newest.Epoch)
		}
	})
	t.Run("no node goes back afterwards", func(t *testing.T) {
		c := newElastic(t, 4, 1, 2, 3, 4)
		clear(c.old)
		c.reboot(1, 2, 3, 4)
		c.settle(1, 2, 3, 4)
		for id := range actors.NodeID(4) {
			c.old[id+1] = true
			c.reboot(id + 1)
			c.wantHalt(id+1, "the journal contains partition 16384")
		}
	})
	t.Run("without one node", func(t *testing.T) {
		c := newElastic(t, 3, 3)
		for id := range actors.NodeID(2) {
			c.ask(root(id+1), message.Request{Body: directory.Command{Kind: directory.Upgrade, Nodes: []ring.NodeID{3}}.AppendTo(nil)})
		}
		c.world.Run(5 * time.Second)
		c.join(4)
		c.world.Run(grace / 2)
		if s, _ := c.status(1).Replica(0); c.newest.Held()[4] > 0 || s.Summary.Level > 0 || !strings.Contains(c.waits(), "older release is running on node 3") {
			t.Errorf("map %+v, level %d, waits %s", c.newest, s.Summary.Level, c.waits())
		}
		clear(c.old)
		c.reboot(3)
		c.settle(1, 2, 3, 4)
		if s := c.status(3).Replicas[0]; s.Summary.Level != store.Level {
			t.Errorf("the level is %d", s.Summary.Level)
		}
	})
	t.Run("a level that the program does not know", func(t *testing.T) {
		c := newElastic(t, 1)
		next := c.newest
		next.Epoch, next.Level = next.Epoch+1, store.Level+1
		c.world.Send(root(1), next)
		c.world.Run(time.Second)
		c.wantHalt(1, "this binary supports only level")
	})
}

func TestMapsOfClientsAreIgnored(t *testing.T) {
	c := newElastic(t, 1)
	m := c.clusterMap(1)
	m.Epoch++
	c.world.Send(me, ask{root(1), m})
	c.world.Run(time.Second)
	if c.newest.Epoch == m.Epoch {
		t.Error("the node has adopted it")
	}
}

func TestMapIsWrittenAfterFailure(t *testing.T) {
	c := newElastic(t, 1)
	before := c.disks[1].Files()
	c.disks[1].FailFile()
	m := c.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Grace: time.Hour}})
	for _, want := range [][]string{before, {fmt.Sprint("map-", m.Epoch)}} {
		c.world.Run(700 * time.Millisecond)
		if !slices.Equal(c.disks[1].Files(), want) {
			t.Errorf("the files are %v, want %v", c.disks[1].Files(), want)
		}
	}
}

// A journal may lose the tombstone of a replica whose snapshot was not removed yet.
func TestSnapshotOfLostTombstone(t *testing.T) {
	c := newElastic(t, 4)
	c.command(directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{4}})
	c.settle(1, 2, 3)
	c.world.Crash(4)
	const left = "snapshot-1-1-1"
	files := c.disks[4].Offline()
	files.Write(left, []byte("state"))
	if _, err := files.Seal(left); err != nil || !c.disks[4].LoseLog("journal-1") {
		t.Fatalf("the disk has the logs %v: %v", c.disks[4].Logs(), err)
	}
	c.world.Restart(4)
	c.settle(1, 2, 3)
	if slices.Contains(c.disks[4].Files(), left) {
		t.Error("the snapshot stays")
	}
}
