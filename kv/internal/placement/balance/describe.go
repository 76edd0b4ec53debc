package balance

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/ring"
)

// NewCluster describes the target placement goal of a surveyed cluster.
func NewCluster(s survey.Survey, l ledger.Ledger, goal ring.Map) Cluster {
	m := s.Map
	c := Cluster{Map: m, Allowance: ledger.ForOptional}
	if slices.ContainsFunc(m.Members, m.Dead) {
		c.Allowance = ledger.ForOptionalBesideDeath
	}
	isPaused := slices.ContainsFunc(m.Members, func(member ring.Member) bool {
		return s.Status(member.ID).Coordinator.LacksRoomFor == m.Resize.Epoch
	})
	keysMove := m.Resizing() && m.Resize.Epoch != 0 && !isPaused // sizes and calls are about to change
	c.Nodes = describeNodes(s, l, keysMove)
	// Eviction follows only the memory limit, so it does not protect a disk that fills first.
	diskFillsFirst := !l.Evicts && slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Capacity != n.Limits.Memory })
	at := c.positions()
	for p := range m.Span() {
		partition := Partition{Owners: goal.Owners[p], Holders: m.Holders(p), Weight: l.Partitions[p]}
		if diskFillsFirst {
			partition.Evictable = 0
		}
		if keysMove && !m.ChangingRules() { // see Grown
			partition.Pinned = slices.Clip(partition.Owners)
		}
		if next := partition.observe(s, p); next != partition.Leader { // their calls are about to change
			c.Nodes[at[partition.Leader]].KeepsLeaders = true
			c.Nodes[at[next]].KeepsLeaders = true
		}
		c.Partitions = append(c.Partitions, partition)
	}
	for rule := range m.Layout.Rules.All() {
		if next, stays := m.Resize.Rules.Find(rule.Prefix); keysMove && (!stays || next.Slot != rule.Slot) {
			shrinking := &c.Partitions[m.Partition(rule.Slot)]
			shrinking.Pinned = slices.Concat(shrinking.Pinned, shrinking.Holders)
		}
	}
	for _, e := range m.Balance.Exceptions {
		isFixed := e.Manual || keysMove // see Anticipate
		if isFixed && e.Partition < len(c.Partitions) {
			c.Partitions[e.Partition].respect(e)
		}
	}
	return c
}

func describeNodes(s survey.Survey, l ledger.Ledger, keysMove bool) (nodes []Node) {
	// A scan visits the nodes in turn, and would miss the keys of a leader that moves to a node that it has passed.
	isScanned := slices.ContainsFunc(s.Map.Members, func(member ring.Member) bool { return s.Status(member.ID).Scanned })
	var largest uint64
	for _, w := range l.Partitions {
		largest = max(largest, w.Disk)
	}
	for _, member := range s.Map.Members {
		id := member.ID
		n := Node{ID: id, Limits: l.Limits[id], Capacity: l.Capacity(id, largest)}
		n.Ready = s.Receives(id) && !n.Limits.HasFullDisk()
		cannotWait := s.Map.ChangingRules() && n.Limits.Peak(l.Present(id)) > ledger.Healing.Fill()
		n.KeepsReplicas = (keysMove && !cannotWait) || l.IsCrowdedOut(id)
		n.KeepsLeaders = keysMove || isScanned || !s.Fitness(id).CanServe()
		nodes = append(nodes, n)
	}
	return nodes
}

// observe fills in the state of partition p. It returns the node that will lead once the controller has caught up.
func (partition *Partition) observe(s survey.Survey, p int) ring.NodeID {
	g := s.Group(p)
	if g.Leader == 0 {
		return 0
	}
	partition.Leader, partition.Calls, partition.Served = g.Leader, g.Status.CallRate, g.Status.Calls
	var unwell []ring.NodeID
	for _, id := range partition.Holders {
		if member, _ := s.Map.Member(id); member.Failing() {
			partition.Failing = append(partition.Failing, id)
		} else if !slices.Contains(g.Healthy, id) && s.Health(p, id) < survey.Behind { // a busy replica often seems to be behind
			unwell = append(unwell, id)
		}
	}
	partition.Healthy = len(unwell) == 0
	if !ring.SameNodes(partition.Owners, partition.Holders) {
		return partition.Leader
	}
	partition.Electable = ring.Without(directory.Candidates(s.Map, p), slices.Concat(unwell, partition.Failing, s.Remote(p, g.Leader)))
	if preferred := partition.Owners[0]; slices.Contains(partition.Electable, preferred) {
		return preferred
	}
	return partition.Leader
}

// respect keeps plans from undoing an exception.
func (partition *Partition) respect(e ring.Exception) {
	if !slices.Contains(partition.Owners, e.To) {
		return
	}
	partition.Pinned = append(partition.Pinned, e.To)
	if e.Leads() {
		partition.Electable = nil
	} else {
		partition.Barred = append(partition.Barred, e.From)
	}
}
