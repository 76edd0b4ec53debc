package node_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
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
