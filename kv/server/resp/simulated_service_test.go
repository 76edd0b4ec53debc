package resp_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

const (
	closed  = "closed"
	waiting = "waiting"
)

// A probe is a connection to a simulated node that expects to be closed at any time.
type probe struct {
	*servertest.Conn
	t *testing.T
}

func dialProbe(t *testing.T, c *simtest.Cluster, address string) *probe {
	return &probe{dialSimulatedConn(t, c, address), t}
}

// dialSimulatedConn connects to one port of a simulated node without a library.
func dialSimulatedConn(t *testing.T, c *simtest.Cluster, address string) *servertest.Conn {
	return servertest.NewConn(t, must(c.Dial(t.Context(), "tcp", address))(t))
}

// send writes an inline command. If that fails, so does the next read.
func (p *probe) send(command string) *probe {
	_, _ = fmt.Fprintf(p, "%s\r\n", command)
	return p
}

// read returns the next reply. It returns closed if the connection has ended, and waiting if nothing arrives in time.
func (p *probe) read(within time.Duration) string {
	_ = p.SetReadDeadline(time.Now().Add(within))
	v, err := p.TryReceive()
	if failure, ok := err.(net.Error); ok && failure.Timeout() {
		return waiting
	} else if err != nil {
		return closed
	}
	return respValueOf(v).String()
}

func (p *probe) expect(within time.Duration, want string) *probe {
	p.t.Helper()
	if got := p.read(within); !strings.Contains(got, want) {
		p.t.Errorf("at %v: got %s, want %s", p.RemoteAddr(), got, want)
	}
	return p
}

// runThreeNodes runs a test on the cluster that init creates. It passes the master's node, and then the other nodes.
func runThreeNodes(t *testing.T, test func(t *testing.T, c *simtest.Cluster, master, second, third int)) {
	simtest.Run(t, simtest.Config{Scenario: "testdata/three-nodes.yaml", Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(5 * time.Second)
		master := masterNamedBy(t, c, 1)
		test(t, c, master, master%3+1, (master+1)%3+1)
	})
}

// masterNamedBy returns the node that a Sentinel names.
func masterNamedBy(t *testing.T, c *simtest.Cluster, node int) int {
	t.Helper()
	reply := dialProbe(t, c, c.StandaloneAddresses()[node-1]).send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").read(3 * time.Second)
	master := slices.IndexFunc(c.StandaloneAddresses(), func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return strings.Contains(reply, `"`+host+`"`)
	})
	if master < 0 {
		t.Fatalf("node %d names no master: %s", node, reply)
	}
	return master + 1
}

func cutLink(c *simtest.Cluster, from, to int, d time.Duration) {
	c.Strike(plan.Strike{Kind: plan.CutLink, Target: plan.On(from), To: to, For: d})
}

// outages make a node unable to serve, while clients still reach it.
var outages = map[string]func(c *simtest.Cluster, node int, d time.Duration){
	"isolated": func(c *simtest.Cluster, node int, d time.Duration) {
		c.Strike(plan.Strike{Kind: plan.Isolate, Target: plan.On(node), For: d})
	},
	"deaf": func(c *simtest.Cluster, node int, d time.Duration) {
		cutLink(c, node%3+1, node, d)
		cutLink(c, (node+1)%3+1, node, d)
	},
	"mute": func(c *simtest.Cluster, node int, d time.Duration) {
		cutLink(c, node, node%3+1, d)
		cutLink(c, node, (node+1)%3+1, d)
	},
}

func pause(c *simtest.Cluster, node int, d time.Duration) {
	c.Strike(plan.Strike{Kind: plan.Pause, Target: plan.On(node), For: d})
}

func TestSimulatedClientsLeaveANodeThatCannotServe(t *testing.T) {
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				standalone := c.StandaloneAddresses()[master-1]
				idle, writer, operator := dialProbe(t, c, standalone), dialProbe(t, c, standalone), dialProbe(t, c, c.Addresses()[master-1])
				worker := dialProbe(t, c, standalone)
				outage(c, master, 15*time.Second)
				time.Sleep(2 * time.Second)
				worker.send("BRPOP jobs 10")
				dialProbe(t, c, standalone).send("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").expect(time.Second/2, closed)
				idle.expect(time.Second, waiting)
				writer.send("INCR k").expect(2*time.Second, "out of service").expect(2*time.Second, closed)
				idle.expect(time.Second/10, closed)
				worker.expect(time.Second/10, closed)
				dialProbe(t, c, standalone).send("PING").expect(time.Second, closed)
				if masterNamedBy(t, c, second) == master {
					t.Error("the master was not replaced")
				}
				operator.send("INCR k").expect(4*time.Second, waiting).expect(2*time.Second, "INCR")

				c.Heal()
				time.Sleep(time.Second)
				dialProbe(t, c, standalone).send("SET k 1").expect(time.Second, "OK")
			})
		})
	}
}

