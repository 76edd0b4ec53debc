package resp_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func dialSentinel(t *testing.T, c *simtest.Cluster, node int) *probe {
	return dialProbe(t, c, c.SentinelAddresses()[node-1])
}

// expectEvent reads messages until one has a channel, and a payload that begins with a text.
func (p *probe) expectEvent(channel, payload string) *probe {
	p.t.Helper()
	for {
		got := p.read(5 * time.Second)
		if got == waiting || got == closed {
			p.t.Fatalf("at %v: got %s, want %s %s", p.RemoteAddr(), got, channel, payload)
		}
		if strings.Contains(got, `"`+channel+`" $"`+payload) {
			return p
		}
	}
}

// node-redis subscribes to these patterns, and asks SENTINEL MASTER after each event.
func TestSimulatedEventsLeadAwayFromAFrozenMaster(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		oldHost, _, _ := strings.Cut(c.StandaloneAddresses()[master-1], ":")
		listeners := []*probe{dialSentinel(t, c, second), dialProbe(t, c, c.StandaloneAddresses()[third-1])}
		for _, l := range listeners {
			l.send("PSUBSCRIBE [-+]sdown +slave [-+]odown").expect(time.Second, "psubscribe")
		}
		time.Sleep(time.Second)
		pause(c, master, 10*time.Second)
		for _, l := range listeners {
			l.expectEvent("+sdown", "master mymaster "+oldHost).expectEvent("+odown", "master mymaster "+oldHost)
			l.expectEvent("+slave", "slave "+c.StandaloneAddresses()[master-1])
		}
		if got := dialSentinel(t, c, second).send("SENTINEL MASTER mymaster").read(time.Second); strings.Contains(got, oldHost+`"`) {
			t.Errorf("the frozen master is still named: %s", got)
		}
		dialSentinel(t, c, second).send("SENTINEL SENTINELS mymaster").expect(time.Second, "s_down,sentinel")
		time.Sleep(8 * time.Second)
		for _, l := range listeners {
			l.expectEvent("-sdown", "sentinel ")
		}
	})
}

// A master that wakes from a pause has an outdated map. After the long pause, it also closes its standalone connections.
func TestSimulatedWakingMasterDoesNotNameItself(t *testing.T) {
	for _, length := range []time.Duration{3 * time.Second, 10 * time.Second} {
		t.Run(length.String(), func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, _, _ int) {
				oldHost, _, _ := strings.Cut(c.StandaloneAddresses()[master-1], ":")
				client := dialSentinel(t, c, master).send("PING").expect(time.Second, "PONG")
				pause(c, master, length)
				time.Sleep(length - time.Second)
				outages["deaf"](c, master, 1200*time.Millisecond) // the question is read before the new map arrives
				got := client.send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").read(3 * time.Second)
				if got == waiting || strings.Contains(got, oldHost+`"`) {
					t.Errorf("the node has answered %s", got)
				}
			})
		})
	}
}

// A node whose links return one at a time may reach most partitions before it reaches any other replica of partition 0.
// The test cuts the links from each node to the master and to each third node, so it also covers that case.
func TestSimulatedNodeWithTwoCutLinksKeepsTheMaster(t *testing.T) {
	const nodes = 5
	simtest.Run(t, simtest.Config{Scenario: "testdata/five-nodes.yaml", Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		master := masterNamedBy(t, c, 1)
		for node := 1; node <= nodes; node++ {
			for third := 1; third <= nodes; third++ {
				if node == master || third == master || third == node {
					continue
				}
				for _, other := range []int{master, third} {
					c.Strike(plan.Strike{Kind: plan.CutPair, Target: plan.On(node), To: other, For: 4 * time.Second})
				}
				time.Sleep(3 * time.Second)
				// A node that has lost most partitions closes the connection instead of answering.
				if dialSentinel(t, c, node).send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").read(time.Second/2) == waiting {
					t.Errorf("node %d does not answer while it cannot reach nodes %d and %d", node, master, third)
				}
				time.Sleep(3 * time.Second)
				if named := masterNamedBy(t, c, node); named != master {
					t.Fatalf("node %d is named instead of the healthy master %d, after node %d lost its links to the master and to node %d",
						named, master, node, third)
				}
			}
		}
	})
}

func TestSimulatedCutOffSentinelAnswersOnlyMonitors(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
		listener := dialSentinel(t, c, master).send("SUBSCRIBE +switch-master").expect(time.Second, "subscribe")
		outages["isolated"](c, master, 15*time.Second)
		listener.expect(3*time.Second, closed)
		for range 2 { // before and after it goes out of service
			for _, command := range []string{"HELLO 3", "PING", "PSUBSCRIBE *", "SENTINEL MASTER mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"} {
				dialSentinel(t, c, master).send(command).expect(time.Second, closed)
			}
			monitor := dialSentinel(t, c, master)
			monitor.send("SENTINEL CKQUORUM mymaster").expect(time.Second, "NOQUORUM 1 usable")
			monitor.send("INFO").expect(time.Second, "status=sdown")
			monitor.send("SENTINEL FAILOVER mymaster").expect(time.Second, "NOGOODSLAVE")
			time.Sleep(5 * time.Second)
		}
		dialSentinel(t, c, second).send("SENTINEL CKQUORUM mymaster").expect(time.Second, "OK 2 usable")
	})
}

