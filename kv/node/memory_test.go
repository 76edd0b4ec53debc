package node_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Node 3 has memory for less than one key, which the feature level tolerates. It is a follower in partition 0, and has no replica of partition 1.
func TestFullFollower(t *testing.T) {
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{1, 2})
	c.boot(1, same)
	c.boot(2, same)
	c.boot(3, func(c *node.Config) { c.MaxMemory = 50 })
	c.world.Run(5 * time.Second)
	send := func(partition int, body []byte) {
		c.ask(actors.Ref{Node: 1, Name: message.PeerName(wire.Group(partition))}, message.Request{Body: body})
	}
	expect := func(partition int, want store.Code) {
		t.Helper()
		c.world.Run(2 * time.Second)
		if r, _ := store.DecodeReply(c.put(partition, "k").Body); len(r.Results) != 1 || r.Results[0].Code != want {
			t.Errorf("a put in partition %d gave %v, want %v", partition, r, want)
		}
	}
	send(0, store.RaiseCommand(store.AvailabilityLevel))
	send(1, store.RaiseCommand(store.AvailabilityLevel))
	expect(0, store.OK)
	expect(0, store.OutOfMemory)
	expect(1, store.OK)

	session := store.Session{ID: 2, Born: uint64(c.clusterMap(1).Stamp), Serial: 1}
	send(0, store.Command{Session: session, Ops: []store.Op{{Kind: store.Clear}}}.AppendTo(nil))
	expect(0, store.OK)
	expect(0, store.OutOfMemory)
	c.world.Crash(3)
	expect(0, store.OK)
}