var blockingCommands = []string{
	"BLPOP list 0", "BRPOP other list 0", "BLMOVE list taken LEFT LEFT 0", "BRPOPLPUSH list taken 0", "BLMPOP 0 1 list LEFT",
	"BZPOPMIN set 0", "BZPOPMAX set 0", "BZMPOP 0 1 set MIN", "XREADGROUP GROUP g c BLOCK 0 STREAMS stream >",
}

// The workers' connections stay open, as if their hosts had not been able to close them.
func TestSimulatedReturningNodePopsNothingForEarlierWaiters(t *testing.T) {
	for name, outage := range map[string]func(*simtest.Cluster, int, time.Duration){"mute": outages["mute"], "paused": pause} {
		t.Run(name, func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				producer := dialProbe(t, c, c.Addresses()[master-1])
				producer.send("XGROUP CREATE stream g $ MKSTREAM").expect(time.Second, "OK")
				var workers []*probe
				for _, port := range [][]string{c.Addresses(), c.ReplicaAddresses(), c.StandaloneAddresses()} {
					for _, command := range blockingCommands {
						workers = append(workers, dialProbe(t, c, port[second-1]).send(command))
					}
				}
				late := dialProbe(t, c, c.Addresses()[second-1])
				time.Sleep(time.Second)
				outage(c, second, 6*time.Second)
				time.Sleep(2 * time.Second)
				late.send("BLPOP list 0")
				for _, push := range []string{"RPUSH list job", "ZADD set 1 job", "XADD stream * job 1"} {
					producer.send(push).read(2 * time.Second)
				}
				time.Sleep(10 * time.Second)
				producer.send("EXISTS list set").expect(time.Second, "2")
				producer.send("XREADGROUP GROUP g c STREAMS stream >").expect(time.Second, "job")
				late.expect(time.Millisecond, "CLUSTERDOWN")
				for _, w := range workers {
					if strings.Contains(w.read(time.Millisecond), "job") || w.read(time.Millisecond) != closed {
						t.Errorf("a worker at %v was not just disconnected", w.RemoteAddr())
					}
				}
			})
		})
	}
}

// Only a change of the master closes connections after a mild fault, and only at the former master.
func TestSimulatedMildFaultsCloseNothing(t *testing.T) {
	for name, fault := range map[string]func(c *simtest.Cluster, master, second, third int){
		"short cut":                 func(c *simtest.Cluster, _, second, _ int) { outages["isolated"](c, second, 3*time.Second) },
		"short pause":               func(c *simtest.Cluster, _, second, _ int) { pause(c, second, 3*time.Second) },
		"short pause of the master": func(c *simtest.Cluster, master, _, _ int) { pause(c, master, 3*time.Second) },
		"restart of another node": func(c *simtest.Cluster, _, _, third int) {
			c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(third), For: 6 * time.Second})
		},
	} {
		t.Run(name, func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
				worker := dialProbe(t, c, c.StandaloneAddresses()[second-1]).send("BLPOP list 0")
				time.Sleep(time.Second)
				fault(c, master, second, third)
				worker.expect(10*time.Second, waiting)
				dialProbe(t, c, c.Addresses()[third-1]).send("RPUSH list job")
				worker.expect(time.Second, "job")
			})
		})
	}
}

// The test cuts each link in turn, so every follower loses its link to the leader once.
func TestSimulatedSubscribersSurviveOneCutLink(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, _, _ int) {
		var subscribers []*probe
		for _, address := range c.StandaloneAddresses() {
			subscribers = append(subscribers, dialProbe(t, c, address).send("SUBSCRIBE news").expect(time.Second, "subscribe"))
		}
		for node := 1; node <= 3; node++ {
			c.Strike(plan.Strike{Kind: plan.CutPair, Target: plan.On(node), To: node%3 + 1, For: 10 * time.Second})
			time.Sleep(8 * time.Second)
			for i, address := range c.StandaloneAddresses() {
				dialProbe(t, c, address).send("PUBLISH news x").expect(time.Second, "3")
				for _, s := range subscribers {
					s.expect(time.Second/10, "message")
				}
				if named := masterNamedBy(t, c, i+1); named != master {
					t.Errorf("node %d names node %d instead of the healthy master %d", i+1, named, master)
				}
			}
			time.Sleep(5 * time.Second)
		}
	})
}

func TestSimulatedFormerMasterDismissesItsClients(t *testing.T) {
	for _, kind := range []plan.FaultKind{plan.Lead, plan.Avoid} {
		t.Run(string(kind), func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				atMaster, elsewhere := dialProbe(t, c, c.StandaloneAddresses()[master-1]), dialProbe(t, c, c.StandaloneAddresses()[second-1])
				time.Sleep(time.Second)
				target := map[plan.FaultKind]int{plan.Lead: second, plan.Avoid: master}[kind]
				c.Strike(plan.Strike{Kind: kind, Target: plan.On(target), For: time.Minute})
				atMaster.expect(5*time.Second, closed)
				elsewhere.expect(time.Second, waiting)
				dialProbe(t, c, c.StandaloneAddresses()[master-1]).expect(5*time.Second, waiting)
			})
		})
	}
}
