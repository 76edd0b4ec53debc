package balance

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

const mebibyte = 1 << 20

// newCluster returns an empty cluster as the ring places it. Each node has a capacity of 1000 MiB.
func newCluster(t *testing.T, nodes, zones, partitions, replicas int) Cluster {
	c := Cluster{Allowance: ledger.ForOptional}
	var members []ring.Member
	for i := range nodes {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Zone: fmt.Sprint(i % zones)})
		c.Nodes = append(c.Nodes, Node{ID: members[i].ID, Ready: true})
		c.Nodes[i].setLimit(1000 * mebibyte)
	}
	m, err := directory.FirstMap(1, "", members, partitions, ring.Settings{Replicas: replicas})
	if err != nil {
		t.Fatal(err)
	}
	c.Map = m
	c.Map.Level = directory.BalanceLevel
	for _, owners := range m.Owners {
		c.Partitions = append(c.Partitions, Partition{Owners: owners, Holders: owners, Healthy: true, Leader: owners[0], Electable: owners})
	}
	return c
}

func (n *Node) setLimit(bytes uint64) { n.Limits.Memory, n.Capacity = bytes, bytes }

// skewed returns a copy of c with some large nodes, some large partitions and some busy partitions.
func skewed(c Cluster, random *rand.Rand) Cluster {
	c = c.clone()
	for i := range c.Nodes {
		if random.IntN(4) == 0 {
			c.Nodes[i].setLimit(2000 * mebibyte)
		}
	}
	draw := func() uint64 {
		if random.IntN(max(4, len(c.Partitions)/30)) == 0 {
			return 200 + random.Uint64N(800)
		}
		return 50 + random.Uint64N(100)
	}
	for p := range c.Partitions {
		c.Partitions[p].Memory, c.Partitions[p].Calls = draw()*mebibyte, draw()
	}
	return c
}

// grow multiplies the size of all partitions.
func (c Cluster) grow(factor float64) {
	for p := range c.Partitions {
		c.Partitions[p].Memory = uint64(float64(c.Partitions[p].Memory) * factor)
	}
}

func (c Cluster) fills() []float64 {
	fills := make([]float64, len(c.Nodes))
	for _, p := range c.Partitions {
		for _, id := range p.Owners {
			fills[id-1] += float64(p.Memory) / float64(c.Nodes[id-1].Capacity)
		}
	}
	return fills
}

func (c Cluster) fullest() float64 { return slices.Max(c.fills()) }

func (c Cluster) busiest() int64 { return slices.Max(c.led(c.calls)) }

// crowding counts the pairs of owners that share a zone.
func (c Cluster) crowding(owners []ring.NodeID) (pairs int) {
	for i, a := range owners {
		for _, b := range owners[:i] {
			if c.Map.Members[a-1].Zone == c.Map.Members[b-1].Zone {
				pairs++
			}
		}
	}
	return pairs
}

// carryOut makes the changes, checks that they do no harm, and returns the bytes that they copy.
func (c Cluster) carryOut(t *testing.T, changes []Change) (copied uint64) {
	t.Helper()
	before, busiest := c.fills(), c.busiest()
	for _, change := range changes {
		p, to := &c.Partitions[change.Partition], c.Nodes[change.To-1]
		if !to.Ready || slices.Contains(p.Owners, change.To) != change.Leads() || change.Reason == "" {
			t.Fatalf("%+v is not possible for %+v", change, p)
		}
		if change.Leads() {
			p.Leader = change.To
			continue
		}
		owners := slices.Clone(p.Owners)
		owners[slices.Index(owners, change.From)] = change.To
		if !p.Healthy || slices.Contains(p.Pinned, change.From) || c.crowding(owners) > c.crowding(p.Owners) {
			t.Fatalf("%+v harms %+v", change, p)
		}
		p.Owners, p.Holders, p.Electable = owners, owners, owners
		if p.Leader == change.From {
			p.Leader = change.To
		}
		copied += p.Memory
	}
	for node, fill := range c.fills() {
		if fill > before[node]+1e-9 && fill > min(0.9, slices.Max(before)) {
			t.Fatalf("%+v fill node %d from %.2f to %.2f", changes, node+1, before[node], fill)
		}
	}
	if copied == 0 && c.busiest() > busiest {
		t.Fatalf("%+v raise the busiest node from %d to %d calls", changes, busiest, c.busiest())
	}
	return copied
}

// settle carries out plans until there is none, and returns the bytes that they copy.
func (c Cluster) settle(t *testing.T, plan func(Cluster) []Change) (copied uint64) {
	t.Helper()
	for range 10 + len(c.Nodes) {
		changes := plan(c)
		if len(changes) == 0 {
			return copied
		}
		copied += c.carryOut(t, changes)
	}
	t.Fatalf("the cluster does not settle: %+v", plan(c))
	return copied
}

// seeds runs a test with each of so many seeds, or with a tenth of them under -short.
func seeds(t *testing.T, count uint64, test func(*testing.T, *rand.Rand)) {
	stream := count
	if testing.Short() {
		count = max(count/10, 1)
	}
	for seed := range count {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, stream))) })
	}
}

func TestSeededClustersSettleWithoutHarm(t *testing.T) {
	for _, size := range []struct {
		nodes int
		count uint64
	}{{4, 1000}, {6, 800}, {9, 200}, {20, 30}, {100, 4}, {1000, 2}} {
		t.Run(fmt.Sprint(size.nodes, " nodes"), func(t *testing.T) {
			shapes, relieved := map[[3]int]Cluster{}, 0
			seeds(t, size.count, func(t *testing.T, random *rand.Rand) {
				shape := [3]int{1 + random.IntN(4), size.nodes * (1 + random.IntN(3)), min([]int{1, 2, 3, 3, 3, 5}[random.IntN(6)], size.nodes)}
				if shapes[shape].Nodes == nil {
					shapes[shape] = newCluster(t, size.nodes, shape[0], shape[1], shape[2])
				}
				c := skewed(shapes[shape], random)
				c.grow((0.8 + 0.25*random.Float64()) / c.fullest())
				c.Nodes[random.IntN(size.nodes)].Ready = random.IntN(2) == 0
				c.BusyCalls = uint64(c.busiest() / 2)
				c.Partitions[0].Healthy = false
				c.Partitions[1].Pinned = c.Partitions[1].Owners[:1]
				original, changes := fmt.Sprint(c.Partitions), Plan(c)
				if fmt.Sprint(c.Partitions) != original || !reflect.DeepEqual(changes, Plan(c)) {
					t.Fatal("the plan is not a pure function")
				}
				if c.settle(t, Plan) > 0 {
					relieved++
				}
			})
			if relieved == 0 {
				t.Error("no replica has moved")
			}
		})
	}
}
