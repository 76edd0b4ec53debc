package docs_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// Simulated clusters run on shorter times and smaller limits, or take a default as it is. So the defaults that the
// manual states are pinned here. Change the manual together with this table.
func TestDefaultsAreAsDocumented(t *testing.T) {
	c := node.Default(ring.Map{})
	for _, d := range []struct {
		name      string
		got, want any
	}{
		{"grace period", directory.DefaultGrace, 15 * time.Minute},
		{"replication factor", directory.DefaultReplicas, 3},
		{"controller interval", c.Controller.Interval, time.Second},
		{"time before moves begin", c.Controller.Debounce, 3 * time.Second},
		{"time before a node leads", c.Controller.Stable, 10 * time.Second},
		{"move timeout", c.Controller.MoveTimeout, 5 * time.Minute},
		{"time for which others take a slow node's share", c.Controller.Backoff, 15 * time.Minute},
		{"moves at a time", ring.MaxMoves, 64},
		{"election timeout", c.Raft.ElectionTimeout, time.Second},
		{"heartbeat interval", c.Raft.HeartbeatInterval, 100 * time.Millisecond},
		{"heartbeats before a group quiesces", c.Raft.QuiesceAfter, 20},
		{"leases", c.Raft.Leases, false},
		{"clock drift that leases tolerate", c.Raft.ClockDrift, 0.2},
		{"session TTL", time.Duration(store.SessionTTL), 10 * time.Minute},
		{"snapshot fetch timeout", snapshot.DefaultFetchTimeout, 30 * time.Second},
	} {
		if d.got != d.want {
			t.Errorf("%s: the default is %v, and the manual says %v", d.name, d.got, d.want)
		}
	}
}