func TestSimulatedFailoverCommandMovesMasterAndLeader(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		client := dialProbe(t, c, c.StandaloneAddresses()[master-1])
		listener := dialSentinel(t, c, master).send("SUBSCRIBE +switch-master +sdown").expect(time.Second, "subscribe").expect(time.Second, "subscribe")
		c.Strike(plan.Strike{Kind: plan.Avoid, Target: plan.On(second), For: time.Minute})
		time.Sleep(10 * time.Second)
		first, again := dialSentinel(t, c, second), dialSentinel(t, c, second)
		first.send("SENTINEL FAILOVER mymaster")
		again.send("SENTINEL FAILOVER mymaster")
		if replies := first.read(time.Second) + again.read(time.Second); !strings.Contains(replies, `"OK"`) || !strings.Contains(replies, "INPROG") {
			t.Errorf("two commands at once returned %s", replies)
		}
		listener.expect(time.Second, "+switch-master")
		client.expect(3*time.Second, closed)
		time.Sleep(5 * time.Second)
		if named := masterNamedBy(t, c, master); named != third {
			t.Errorf("node %d is the master, want node %d", named, third)
		}
		host, _, _ := strings.Cut(c.Addresses()[third-1], ":")
		dialProbe(t, c, c.Addresses()[third-1]).send("CLUSTER SLOTS").expect(time.Second, `:"16383" *[$"`+host+`"`)

		c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(master), For: time.Minute})
		time.Sleep(3 * time.Second)
		first.send("SENTINEL FAILOVER mymaster").expect(2*time.Second, "NOGOODSLAVE")
	})
}

func TestSimulatedMasterServesBetweenTwoFailovers(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		c.Strike(plan.Strike{Kind: plan.Avoid, Target: plan.On(second), For: time.Minute})
		time.Sleep(10 * time.Second)
		operator := dialSentinel(t, c, third).send("SENTINEL FAILOVER mymaster").expect(time.Second, "OK")
		operator.send("SENTINEL FAILOVER mymaster")
		time.Sleep(200 * time.Millisecond)
		if named := masterNamedBy(t, c, second); named != third {
			t.Fatalf("a slow client is sent to node %d, and has missed node %d", named, third)
		}
		dialProbe(t, c, c.StandaloneAddresses()[third-1]).send("SET k v").expect(200*time.Millisecond, "OK")
		operator.expect(2*time.Second, "OK")
		if named := masterNamedBy(t, c, third); named != master {
			t.Errorf("node %d is the master, want node %d", named, master)
		}
	})
}

func TestSimulatedFailoverThatAnotherHasUndoneIsNotReportedAsRefused(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		client := dialProbe(t, c, c.StandaloneAddresses()[master-1])
		c.Strike(plan.Strike{Kind: plan.Avoid, Target: plan.On(second), For: time.Minute})
		time.Sleep(10 * time.Second)
		overtaken := dialSentinel(t, c, second).send("SENTINEL FAILOVER mymaster")
		client.expect(time.Second, closed)
		c.Strike(plan.Strike{Kind: plan.Pause, Target: plan.On(second), For: 3 * time.Second})
		time.Sleep(2 * time.Second)
		dialSentinel(t, c, third).send("SENTINEL FAILOVER mymaster").expect(time.Second, "OK")
		overtaken.expect(3*time.Second, "INPROG")
	})
}

func TestSimulatedClientsCannotForgeEvents(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
		standalone, other := dialProbe(t, c, c.StandaloneAddresses()[second-1]), dialProbe(t, c, c.Addresses()[master-1])
		sentinel := dialSentinel(t, c, second)
		id := strings.Trim(sentinel.send("CLIENT ID").read(time.Second), `:"`)
		sentinel.send("PSUBSCRIBE *").expect(time.Second, "psubscribe")
		dialProbe(t, c, c.Addresses()[second-1]).send("CLIENT TRACKING ON REDIRECT "+id).expect(time.Second, "does not exist")
		other.send("PUBLISH news x").expect(time.Second, `:"0"`).send("PUBSUB NUMPAT").expect(time.Second, `:"0"`)

		listener := dialProbe(t, c, c.StandaloneAddresses()[second-1])
		for _, command := range []string{"SUBSCRIBE +reboot", "SSUBSCRIBE +reboot", "PSUBSCRIBE *"} {
			listener.send(command).expect(time.Second, "subscribe")
		}
		for _, publish := range []string{"PUBLISH", "SPUBLISH"} {
			standalone.send(publish+" +reboot forged").expect(time.Second, "only nodes")
			standalone.send(`EVAL "redis.call('`+publish+`','+reboot','forged') return 7" 0`).expect(time.Second, "7")
			other.send(publish+" +reboot forged").expect(time.Second, ":")
		}
		standalone.send("PUBLISH +15550100 call").expect(time.Second, `:"1"`)
		listener.expect(time.Second, "call").expect(time.Second, waiting)
		sentinel.expect(time.Second, waiting)
	})
}
