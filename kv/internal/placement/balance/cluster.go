// Package balance is the planner's search for the exceptions to the ring that relieve filling nodes and spread busy leaders, and for
// their return. [Plan] is a pure function of a [Cluster]. docs/internals/placement.md explains its decisions.
package balance

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/zones"
	"github.com/understudy-kv/understudy/ring"
)

// A Cluster is the target placement of a map, with the measured bytes, limits and calls.
type Cluster struct {
	Map ring.Map
	// Nodes is in the order of the map's members.
	Nodes []Node
	// Partitions omits the spare groups.
	Partitions []Partition
	// Allowance limits the destinations of replicas.
	Allowance ledger.Allowance
	// BusyCalls is the number of calls per second below which a node keeps its leaders. Zero selects the default.
	BusyCalls uint64

	isProjected bool // the partitions have yet to reach their sizes
}

// A Node is a member, and what a plan may do with it.
type Node struct {
	ID ring.NodeID
	// Limits decide whether a replica fits.
	Limits ledger.Limits
	// Capacity lets the search compare nodes in one unit: see [ledger.Ledger.Capacity].
	Capacity uint64
	// Ready reports that the node can receive replicas.
	Ready bool
	// KeepsReplicas forbids moving the replicas that the node has. Replicas that it has yet to receive may still go elsewhere.
	KeepsReplicas bool
	// KeepsLeaders forbids moving leadership to or from the node.
	KeepsLeaders bool
}

// A Partition is one partition's placement, size and load.
type Partition struct {
	// Owners is the target placement, and Holders are the nodes that have a replica or are receiving one.
	Owners, Holders []ring.NodeID
	// Pinned are the owners that must stay, and Barred are the nodes that must not become owners.
	Pinned, Barred []ring.NodeID
	// Failing are the holders that are down or left behind. Healthy reports that the partition has a leader, and that the other
	// holders work.
	Failing []ring.NodeID
	Healthy bool
	// Staying are the holders that the target placement does without, but that have to stay because no owner can take their replica.
	Staying []ring.NodeID
	// Weight is the size of one replica.
	ledger.Weight

	// Leader is zero if no leader has answered. Electable are the nodes to which leadership may move.
	Leader    ring.NodeID
	Electable []ring.NodeID
	// Calls is the number of calls per second, and Served is the leader's counter of calls.
	Calls, Served uint64
}

// lasting returns the bytes that count toward a node's fill.
func (p Partition) lasting() int64 { return int64(p.Lasting()) }

// occupants returns the nodes on which the partition takes or claims room.
func (p Partition) occupants() []ring.NodeID { return append(slices.Clip(p.Owners), p.Staying...) }

// isSettled reports whether the partition is healthy, and has no move ahead.
func (p Partition) isSettled() bool { return p.Healthy && ring.SameNodes(p.Owners, p.Holders) }

// A Change is one step of a plan. It refers to the placement that results from the steps before it.
type Change struct {
	ring.Exception
	// Bytes is how much data the destination has to receive.
	Bytes  uint64
	Reason string
}

// Plan returns a few changes that make the cluster clearly more even. Usually there are none. Capacity comes before load, so a plan
// moves either replicas or leaders.
func Plan(c Cluster) []Change {
	if changes := PlanReplicas(c); len(changes) > 0 {
		return changes
	}
	return planLeaders(c)
}

// Exceptions returns the changes in the form that directory.Except takes.
func Exceptions(changes []Change) (list []ring.Exception) {
	for _, change := range changes {
		list = append(list, change.Exception)
	}
	return list
}

// whole is the unit of shares, which are thousandths.
const whole = int64(ledger.Whole)

// unlimited is the capacity of a node without a limit.
const unlimited = 1 << 44

// maxShare limits the shares that are multiplied by a capacity, so that the product cannot overflow.
const maxShare = 100 * whole

func (n Node) capacity() int64 { return int64(min(cmp.Or(n.Capacity, unlimited), unlimited)) }

// share returns the share of the node's capacity that so many bytes take.
func (n Node) share(bytes int64) int64 { return bytes * whole / n.capacity() }

func percent(share int64) int64 { return ledger.Fill(share).Percent() }

// positions returns the index of each node in Nodes.
func (c Cluster) positions() map[ring.NodeID]int {
	at := make(map[ring.NodeID]int, len(c.Nodes))
	for i, n := range c.Nodes {
		at[n.ID] = i
	}
	return at
}

// sums adds up a size of the partitions for each of their occupants.
func (c Cluster) sums(size func(p int) int64) []int64 {
	sums, at := make([]int64, len(c.Nodes)), c.positions()
	for p, partition := range c.Partitions {
		for _, id := range partition.occupants() {
			sums[at[id]] += size(p)
		}
	}
	return sums
}

func (c Cluster) lasting(p int) int64 { return c.Partitions[p].lasting() }

func (c Cluster) spread() zones.Spread {
	owners := make([][]ring.NodeID, len(c.Partitions))
	for p, partition := range c.Partitions {
		owners[p] = partition.Owners
	}
	return zones.NewSpread(c.Map.Members, owners)
}

// clone returns a copy in which the fields of nodes and partitions may be replaced.
func (c Cluster) clone() Cluster {
	c.Nodes = slices.Clone(c.Nodes)
	c.Partitions = slices.Clone(c.Partitions)
	return c
}
