package node_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// scaleDown divides the production defaults in these tests. A thousand keys therefore stand for about a million.
const scaleDown = 1024

// A scaledNode is a simulated node that leads all partitions, with the limits for logs divided by scaleDown.
type scaledNode struct {
	*cluster
	born raft.Stamp
}

func newScaledNode(t *testing.T, partitions int) *scaledNode {
	c := newCluster(t, 1, slices.Repeat([][]ring.NodeID{{1}}, partitions)...)
	c.boot(1, func(c *node.Config) {
		c.Logs.Operations /= scaleDown
		c.Logs.Bytes /= scaleDown
		c.SnapshotBytes /= scaleDown
		c.GenerationBytes /= scaleDown
		c.Raft.TrailingBytes /= scaleDown
	})
	c.world.Run(3 * time.Second)
	return &scaledNode{c, c.clusterMap(1).Stamp}
}

func (n *scaledNode) send(partition int, command []byte) []byte {
	n.t.Helper()
	to := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(partition))}
	r := n.ask(to, message.Request{ID: 1, Seen: n.born, Body: command}).(message.Response)
	if r.Outcome != message.Done {
		n.t.Fatal(r)
	}
	return r.Body
}

// write runs operations in one log entry.
func (n *scaledNode) write(partition int, ops ...store.Op) {
	n.t.Helper()
	n.serial++
	session := store.Session{ID: 1, Born: uint64(n.born), Serial: n.serial, Acked: n.serial - 1}
	reply, err := store.DecodeReply(n.send(partition, store.Command{Session: session, Ops: ops}.AppendTo(nil)))
	if err != nil || len(reply.Results) != len(ops) || reply.Results[0].Code != store.OK {
		n.t.Fatal(reply, err)
	}
}

func (n *scaledNode) writtenBytes() int { return int(n.disks[1].Counts().WrittenBytes) }

// The smaller state corresponds to 512 MiB.
func TestWriteCostDoesNotGrowWithState(t *testing.T) {
	const valueBytes = 4 << 10
	for _, test := range []struct{ partitions, busy, keys int }{{1, 1, 128}, {1, 1, 512}, {2, 2, 512}, {16, 16, 128}, {16, 16, 512}, {16, 1, 512}} {
		n := newScaledNode(t, test.partitions)
		write := func(writes, partitions int) {
			for i := range writes {
				key := fmt.Append(nil, i/partitions%(test.keys/test.partitions))
				n.write(i%partitions, store.Op{Kind: store.Put, Key: key, Value: make([]byte, valueBytes)})
			}
		}
		write(2*test.keys, test.partitions)
		before, writes := n.writtenBytes(), 4*test.keys
		write(writes, test.busy)
		if cost := float64(n.writtenBytes()-before) / float64(writes*valueBytes); cost < 1.5 || cost > 3 {
			t.Errorf("%+v: %.2f bytes are written for each byte of a client", test, cost)
		} else {
			t.Logf("%+v: %.2f", test, cost)
		}
	}
}

// pipeline runs count Redis commands, in entries of the given length that go to the partitions in turn. It replaces # in the command
// with the command's number modulo distinct.
func (n *scaledNode) pipeline(command string, count, distinct, perEntry, partitions int) {
	n.t.Helper()
	for first := 0; first < count; first += perEntry {
		var ops []store.Op
		for i := first; i < first+perEntry; i++ {
			args := bytes.Fields([]byte(strings.ReplaceAll(command, "#", fmt.Sprintf("%012d", i%distinct))))
			ops = append(ops, store.Op{Kind: store.Do, Key: args[1], Args: args})
		}
		n.write(first/perEntry%partitions, ops...)
	}
}

func TestSmallWritesCostLittleBesideIdleData(t *testing.T) {
	const mostBytesPerWrite, perEntry, hotFields = 300, 25, 20
	value := strings.Repeat("v", 100)
	for _, test := range []struct {
		idle, write          string
		elements, partitions int
	}{
		{"HSET job:# data " + value, "HINCRBY hash field:# 1", 1000, 1},
		{"HSET job:# data " + value, "HINCRBY hash field:# 1", 10_000, 1},
		{"HSET job:# data " + value, "HINCRBY hash field:# 1", 10_000, 16},
		{"RPUSH backlog " + value, "LMOVE backlog backlog RIGHT LEFT", 1000, 1},
		{"RPUSH backlog " + value, "ZINCRBY ranks 1 member:#", 1000, 1},
		{"SADD members member:#", "SADD seen member:#", 10_000, 1},
	} {
		n := newScaledNode(t, test.partitions)
		for p := range test.partitions {
			n.send(p, store.RaisePartition(store.Level, p, test.partitions))
		}
		n.pipeline(test.idle, test.elements, test.elements, perEntry, test.partitions)
		before, writes := n.writtenBytes(), 8*test.elements
		n.pipeline(test.write, writes, hotFields, perEntry, test.partitions)
		cost := (n.writtenBytes() - before) / writes
		name := fmt.Sprintf("%s beside %d × %.12s in %d partitions", test.write, test.elements, test.idle, test.partitions)
		t.Logf("%s: %d bytes", name, cost)
		if cost > mostBytesPerWrite {
			t.Errorf("%s: each write makes the node write %d bytes; the limit is %d", name, cost, mostBytesPerWrite)
		}
		// A node could also save bytes by taking no snapshots, and would then replay everything after a restart.
		replayed := 0
		for _, r := range n.status(1).Replicas {
			replayed += int(r.Raft.Last-r.Raft.Snapshot) * perEntry
		}
		if replayed > 3*test.elements/2 {
			t.Errorf("%s: a restart would replay %d commands", name, replayed)
		}
	}
}
