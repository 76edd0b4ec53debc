package node_test

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/network"
)

// Node 1 creates the cluster. Its disk is copied when the cluster has the given number of members, and restored from
// that copy when the cluster has four.
func TestCopiesOfEveryAge(t *testing.T) {
	for _, test := range []struct {
		name    string
		members int
		running bool // the disk is copied while the process keeps running
		forks   bool // the copy reaches a higher map epoch than the cluster before it contacts the others
	}{
		{"sole member", 1, false, false},
		{"between joins", 2, false, false},
		{"snapshot of the sole member", 1, true, false},
		{"snapshot between joins", 2, true, false},
		{"snapshot before the last join", 3, true, false},
		{"sole member with a higher epoch", 1, false, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newElastic(t, 1)
			grow := func(members int) {
				for host := len(c.newest.Members) + 1; host <= members; host++ {
					c.join(host)
					c.world.Run(10 * time.Second)
				}
			}
			grow(test.members)
			old := c.disks[1].Copy()
			if !test.running {
				c.reboot(1)
			}
			grow(4)
			if len(c.halts) > 0 {
				t.Fatalf("on the newest disk: %v", c.halts)
			}
			c.world.Crash(1)
			c.disks[1].Replace(old)
			heal := c.network.Add("cut", network.Partition{{1}, {2, 3, 4}})
			c.world.Restart(1)
			c.world.Run(3 * time.Second)
			if test.forks {
				c.newest = c.clusterMap(1).Map
				for i := range c.clusterMap(2).Epoch {
					c.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Grace: time.Hour + time.Duration(i)}})
				}
			}
			heal()
			c.world.Run(election)
			c.wantHalt(1, "older copy")
			if node.CheckUsable(c.disks[1].Offline(), 1) == nil || len(c.halts) != 1 {
				t.Errorf("the copy may start again, or others have halted: %v", c.halts)
			}
		})
	}
}

func TestCopyOfRemovedNodeRemembersTheRemoval(t *testing.T) {
	c := newElastic(t, 4)
	old := c.disks[4].Copy()
	c.remove(4)
	c.settle(1, 2, 3)
	c.disks[4].Replace(old)
	c.world.Restart(4)
	c.world.Run(3 * election)
	if err := node.CheckUsable(c.disks[4].Offline(), 4); !errors.Is(err, node.ErrRemoved) || c.world.Up(4) {
		t.Errorf("the next start finds %v", err)
	}
}

func TestSnapshotRestoredAfterGracefulStop(t *testing.T) {
	c := newElastic(t, 3)
	snapshot := c.disks[3].Copy()
	c.world.Send(root(3), node.Leave{})
	c.world.Run(3 * heartbeat)
	c.world.Crash(3)
	c.disks[3].Replace(snapshot)
	c.world.Restart(3)
	c.world.Run(election)
	c.wantHalt(3, "older copy")
}
