package balance

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// Grown returns the map and the target placement of a cluster that has grown to count partitions. The new groups have no owners in that
// map. With balancing, both have the exceptions that smaller nodes will need. The argument ruled holds the bytes that rules will put in
// each partition, and the other keys are spread evenly.
func Grown(s survey.Survey, l ledger.Ledger, count int, ruled map[int]uint64) (m, goal ring.Map, err error) {
	m = s.Map
	present := NewCluster(s, l, m)
	var even ledger.Weight
	for _, p := range present.Partitions {
		even.Memory += p.Memory / uint64(count)
		even.Evictable += p.Evictable / uint64(count)
	}
	for p := range count {
		even.Memory -= min(even.Memory, ruled[p]/uint64(count))
	}
	m.Layout, m.Resize = ring.Layout{Count: count}, ring.Resize{}
	m.Owners = slices.Concat(m.Owners, make([][]ring.NodeID, max(count-len(m.Owners), 0)))
	// The other exceptions keep large replicas off small nodes until their keys have been spread.
	lapses := func(e ring.Exception) bool { return e.Manual || e.Leads() || m.Balance.Mode != ring.BalanceOn }
	m.Balance.Exceptions = slices.DeleteFunc(slices.Clone(m.Balance.Exceptions), lapses)
	goal, err = directory.Goal(m)
	if err != nil {
		return m, goal, err
	}
	m, goal = replan(m, goal, func(m, goal ring.Map) Cluster {
		c := Cluster{Map: m, Nodes: present.Nodes, Allowance: present.Allowance}
		for p, owners := range goal.Owners[:count] {
			c.Partitions = append(c.Partitions, Partition{Owners: owners, Weight: l.Weigh(even.Memory+ruled[p], even.Evictable)})
		}
		return c
	})
	return m, goal, nil
}

// Anticipate returns the balance that a cluster needs once a change of the rules has given the partitions these sizes. The replicas can
// then move while they are still small. Partitions that are about to shrink stay where they are.
func Anticipate(s survey.Survey, l ledger.Ledger, goal ring.Map, sizes []uint64) ring.Balance {
	m, _ := replan(s.Map, goal, func(m, goal ring.Map) Cluster {
		c := NewCluster(survey.Survey{Map: m, Status: s.Status}, l, goal)
		c.isProjected = true
		before := c.sums(c.lasting)
		var leaving, leavingEvictable uint64
		for p, size := range sizes {
			if partition := &c.Partitions[p]; size < partition.Memory {
				evictable := min(partition.Evictable, partition.Memory-size)
				leaving += partition.Memory - size
				leavingEvictable += evictable
				partition.Weight, partition.Pinned = l.Weigh(size, partition.Evictable-evictable), partition.Owners
			}
		}
		evictableShare := leavingEvictable * uint64(whole) / max(leaving, 1)
		for p, size := range sizes {
			partition := &c.Partitions[p]
			partition.Weight = l.Weigh(size, partition.Evictable+(size-partition.Memory)*evictableShare/uint64(whole))
		}
		for node, after := range c.sums(c.lasting) {
			c.Nodes[node].KeepsReplicas = c.Nodes[node].share(after-before[node]) < leastRelief
		}
		return c
	})
	return m.Balance
}

// replan returns m and its goal after a few plans for replicas.
func replan(m, goal ring.Map, describe func(m, goal ring.Map) Cluster) (ring.Map, ring.Map) {
	const maxPlans = 4
	for plans := 0; plans < maxPlans && m.Balance.Mode == ring.BalanceOn; plans++ {
		changes := PlanReplicas(describe(m, goal))
		if len(changes) == 0 {
			break
		}
		next, err := directory.Except(m, Exceptions(changes))
		if err != nil {
			break
		}
		m.Balance = next
		goal, _ = directory.Goal(m) // Except has succeeded, so there is a goal
	}
	return m, goal
}
