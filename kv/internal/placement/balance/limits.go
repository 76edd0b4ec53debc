package balance

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// Check returns why an operator's change cannot be made now, or nil.
func (c Cluster) Check(e ring.Exception) error {
	if _, err := directory.Except(c.Map, []ring.Exception{e}); err != nil {
		return err
	}
	p, to := e.Partition, c.positions()[e.To]
	partition, n := c.Partitions[p], c.Nodes[to]
	switch {
	case !n.Ready:
		return fmt.Errorf("node %d is not up, or its disk is full: see 'understudy status'", e.To)
	case e.Leads() && c.Map.Members[to].LeadsLast():
		return fmt.Errorf("node %d is avoided as a leader, or its disk is slow: see 'understudy status'", e.To)
	case e.Leads():
		return nil
	case !partition.Healthy && c.hasOtherFailure(partition, e.From):
		return fmt.Errorf("partition %d cannot move while it lacks a leader or another of its replicas: see 'understudy status'", p)
	}
	r := c.occupancy()
	for other := range c.Partitions { // a replica that should leave the node may be unable to
		if other != p && c.holds(to, other) && !slices.Contains(c.Partitions[other].Owners, e.To) {
			r.add(other, to, 1)
		}
	}
	if !r.fits(p, to) {
		return fmt.Errorf("partition %d would fill node %d to %d%%, and moves stop at %d%%: choose a node with more room",
			p, e.To, percent(n.load(r.total[to]+c.bytes(p))), percent(r.ceiling))
	}
	return nil
}

// hasOtherFailure reports whether an unhealthy partition would stay so if the replica that is meant for a node went elsewhere.
func (c Cluster) hasOtherFailure(partition Partition, id ring.NodeID) bool {
	member, _ := c.Map.Member(id)
	return partition.Leader == 0 || (slices.Contains(partition.Holders, id) && !member.Failing())
}

// TooLarge returns the partitions that fill a node wherever they are placed. It returns none if the partitions are even, or if each
// node holds all of them.
func (c Cluster) TooLarge() (list []int) {
	if len(c.Partitions) < 2 || len(c.Nodes) <= c.Map.Replicas {
		return nil
	}
	var total int64
	for p := range c.Partitions {
		total += c.unevictable(p)
	}
	at, spread := c.positions(), c.spread()
	for p, partition := range c.Partitions {
		isFilled := func(n Node) bool { return n.share(partition.unevictable()) > relievedShare }
		isStuck := func(id ring.NodeID) bool {
			return isFilled(c.Nodes[at[id]]) && !slices.ContainsFunc(c.Nodes, func(n Node) bool {
				return n.Ready && !isFilled(n) && !slices.Contains(partition.Owners, n.ID) && spread.Allows(partition.Owners, id, n.ID)
			})
		}
		standsOut := partition.unevictable() > total/int64(len(c.Partitions))*evenShare/whole
		if standsOut && slices.ContainsFunc(partition.Owners, isStuck) {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(c.unevictable(b), c.unevictable(a)) })
	return list
}

// TooBusy returns the partitions that alone have more than twice the calls of the average node.
func (c Cluster) TooBusy() (list []int) {
	most := max(2*c.averageCalls(), c.busyCalls())
	for p := range c.Partitions {
		if c.calls(p) > most {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(a, b int) int { return cmp.Compare(c.calls(b), c.calls(a)) })
	return list
}
