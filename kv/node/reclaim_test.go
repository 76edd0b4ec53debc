package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// newLoadedNode starts a node of one partition whose writes trigger no snapshot. It returns a function that writes
// a key.
func newLoadedNode(t *testing.T, onShrunk func()) (c *cluster, write func(key, valueBytes int)) {
	c = newCluster(t, 1, []ring.NodeID{1})
	c.boot(1, func(c *node.Config) { c.Logs, c.SnapshotBytes, c.OnShrunk = node.LogLimits{}, 1<<30, onShrunk })
	c.world.Run(3 * time.Second)
	born := c.clusterMap(1).Stamp
	return c, func(key, valueBytes int) {
		c.serial++
		command := store.Command{
			Session: store.Session{ID: 1, Born: uint64(born), Serial: c.serial, Acked: c.serial - 1},
			Ops:     []store.Op{{Kind: store.Put, Key: fmt.Append(nil, key), Value: make([]byte, valueBytes)}},
		}
		to := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}
		if r := c.ask(to, message.Request{ID: 1, Seen: born, Body: command.AppendTo(nil)}).(message.Response); r.Outcome != message.Done {
			t.Fatal(r)
		}
	}
}

func TestIdleNodeReleasesLogsAndGarbage(t *testing.T) {
	const valueBytes = 1 << 20
	returned := 0
	c, write := newLoadedNode(t, func() { returned++ })
	keys := 0
	for _, step := range []struct {
		newKeys           int
		snapshot, returns bool
	}{{24, true, true}, {1, false, false}, {4, false, true}, {8, true, true}} {
		before, returnedBefore := c.status(1).Replicas[0].Raft.Snapshot, returned
		for range step.newKeys {
			keys++
			write(keys, valueBytes)
		}
		c.world.Run(10 * time.Second)
		if c.status(1).Replicas[0].Raft.Snapshot > before || returned > returnedBefore {
			t.Errorf("%+v: the node did not wait through a short pause", step)
		}
		c.world.Run(time.Minute)
		snapshot, returns := c.status(1).Replicas[0].Raft.Snapshot > before, returned-returnedBefore
		if snapshot != step.snapshot || returns > 0 != step.returns || returns > 2 {
			t.Errorf("%+v: snapshot %v, and memory was returned %d times", step, snapshot, returns)
		}
	}
}

func TestShortPauseReturnsOnlyTheMemoryOfDeletedData(t *testing.T) {
	returned := 0
	c, write := newLoadedNode(t, func() { returned++ })
	const keys = 8
	for i := range 4 * keys {
		write(i%keys, 1<<20)
	}
	c.world.Run(10 * time.Second)
	if snapshot := c.status(1).Replicas[0].Raft.Snapshot; snapshot == 0 || returned > 0 {
		t.Errorf("after overwrites, the snapshot is %d, and memory was returned %d times", snapshot, returned)
	}
	for key := range keys {
		write(key, 0)
	}
	c.world.Run(10 * time.Second)
	if returned == 0 {
		t.Error("the memory of the emptied values was not returned")
	}
}

// The load is small relative to the size of the log, which is true of any load on a large enough node.
func TestSteadyLoadIsNotIdle(t *testing.T) {
	c, write := newLoadedNode(t, nil)
	for range 100 {
		write(0, 1<<20)
	}
	for range 16 {
		write(0, 300<<10)
		c.world.Run(245 * time.Millisecond)
	}
	if s := c.status(1).Replicas[0].Raft.Snapshot; s > 0 {
		t.Errorf("the node has taken snapshot %d", s)
	}
}
