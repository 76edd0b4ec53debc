package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// No single log is long enough to trigger a snapshot, so only the limit on all logs together can do that. The log of
// partition 0 stays short.
func TestLogsAreBoundedTogether(t *testing.T) {
	const writes, plenty = 100, 1 << 30
	for name, test := range map[string]struct {
		limits      node.LogLimits
		least, most int // the expected range for the number of log entries
	}{
		"no limits":  {node.LogLimits{}, 3 * writes, plenty},
		"operations": {node.LogLimits{Operations: 60, Bytes: plenty}, 20, 100},
		"bytes":      {node.LogLimits{Operations: plenty, Bytes: 14000}, 20, 100},
	} {
		t.Run(name, func(t *testing.T) {
			one := []ring.NodeID{1}
			c := newCluster(t, 1, one, one, one, one)
			c.boot(1, func(c *node.Config) { c.Logs, c.SnapshotBytes, c.Raft.TrailingBytes = test.limits, 100_000, 1500 })
			c.world.RunUntil(func() bool { return false }, 3*time.Second)
			c.put(0, "key")
			for i := range 3 * writes {
				c.put(1+i%3, "key")
			}
			replicas, entries := c.status(1).Replicas, 0
			for _, r := range replicas {
				entries += int(r.Raft.Last + 1 - r.Raft.First)
			}
			if entries < test.least || entries > test.most || replicas[0].Raft.Snapshot > 0 {
				t.Errorf("%d entries, want %d to %d; the short log has snapshot %d", entries, test.least, test.most, replicas[0].Raft.Snapshot)
			}
		})
	}
}

// The limits are the production defaults divided by 1024. The smaller state therefore corresponds to 512 MiB.
func TestWriteCostDoesNotGrowWithState(t *testing.T) {
	const valueBytes = 4 << 10
	for _, test := range []struct{ partitions, busy, keys int }{{1, 1, 128}, {1, 1, 512}, {2, 2, 512}, {16, 16, 128}, {16, 16, 512}, {16, 1, 512}} {
		c := newCluster(t, 1, slices.Repeat([][]ring.NodeID{{1}}, test.partitions)...)
		c.boot(1, func(c *node.Config) {
			c.Logs.Operations, c.Logs.Bytes = c.Logs.Operations>>10, c.Logs.Bytes>>10
			c.SnapshotBytes, c.GenerationBytes, c.Raft.TrailingBytes = c.SnapshotBytes>>10, c.GenerationBytes>>10, c.Raft.TrailingBytes>>10
		})
		c.world.RunUntil(func() bool { return false }, 3*time.Second)
		born := c.clusterMap(1).Stamp
		write := func(n, partitions int) {
			for i := range n {
				c.serial++
				command := store.Command{
					Session: store.Session{ID: 1, Born: uint64(born), Serial: c.serial, Acked: c.serial - 1},
					Ops:     []store.Op{{Kind: store.Put, Key: fmt.Append(nil, i/partitions%(test.keys/test.partitions)), Value: make([]byte, valueBytes)}},
				}
				to := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(i % partitions))}
				if r := c.ask(to, message.Request{ID: 1, Seen: born, Body: command.AppendTo(nil)}).(message.Response); r.Outcome != message.Done {
					t.Fatal(r)
				}
			}
		}
		write(2*test.keys, test.partitions)
		before, writes := c.disks[1].Counts().WrittenBytes, 4*test.keys
		write(writes, test.busy)
		if cost := float64(c.disks[1].Counts().WrittenBytes-before) / float64(writes*valueBytes); cost < 1.5 || cost > 3 {
			t.Errorf("%+v: %.2f bytes are written for each byte of a client", test, cost)
		} else {
			t.Logf("%+v: %.2f", test, cost)
		}
	}
}
