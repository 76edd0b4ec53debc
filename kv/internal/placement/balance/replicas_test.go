package balance

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

type nodes = []ring.NodeID

// withDeadNode returns a cluster with the given partitions, whose last node is dead.
func withDeadNode(t *testing.T, count int, partitions ...Partition) Cluster {
	c := newCluster(t, count, 1, len(partitions), 3)
	c.Partitions = partitions
	c.Map.Members[count-1].Down, c.Map.Members[count-1].Downtime = true, c.Map.Settings.Grace
	c.Nodes[count-1].Ready = false
	return c
}

// The ring moves partition 1 from node 5 to the empty node 6, and gives node 5 the lost replica.
func TestLostReplicaTakesTheDestinationOfAHopelessMove(t *testing.T) {
	c := withDeadNode(t, 7,
		Partition{Holders: nodes{1, 2, 7}, Owners: nodes{1, 2, 5}, Bytes: 670 * mebibyte},
		Partition{Holders: nodes{3, 4, 5}, Owners: nodes{3, 4, 6}, Bytes: 910 * mebibyte, Healthy: true},
	)
	if got, want := Exceptions(planReplicas(c)), []ring.Exception{{Partition: 0, From: 5, To: 6}}; !slices.Equal(got, want) {
		t.Errorf("the plan is %+v, want %+v", got, want)
	}
}

// Node 3 would be relieved if partition 0 stayed on node 2. But then only node 4 could replace the lost replica.
func TestReliefKeepsTheDestinationThatHealingNeeds(t *testing.T) {
	for held, want := range map[uint64]bool{800: false, 100: true} {
		c := withDeadNode(t, 5,
			Partition{Holders: nodes{1, 2, 5}, Owners: nodes{1, 3, 4}, Pinned: nodes{4}, Bytes: 200 * mebibyte},
			Partition{Holders: nodes{3}, Owners: nodes{3}, Pinned: nodes{3}, Bytes: 600 * mebibyte},
			Partition{Holders: nodes{4}, Owners: nodes{4}, Pinned: nodes{4}, Bytes: held * mebibyte},
		)
		plan := Exceptions(planReplicas(c))
		if relieves := slices.Contains(plan, ring.Exception{Partition: 0, From: 3, To: 2}); relieves != want {
			t.Errorf("with %d MiB on node 4, the plan is %+v", held, plan)
		}
	}
}
