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
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// Only node 3 has a memory limit, and it leads neither partition. One key is read only there.
func TestLeadersEvictForAFollower(t *testing.T) {
	const limit = 10_000
	c := newCluster(t, 3, []ring.NodeID{1, 2, 3}, []ring.NodeID{1, 2, 3})
	c.boot(1, same)
	c.boot(2, same)
	c.boot(3, func(c *node.Config) { c.MaxMemory = limit })
	c.world.Run(5 * time.Second)
	send := func(n actors.NodeID, partition int, q message.Request) store.Reply {
		response := c.ask(actors.Ref{Node: n, Name: message.PeerName(wire.Group(partition))}, q).(message.Response)
		reply, _ := store.DecodeReply(response.Body)
		return reply
	}
	set := store.SetEvictionOp(eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{"cache"}}, eviction.AllParts)
	for p := range 2 {
		send(1, p, message.Request{Body: store.RaiseCommand(store.Level)})
		session := store.Session{ID: 2, Born: uint64(c.clusterMap(1).Stamp), Serial: 1}
		send(1, p, message.Request{Body: store.Command{Session: session, Ops: []store.Op{set}}.AppendTo(nil)})
	}
	put := func(partition int, key string) store.Code {
		reply, _ := store.DecodeReply(c.put(partition, key).Body)
		if len(reply.Results) != 1 {
			t.Fatalf("a put of %s gave %v", key, reply)
		}
		return reply.Results[0].Code
	}
	put(0, "cache-hot")
	read := message.Request{Read: true, AtFollower: true, Body: store.Command{Ops: []store.Op{{Kind: store.Get, Key: []byte("cache-hot")}}}.AppendTo(nil)}
	for i := range 300 {
		partition := min(i/120, 1) // the first partition fills the memory alone, and then has to give up half of it
		if code := put(partition, fmt.Sprint("cache-", i)); code != store.OK {
			t.Fatalf("write %d gave %v", i, code)
		}
		c.world.Run(50 * time.Millisecond)
		if reply := send(3, 0, read); len(reply.Results) != 1 || reply.Results[0].Code != store.OK {
			t.Fatalf("after %d writes, the key that is read at the follower gave %v", i, reply)
		}
	}
	for _, r := range c.status(3).Replicas {
		if bytes := r.Summary.MemoryBytes; bytes < limit*4/10 || bytes > limit/2 {
			t.Errorf("group %d holds %d bytes", r.Group, bytes)
		}
	}

	locks := 0
	for ; locks < limit && put(0, fmt.Sprint("lock-", locks)) == store.OK; locks++ {
		c.world.Run(50 * time.Millisecond)
	}
	began := c.world.Now()
	code, took := put(1, "cache-late"), c.world.Now()-began
	status := c.status(3)
	if keys := status.Replicas[0].Summary.Items + status.Replicas[1].Summary.Items; code != store.OutOfMemory || took > time.Second || keys != uint64(locks) {
		t.Errorf("after %d keys outside the scope, %d keys are left, and a write gave %v after %v", locks, keys, code, took)
	}
}
