package balance

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

func TestReliefNeedsADestinationWithRoom(t *testing.T) {
	for held, want := range map[uint64]int{100: 1, 800: 0} {
		c := Cluster{Map: ring.Map{Replicas: 1, Members: []ring.Member{{ID: 1}, {ID: 2}}}, Allowance: ledger.ForOptional}
		for _, member := range c.Map.Members {
			c.Nodes = append(c.Nodes, Node{ID: member.ID, Limits: ledger.Limits{Memory: 1000}, Capacity: 1000, Ready: true})
		}
		for p, bytes := range []uint64{500, 450, held} {
			owners := []ring.NodeID{ring.NodeID(1 + p/2)}
			c.Partitions = append(c.Partitions, Partition{Owners: owners, Holders: owners, Healthy: true, Weight: ledger.Weight{Memory: bytes}})
		}
		if changes := PlanReplicas(c); len(changes) != want {
			t.Errorf("beside %d bytes on node 2, the plan is %+v", held, changes)
		}
	}
}
