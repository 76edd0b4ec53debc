package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/network"
)

// besideController returns all servers except the one on which the controller runs.
func (c *elastic) besideController() (others []actors.NodeID) {
	for _, m := range c.newest.Members {
		if id := actors.NodeID(m.ID); id != c.leader(ring.Directory) {
			others = append(others, id)
		}
	}
	return others
}

func TestGrace(t *testing.T) {
	others := []actors.NodeID{1, 2, 3, 4}
	for name, away := range map[string]func(*elastic) (back func()){
		"crashed": func(c *elastic) func() { c.world.Crash(5); return func() { c.world.Restart(5) } },
		"deaf": func(c *elastic) func() {
			return c.network.Add("cut", network.Cut{From: others, To: []actors.NodeID{5}})
		},
		"mute": func(c *elastic) func() {
			return c.network.Add("cut", network.Cut{From: []actors.NodeID{5}, To: others})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newElastic(t, 5)
			back := away(c)
			c.world.Run(grace)
			if !c.member(5).Down || c.newest.Held()[5] != c.places.Held()[5] {
				t.Fatalf("at the end of the grace: %+v", c.newest)
			}
			c.world.Run(grace / 2)
			if c.newest.Held()[5] > 0 {
				t.Fatalf("after the grace: %+v", c.newest)
			}
			back()
			c.settle(1, 2, 3, 4, 5)
		})
	}
}

func TestGraceOutlastsControllers(t *testing.T) {
	c := newElastic(t, 5)
	c.world.Crash(5)
	for range 6 {
		c.world.Run(grace / 6)
		c.reboot(c.leader(ring.Directory))
	}
	c.settle(1, 2, 3, 4)
}

func TestNodeThatKeepsFailingIsReplaced(t *testing.T) {
	c := newElastic(t, 4)
	for range 12 {
		c.world.Restart(4)
		c.world.Run(2 * time.Second)
		c.world.Crash(4)
		c.world.Run(grace / 4)
	}
	if c.newest.Held()[4] > 0 {
		t.Errorf("%+v", c.newest)
	}
}

func TestOneWitnessIsNotEnough(t *testing.T) {
	c := newElastic(t, 3)
	epoch, controller, other := c.newest.Epoch, []actors.NodeID{c.leader(ring.Directory)}, c.besideController()[:1]
	c.network.Add("cut", network.Cut{From: other, To: controller})
	c.world.Run(2 * grace)
	if c.newest.Epoch != epoch {
		t.Errorf("%+v", c.newest)
	}
}

func TestNoNodeIsLeftToHeal(t *testing.T) {
	c := newElastic(t, 3)
	c.world.Crash(3)
	c.world.Run(grace)
	c.settle(1, 2, 3)
	if waits := c.waits(); !strings.Contains(waits, "dead node 3: add a node") {
		t.Error(waits)
	}
	c.join(4)
	c.settle(1, 2, 4)
}

func TestLostVolume(t *testing.T) {
	lose := func() *elastic {
		c := newElastic(t, 5)
		c.world.Crash(2)
		c.world.Run(8 * time.Second)
		c.join(2)
		return c
	}
	t.Run("the new node takes its place", func(t *testing.T) {
		c := lose()
		c.settle(1, 3, 4, 5, 6)
		if got, want := c.newest.PartitionsOf(6), c.places.PartitionsOf(2); !slices.Equal(got, want) || !c.newest.WasRemoved(2) {
			t.Errorf("it has the partitions %v, want %v; members %v", got, want, c.newest.Members)
		}
	})
	t.Run("the volume comes back", func(t *testing.T) {
		c := lose()
		c.world.Run(2 * time.Second)
		if c.member(2).State != ring.Removing {
			t.Fatalf("%+v", c.newest)
		}
		c.world.Crash(6)
		c.world.Restart(2)
		c.command(directory.Command{Kind: directory.Announce, Member: c.places.Members[1]})
		c.settle(1, 2, 3, 4, 5)
	})
	returns := func(c *elastic) {
		c.world.Restart(2)
		c.command(directory.Command{Kind: directory.Announce, Member: ring.Member{ID: 2, Address: "elsewhere:2"}})
	}
	t.Run("the member comes back at another address", func(t *testing.T) {
		c := lose()
		c.world.Run(2 * time.Second)
		returns(c)
		c.settle(1, 2, 3, 4, 5, 6)
	})
	t.Run("the member comes back after an operator removed it", func(t *testing.T) {
		c := lose()
		c.world.Run(2 * time.Second)
		c.remove(2)
		returns(c)
		c.settle(1, 3, 4, 5, 6)
	})
}

func TestTargetFails(t *testing.T) {
	c := newElastic(t, 3)
	c.join(4)
	c.world.RunUntil(func() bool { return len(c.newest.Moves) > 0 }, grace)
	c.world.Crash(4)
	c.world.Run(10 * time.Second)
	if len(c.newest.Moves) > 0 || !strings.Contains(c.waits(), "destination node 4 is not up") {
		t.Errorf("moves %v, waits %s", c.newest.Moves, c.waits())
	}
	c.world.Restart(4)
	c.settle(1, 2, 3, 4)
}

func TestReplicationFactors(t *testing.T) {
	c := newElastic(t, 5)
	for _, factor := range []int{5, 1, 3} {
		c.command(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: factor}})
		c.settle(1, 2, 3, 4, 5)
		if len(c.newest.Owners[0]) != factor {
			t.Errorf("factor %d: %v", factor, c.newest.Owners)
		}
	}
}
