package balance

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

func TestReplicasCoolDownOnlyWhilePlansFollowEachOther(t *testing.T) {
	c, h := newCluster(t, 6, 1, 12, 3), History{Interval: time.Second}
	const filling = 1
	held := c.Map.PartitionsOf(filling)
	for _, p := range held {
		c.Partitions[p].Memory = 880 * mebibyte / uint64(len(held))
	}
	h.Record(0, c)
	for _, p := range held {
		for _, id := range c.Partitions[p].Owners {
			h.cooldowns = append(h.cooldowns, mark{ledger.Replica{Partition: p, Node: id}, cooldownIntervals * time.Second})
		}
	}
	now := time.Duration(0)
	for now < cooldownIntervals*time.Second && len(h.Plan(now, c)) == 0 {
		now += sampleIntervals * time.Second
		h.Record(now, c)
	}
	if now != quietIntervals*time.Second {
		t.Errorf("the node was relieved after %v", now)
	}
}

func TestLeadersDoNotMoveForALoadThatHasEnded(t *testing.T) {
	for busy := ring.NodeID(1); busy <= 4; busy++ {
		c, h := newCluster(t, 4, 1, 9, 3), History{Interval: time.Second}
		var changes []Change
		for now := time.Duration(0); now < 2*time.Minute && len(changes) == 0; now += sampleIntervals * time.Second {
			c = c.clone()
			for p := range c.Partitions {
				if now <= time.Minute || c.Partitions[p].Leader == busy {
					c.Partitions[p].Served += 2000
				}
			}
			h.Record(now, c)
			changes = h.Plan(now, c)
		}
		if len(changes) == 0 {
			t.Errorf("node %d was not relieved", busy)
		}
		for _, change := range changes {
			if c.Partitions[change.Partition].Leader != busy {
				t.Errorf("an idle partition moves while node %d is busy: %v", busy, change)
			}
		}
	}
}
