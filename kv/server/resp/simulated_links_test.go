package resp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// runSixNodes runs a test on six nodes with eight partitions. It passes the replicas of each partition.
func runSixNodes(t *testing.T, test func(t *testing.T, c *simtest.Cluster, replicas [][]int)) {
	simtest.Run(t, simtest.Config{Scenario: "testdata/six-nodes.yaml", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		var replicas [][]int
		for _, owners := range c.Client().Map().Owners {
			replicas = append(replicas, []int{int(owners[0]), int(owners[1]), int(owners[2])})
		}
		test(t, c, replicas)
	})
}

func cutPairs(c *simtest.Cluster, node int, others []int, d time.Duration) {
	for _, other := range others {
		c.Strike(plan.Strike{Kind: plan.CutPair, Target: plan.On(node), To: other, For: d})
	}
}

// tagIn returns a hash tag in one of eight partitions.
func tagIn(partition int) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); ring.Partition(ring.Slot([]byte(tag)), 8) == partition {
			return tag
		}
	}
}

// The neighbor holds a replica of partition 0, so the master keeps a majority there, and loses most other partitions.
func TestSimulatedMasterWithOneNeighborResigns(t *testing.T) {
	runSixNodes(t, func(t *testing.T, c *simtest.Cluster, replicas [][]int) {
		master, neighbor := replicas[0][0], replicas[0][2]
		if named := masterNamedBy(t, c, neighbor); named != master {
			t.Fatalf("node %d is the first master, want node %d", named, master)
		}
		cutPairs(c, master, slices.DeleteFunc([]int{1, 2, 3, 4, 5, 6}, func(n int) bool { return n == master || n == neighbor }), time.Minute)
		time.Sleep(6 * time.Second)
		dialProbe(t, c, c.StandaloneAddresses()[master-1]).send("PING").expect(time.Second, closed)
		next := masterNamedBy(t, c, neighbor)
		dialProbe(t, c, c.StandaloneAddresses()[next-1]).send("SET k 1").expect(time.Second, "OK")
	})
}

// The only nodes that can see a fault of the master may be nodes that no library asks.
func TestSimulatedNodesWithoutClientsReplaceTheMaster(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "testdata/three-nodes.yaml", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		c.Strike(plan.Strike{Kind: plan.Lead, Target: plan.On(1), For: time.Second})
		time.Sleep(time.Second)
		c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(1), For: time.Minute})
		time.Sleep(6 * time.Second)
		if master := c.Client().Map().SentinelMaster; master != 2 && master != 3 {
			t.Errorf("the map names node %d", master)
		}
	})
}

// Partition 0 also has the coordinator and the channels.
func TestSimulatedNodeServesAPartitionWhoseReplicasItCannotReach(t *testing.T) {
	runSixNodes(t, func(t *testing.T, c *simtest.Cluster, replicas [][]int) {
		node, leader, tag := replicas[0][2], replicas[0][0], tagIn(0)
		dial := func() *probe { return dialProbe(t, c, c.StandaloneAddresses()[node-1]) }
		worker := dial().send("BLPOP " + tag + "jobs 0")
		subscriber := dial().send("SUBSCRIBE news").expect(time.Second, "subscribe")
		cutPairs(c, node, replicas[0][:2], time.Minute)
		time.Sleep(7 * time.Second)

		producer := dialProbe(t, c, c.Addresses()[leader-1])
		producer.send("RPUSH "+tag+"jobs first").expect(time.Second, "1").send("PUBLISH news today").expect(time.Second, "1")
		worker.expect(time.Second, "first")
		subscriber.expect(time.Second, "today")
		dial().send("SET "+tag+" 41").expect(time.Second, "OK").send("INCR "+tag).expect(time.Second, "42")
		dial().send("MSET "+tag+" both "+tagIn(1)+" both").expect(2*time.Second, "OK").send("GET "+tag).expect(time.Second, "both")
		dialProbe(t, c, c.ReplicaAddresses()[node-1]).send("GET "+tag).expect(2*time.Second, "both")
	})
}

// flap isolates some nodes for a moment, and then waits for a part of the time in which their links work.
func flap(c *simtest.Cluster, cut, wait time.Duration, nodes ...int) {
	for _, node := range nodes {
		outages["isolated"](c, node, cut)
	}
	time.Sleep(cut + wait)
}

func TestSimulatedFlappingNodeKeepsNoClients(t *testing.T) {
	for _, gap := range []time.Duration{2 * time.Second, 5 * time.Second} {
		t.Run(gap.String(), func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				time.Sleep(5 * time.Second)
				address := c.StandaloneAddresses()[master-1]
				client := dialProbe(t, c, address)
				flap(c, 2*time.Second, gap, master)
				for range 3 {
					flap(c, 2*time.Second, gap, master)
					client.expect(time.Second/10, closed)
					client = dialProbe(t, c, address).send("PING").expect(time.Second/10, closed)
					if masterNamedBy(t, c, second) == master {
						t.Error("the flapping node is the master")
					}
				}
				time.Sleep(9*time.Second - gap)
				dialProbe(t, c, address).send("SET k 1").expect(time.Second, "OK")
			})
		})
	}
}

func TestSimulatedNodesServeBetweenFailuresOfTheWholeNetwork(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
		time.Sleep(5 * time.Second)
		for range 3 {
			flap(c, 2*time.Second, 2*time.Second, master, second)
			for _, address := range c.StandaloneAddresses() {
				dialProbe(t, c, address).send("SET k 1").expect(2*time.Second, "OK")
			}
		}
	})
}

// Node 1 is far from nodes 2 and 3, which must pass the roles back and forth.
func TestSimulatedRolesStayAwayFromADistantNode(t *testing.T) {
	for name, test := range map[string]struct {
		strike plan.Strike
		within time.Duration
	}{
		"stop":     {plan.Strike{Kind: plan.Stop, Grace: 5 * time.Second}, time.Second},
		"crash":    {plan.Strike{Kind: plan.Crash}, 8 * time.Second},
		"cut":      {plan.Strike{Kind: plan.Isolate}, 8 * time.Second},
		"avoid":    {plan.Strike{Kind: plan.Avoid, Reverts: true}, 5 * time.Second},
		"failover": {within: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: "testdata/far-zone.yaml", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
				time.Sleep(3 * time.Second)
				c.Strike(plan.Strike{Kind: plan.Lead, Target: plan.On(2), For: time.Second})
				for _, master := range []int{2, 3, 2} {
					time.Sleep(15 * time.Second)
					near, strike := 5-master, test.strike
					strike.Target, strike.For = plan.On(master), 9*time.Second
					if strike.Kind == "" {
						dialSentinel(t, c, 1).send("SENTINEL FAILOVER mymaster").expect(5*time.Second, "OK")
					} else {
						c.Strike(strike)
					}
					time.Sleep(test.within)
					host, _, _ := strings.Cut(c.Addresses()[near-1], ":")
					client := dialProbe(t, c, c.Addresses()[near-1]).send("SET k 1").expect(time.Second, "OK")
					client.send("CLUSTER SLOTS").expect(time.Second, `:"16383" *[$"`+host+`"`)
					if named := masterNamedBy(t, c, near); named != near {
						t.Fatalf("node %d has succeeded node %d", named, master)
					}
				}
			})
		})
	}
}
