package node_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// newIncomplete creates a cluster and starts only its first members. It does not advance the simulated time.
func newIncomplete(t *testing.T, members int, started actors.NodeID, old ...actors.NodeID) *elastic {
	c := &elastic{old: map[actors.NodeID]bool{}}
	for _, id := range old {
		c.old[id] = true
	}
	c.network = network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) })
	c.cluster = newClusterOn(t, c.network, members)
	var err error
	if c.places, err = directory.FirstMap(5, "test", c.places.Members, 8, ring.Settings{Replicas: members, Grace: grace}); err != nil {
		t.Fatal(err)
	}
	c.newest, c.halts = c.places, c.record().halts
	for id := range started {
		c.start(id+1, c.places)
	}
	return c
}

func (c *elastic) wantLevel(id actors.NodeID, level uint64) {
	c.t.Helper()
	s := c.status(id)
	if len(s.Replicas) == 0 || s.Raising {
		c.t.Fatalf("node %v has %d replicas; raising: %v", id, len(s.Replicas), s.Raising)
	}
	for _, r := range s.Replicas {
		if got := max(r.Summary.Level, store.FirstLevel); got != level {
			c.t.Fatalf("node %v: group %d is at level %d, want %d", id, r.Group, got, level)
		}
	}
}

func TestNewClusterRaisesLevelBeforeItIsReady(t *testing.T) {
	for _, size := range []struct {
		members int
		started actors.NodeID
	}{{1, 1}, {3, 3}, {3, 2}, {5, 3}} {
		c := newIncomplete(t, size.members, size.started)
		for s := c.status(1); len(s.Replicas) == 0 || s.Raising; s = c.status(1) {
			c.world.Run(10 * time.Millisecond)
			if c.world.Now() > 10*time.Second {
				t.Fatalf("%+v: the level is still being raised", size)
			}
		}
		c.wantLevel(1, store.Level)
	}
}

func TestInitialMemberArrivesLate(t *testing.T) {
	c := newIncomplete(t, 3, 2)
	c.world.Run(10 * time.Second)
	c.old[3] = true
	c.start(3, c.places)
	c.world.Run(10 * time.Second)
	if !c.status(3).Waiting {
		t.Fatal("an older release was admitted")
	}
	clear(c.old)
	c.reboot(3)
	c.settle(1, 2, 3)
	c.wantLevel(3, store.Level)
}

func TestHeartbeatOfPreviousReleaseIsRefused(t *testing.T) {
	c := newIncomplete(t, 3, 2)
	c.world.Run(10 * time.Second)
	c.world.AddNode(3, func(spawn func(string, actors.Actor) actors.Ref) { spawn("pulse", previousRelease{}) })
	c.world.Run(time.Second)
	if h := c.status(1).Hearings[1]; h.NeverMet != (store.Level > store.TypesLevel) {
		t.Errorf("at level %d node 1 reports %+v", store.Level, h)
	}
}

// previousRelease sends the first heartbeat of a release that has a directory group and sends no feature level.
type previousRelease struct{}

func (previousRelease) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if _, started := m.(actors.Started); started {
		ctx.Send(actors.Ref{Node: 1, Name: "pulse"}, node.Heartbeat{DiskID: 3, RunID: 3, Sequence: 1, Epoch: 1})
	}
}

func TestMemberThatHasStartedBlocksLevel(t *testing.T) {
	c := newElastic(t, 3, 3)
	c.world.Crash(3)
	c.reboot(1, 2)
	c.wantLevel(1, store.FirstLevel)
	c.world.Restart(3)
	c.world.Run(5 * time.Second)
	if len(c.halts) > 0 || !c.up(3) {
		t.Errorf("the older release cannot return: %v", c.halts)
	}
}

func TestUpgradedClusterWaitsForMemberThatHasNeverStarted(t *testing.T) {
	c := newIncomplete(t, 3, 2, 1, 2)
	c.world.Run(5 * time.Second)
	clear(c.old)
	c.reboot(1, 2)
	c.wantLevel(1, store.FirstLevel)
	c.old[1] = true
	c.reboot(1)
	if len(c.halts) > 0 {
		t.Errorf("the upgrade cannot be rolled back: %v", c.halts)
	}
}
