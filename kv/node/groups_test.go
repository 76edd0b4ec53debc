package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
)

// grow raises the partition count from eight to twelve, and checks that the new groups start. It calls meanwhile after
// the groups were added to the map.
func (c *elastic) grow(meanwhile func()) {
	c.t.Helper()
	c.command(directory.Command{Kind: directory.Resize, Partitions: 12})
	if !c.world.RunUntil(func() bool { return c.newest.Added == 4 }, 10*time.Second) {
		c.t.Fatalf("no group was added: %s", c.waits())
	}
	meanwhile()
	if !c.world.RunUntil(func() bool { return c.newest.Span() == 12 }, 30*time.Second) {
		c.t.Fatalf("the new groups do not start: %s", c.waits())
	}
}

func TestNewGroupsAvoidAbsentNodes(t *testing.T) {
	c := newElastic(t, 5)
	c.world.Crash(5)
	c.world.Run(5 * time.Second)
	c.grow(func() {})
	for p := 8; p < 12; p++ {
		if slices.Contains(c.newest.FoundersOf(p), 5) {
			t.Errorf("partition %d starts on %v", p, c.newest.FoundersOf(p))
		}
	}
}

func TestNewGroupsStartOnDamagedJournals(t *testing.T) {
	for _, restart := range []bool{false, true} {
		c := newElastic(t, 3)
		for id := actors.NodeID(1); id <= 3; id++ {
			c.world.Crash(id)
			if !c.disks[id].FlipBit("journal-1", 3, 100) {
				t.Fatal("there is nothing to damage")
			}
			c.world.Restart(id)
			c.world.Run(10 * time.Second)
			if !c.status(id).Damaged {
				t.Fatalf("node %v has not noticed the damage", id)
			}
		}
		c.grow(func() {
			for id := actors.NodeID(1); restart && id <= 3; id++ {
				c.world.Crash(id)
				c.world.Restart(id)
			}
		})
	}
}

func TestAddedGroupsSurviveLostMapFile(t *testing.T) {
	c := newElastic(t, 3)
	c.grow(func() {})
	c.world.Run(5 * time.Second)
	c.world.Crash(2)
	for _, name := range c.mapFiles(2) {
		c.disks[2].LoseFile(name)
	}
	c.world.Restart(2)
	c.world.Run(5 * time.Second)
	c.world.Crash(1)
	c.world.Run(5 * time.Second)
	if replica, _ := c.status(2).Replica(11); replica.Raft.Leader == 0 || replica.Raft.Damaged {
		t.Errorf("halts: %v; replica: %+v", c.halts, replica)
	}
}
