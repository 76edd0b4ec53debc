package node_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// newLinkedCluster runs three servers on a network without delays.
func newLinkedCluster(t *testing.T) (*cluster, *network.Network) {
	n := network.New(func(purpose string, keys ...uint64) network.Stream { return sim.Seed(1).Stream(purpose, keys...) })
	c := newClusterOn(t, n, 3, []ring.NodeID{1, 2, 3})
	c.run(1, 2, 3)
	c.world.Run(3 * time.Second)
	return c, n
}

// hearing returns what node 1 reports about node 2 or 3.
func (c *cluster) hearing(of int) wire.Hearing { return c.status(1).Hearings[of-2] }

func TestHeartbeatsMeasureRoundTrips(t *testing.T) {
	c, n := newLinkedCluster(t)
	for _, roundTrip := range []time.Duration{40 * time.Millisecond, 600 * time.Millisecond, 2 * time.Millisecond} {
		lift := n.Add("distance", network.Slow{A: 1, B: 2, Wait: roundTrip / 2})
		c.world.Crash(2) // its clock restarts from zero
		c.world.Restart(2)
		c.world.Run(6 * time.Second)
		h := c.hearing(2)
		if (h.RoundTrip-roundTrip).Abs() > time.Millisecond || h.TooSlow != (roundTrip > election/2) || h.Unstable || h.Overdue {
			t.Errorf("a round trip of %v is reported as %+v", roundTrip, h)
		}
		if near := c.hearing(3).RoundTrip; near == 0 || near > time.Millisecond {
			t.Errorf("the round trip to the near node is %v", near)
		}
		lift()
	}
}

func TestRepeatedSilenceMakesALinkUnstable(t *testing.T) {
	c, n := newLinkedCluster(t)
	for lapse := 1; lapse <= 3; lapse++ {
		lift := n.Add("cut", network.Cut{From: []actors.NodeID{2}, To: []actors.NodeID{1}})
		c.world.Run(7 * heartbeat)
		if h := c.hearing(2); !h.Overdue || h.Silent {
			t.Errorf("after seven missing heartbeats: %+v", h)
		}
		c.world.Run(election)
		if h := c.hearing(2); !h.Silent || h.RoundTrip != 0 {
			t.Errorf("during the cut: %+v", h)
		}
		lift()
		c.world.Run(election)
		if h := c.hearing(2); h.Silent || h.Overdue || h.Unstable != (lapse == 3) {
			t.Errorf("after cut %d: %+v", lapse, h)
		}
	}
	c.world.Run(10 * election)
	if h := c.hearing(2); h.Unstable {
		t.Errorf("after ten calm seconds: %+v", h)
	}
}

// dropsLarge is a network that drops all packets to one node that are longer than a heartbeat.
type dropsLarge struct{ to actors.NodeID }

func (d dropsLarge) Judge(p network.Packet, _ network.Stream) network.Decision {
	return network.Decision{Lost: p.To == d.to && p.Size > 500}
}

func TestFollowerKnowsHowFarItIsBehind(t *testing.T) {
	c, n := newLinkedCluster(t)
	leader := actors.NodeID(c.clusterMap(1).Leaders[0])
	follower := leader%3 + 1
	n.Add("MTU", dropsLarge{follower})
	c.put(0, string(make([]byte, 600)))
	c.world.Run(election)
	if s, commit := c.status(follower).Replicas[0].Raft, c.status(leader).Replicas[0].Raft.Commit; s.LeaderCommit != commit || s.Commit >= commit {
		t.Errorf("the leader has committed entry %d, and the follower reports %+v", commit, s)
	}
}
