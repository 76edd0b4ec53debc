package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// Node 3 is full of keys that cannot be evicted, so its quota is zero. It misses their deletion.
func TestStalledFollowerEvictsNothing(t *testing.T) {
	for name, stall := range map[string]func(*cluster, *network.Network){
		"deaf": func(_ *cluster, n *network.Network) {
			n.Add("deaf", network.Cut{From: []actors.NodeID{1, 2}, To: []actors.NodeID{3}})
		},
		"frozen disk": func(c *cluster, _ *network.Network) { c.disks[3].Stick() },
	} {
		t.Run(name, func(t *testing.T) {
			n := network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) })
			c := newClusterOn(t, n, 3, []ring.NodeID{1, 2, 3})
			c.boot(1, same)
			c.boot(2, same)
			c.boot(3, func(c *node.Config) { c.MaxMemory = 1000 })
			c.world.Run(5 * time.Second)
			leader, serial := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}, uint64(0)
			c.ask(leader, message.Request{Body: store.RaiseCommand(store.Level)})
			born := uint64(c.clusterMap(1).Stamp)
			run := func(op store.Op) {
				serial++
				c.ask(leader, message.Request{Body: store.Command{Session: store.Session{ID: 2, Born: born, Serial: serial}, Ops: []store.Op{op}}.AppendTo(nil)})
				c.world.Run(3 * time.Second)
			}
			run(store.SetEvictionOp(eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{"cache"}}, eviction.AllParts))
			run(store.Op{Kind: store.Put, Key: []byte("fixed"), Value: make([]byte, 700)})
			run(store.Op{Kind: store.Put, Key: []byte("also fixed"), Value: make([]byte, 700)})
			stall(c, n)
			run(store.Op{Kind: store.Clear})
			const keys = 3
			for i := range keys {
				run(store.Op{Kind: store.Put, Key: fmt.Append(nil, "cache", i)})
			}
			if got := c.status(1).Replicas[0].Summary.Items; got != keys {
				t.Errorf("the leader holds %d of %d keys", got, keys)
			}
		})
	}
}

// The follower has missed a deletion, so its node still reports full memory when it begins to store entries again.
func TestReturningFollowerRefusesNothingUntilItHasCaughtUp(t *testing.T) {
	n := network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) })
	c := newClusterOn(t, n, 3, []ring.NodeID{1, 2, 3})
	c.boot(1, same)
	c.boot(2, same)
	c.boot(3, func(c *node.Config) { c.MaxMemory = 1000 })
	c.world.Run(5 * time.Second)
	leader, serial := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}, uint64(0)
	c.ask(leader, message.Request{Body: store.RaiseCommand(store.Level)})
	born := uint64(c.clusterMap(1).Stamp)
	expect := func(want store.Code, op store.Op, pause time.Duration) {
		t.Helper()
		serial++
		command := store.Command{Session: store.Session{ID: 2, Born: born, Serial: serial, Acked: serial - 1}, Ops: []store.Op{op}}
		reply, _ := store.DecodeReply(c.ask(leader, message.Request{Body: command.AppendTo(nil)}).(message.Response).Body)
		if len(reply.Results) != 1 || reply.Results[0].Code != want {
			t.Fatalf("write %d: got %v, want %v", serial, reply, want)
		}
		c.world.Run(pause)
	}
	short := store.Op{Kind: store.Put, Key: []byte("short")}
	fill := func() {
		expect(store.OK, store.Op{Kind: store.Put, Key: []byte("a"), Value: make([]byte, 700)}, 0)
		expect(store.OK, store.Op{Kind: store.Put, Key: []byte("b"), Value: make([]byte, 700)}, 3*time.Second)
		expect(store.OutOfMemory, short, 0)
	}
	fill()
	lift := n.Add("deaf", network.Cut{From: []actors.NodeID{1, 2}, To: []actors.NodeID{3}})
	for range 200 {
		expect(store.OK, store.Op{Kind: store.Delete}, time.Millisecond)
	}
	expect(store.OK, store.Op{Kind: store.Clear}, 3*time.Second)
	lift()
	for range 1500 {
		expect(store.OK, short, time.Millisecond)
	}
	c.world.Run(3 * time.Second)
	fill()
}

// A leader cannot see these faults in its log if it logs nothing, as when it refuses writes for an exhausted disk.
func TestFullDiskOfFaultyNodeSetsNoLimit(t *testing.T) {
	for name, fault := range map[string]func(*elastic){
		"deaf": func(c *elastic) {
			c.network.Add("deaf", network.Cut{From: []actors.NodeID{1, 2}, To: []actors.NodeID{3}})
		},
		"frozen disk": func(c *elastic) { c.world.Send(root(3), journal.DiskStall{Stalled: true}) },
	} {
		c, full := newElastic(t, 3), 0
		c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
			if limits, is := e.Message.(peer.DiskLimits); is && e.Node == 1 {
				full = len(limits.Full)
			}
		})
		c.world.Send(root(3), node.DiskLost{})
		c.world.Run(time.Second)
		before := full
		fault(c)
		c.world.Run(2 * time.Second)
		if before != 1 || full != 0 {
			t.Errorf("%s: node 1 heeds %d full disks before the fault, and %d during it", name, before, full)
		}
	}
}
