// Package balance plans the exceptions to the ring that relieve filling nodes and spread busy leaders. [Plan] is a pure
// function of a [Cluster]. docs/internals/membership.md explains its decisions.
package balance

import (
	"cmp"
	"slices"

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
	// Evicts reports that the cluster frees memory by evicting keys.
	Evicts bool
	// BusyCalls is the number of calls per second below which a node keeps its leaders. Zero selects the default.
	BusyCalls uint64
}

// A Node is a member, and what a plan may do with it.
type Node struct {
	ID ring.NodeID
	// Capacity is zero if the node has no limit, or has not answered. See [Capacity].
	Capacity uint64
	// LimitedByDisk reports that the disk determines the capacity.
	LimitedByDisk bool
	// SecondCopy is the disk space beyond the capacity that is kept for the next snapshot of the largest replica.
	SecondCopy uint64
	// Ready reports that the node can receive replicas.
	Ready bool
	// Full reports that the node has reached its memory limit.
	Full bool
	// KeepsReplicas forbids moving the replicas that the node has. Replicas that it has yet to receive may still go elsewhere.
	KeepsReplicas bool
	// KeepsLeaders forbids moving leadership to or from the node.
	KeepsLeaders bool

	restored uint64 // the part of Capacity that the node has had recently, but lacks now
}

// A Partition is one partition's placement, size and load.
type Partition struct {
	// Owners is the target placement, and Holders are the nodes that have a replica or are receiving one.
	Owners, Holders []ring.NodeID
	// Pinned are the owners that must stay, and Barred are the nodes that must not become owners.
	Pinned, Barred []ring.NodeID
	// Healthy reports that the partition has a leader, and that all holders follow it.
	Healthy bool
	// Bytes is the memory of one replica. Eviction can free Evictable of these bytes.
	Bytes, Evictable uint64

	// Leader is zero if no leader has answered. Electable are the nodes to which leadership may move.
	Leader    ring.NodeID
	Electable []ring.NodeID
	// Calls is the number of calls per second, and Served is the leader's counter of calls.
	Calls, Served uint64
}

// unevictable returns the bytes that count toward a node's fill. A cache that evicts is full on purpose.
func (p Partition) unevictable() int64 { return int64(p.Bytes - min(p.Bytes, p.Evictable)) }

// awaited returns the owners that have not begun to receive their replica.
func (p Partition) awaited() []ring.NodeID { return ring.Without(p.Owners, p.Holders) }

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
	if changes := planReplicas(c); len(changes) > 0 {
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

// whole is the unit of shares, which are thousandths. Integers make a plan identical on all processors.
const whole = 1000

// unlimited is the capacity of a node without a limit.
const unlimited = 1 << 44

// maxShare limits the shares that are multiplied by a capacity, so that the product cannot overflow.
const maxShare = 100 * whole

func (n Node) capacity() int64 { return int64(min(cmp.Or(n.Capacity, unlimited), unlimited)) }

// share returns the share of the node's capacity that so many bytes take.
func (n Node) share(bytes int64) int64 { return bytes * whole / n.capacity() }

// load is like share, but judges a destination as the controller does before it begins a move. The second copy counts as used
// space, and only the present capacity counts.
func (n Node) load(bytes int64) int64 {
	return (bytes + int64(n.SecondCopy)) * whole / (n.capacity() - int64(n.restored) + int64(n.SecondCopy))
}

func percent(share int64) int64 { return (share + 5) / 10 }

// positions returns the index of each node in Nodes.
func (c Cluster) positions() map[ring.NodeID]int {
	at := make(map[ring.NodeID]int, len(c.Nodes))
	for i, n := range c.Nodes {
		at[n.ID] = i
	}
	return at
}

// sums adds up a size of the partitions for each of their owners.
func (c Cluster) sums(size func(p int) int64) []int64 {
	sums, at := make([]int64, len(c.Nodes)), c.positions()
	for p, partition := range c.Partitions {
		for _, id := range partition.Owners {
			sums[at[id]] += size(p)
		}
	}
	return sums
}

func (c Cluster) unevictable(p int) int64 { return c.Partitions[p].unevictable() }

func (c Cluster) bytes(p int) int64 { return int64(c.Partitions[p].Bytes) }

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
