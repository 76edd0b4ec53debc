package resp_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func dialStandalone(t *testing.T, c *simtest.Cluster, node int) *probe {
	return dialProbe(t, c, c.StandaloneAddresses()[node-1])
}

// The abandoned connections stay open, as if their last packets were lost, so only the fence can stop their commands.
func TestSimulatedFormerMasterRunsNoAbandonedCommand(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
		pooled := dialStandalone(t, c, master).send("SET k first").expect(time.Second, "OK")
		worker := dialStandalone(t, c, master).send("BRPOP jobs 0")
		probing := dialProbe(t, c, c.ReplicaAddresses()[master-1]).send("SENTINEL MASTERS").expect(time.Second, "ERR")
		pause(c, master, 3500*time.Millisecond)
		time.Sleep(100 * time.Millisecond)
		abandoned := []*probe{worker, pooled.send("SET k old"), probing.send("SET k old"), dialStandalone(t, c, master).send("RPOP jobs")}
		time.Sleep(2 * time.Second)
		client := dialStandalone(t, c, masterNamedBy(t, c, second))
		client.send("SET k new").expect(time.Second, "OK").send("LPUSH jobs job").expect(time.Second, "1")
		for _, p := range abandoned {
			p.expect(3*time.Second, closed)
		}
		time.Sleep(time.Second)
		client.send("GET k").expect(time.Second, "new").send("LLEN jobs").expect(time.Second, "1")
		dialStandalone(t, c, master).send("RPOP jobs").expect(time.Second, "job").expect(5*time.Second, waiting)
	})
}

func TestSimulatedRecoveringNodeStartsNothingForClosedClients(t *testing.T) {
	for name, fault := range map[string]func(*simtest.Cluster, int, time.Duration){"cut": outages["isolated"], "paused": pause} {
		t.Run(name, func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				pooled, patient := dialStandalone(t, c, second), dialStandalone(t, c, second)
				worker := dialStandalone(t, c, second).send("BRPOP jobs 0")
				time.Sleep(time.Second)
				fault(c, second, 3*time.Second)
				time.Sleep(500 * time.Millisecond)
				abandoned := []*probe{worker, pooled.send("SET k old"), dialStandalone(t, c, second).send("SET k old")}
				time.Sleep(200 * time.Millisecond)
				patient.send("SET other 1")
				for _, p := range abandoned {
					p.Close()
				}
				client := dialStandalone(t, c, master).send("SET k new").expect(time.Second, "OK").send("LPUSH jobs job").expect(time.Second, "1")
				patient.expect(4*time.Second, "OK")
				time.Sleep(2 * time.Second)
				client.send("GET k").expect(time.Second, "new").send("LLEN jobs").expect(time.Second, "1")

				dialStandalone(t, c, second).send("SET k piped").Close()
				time.Sleep(time.Second)
				client.send("GET k").expect(time.Second, "piped")
			})
		})
	}
}

// The client sends each pipeline in two parts, and would repeat both if a reply were missing when the switch is announced.
func TestSimulatedPlannedSwitchAnswersWholePipelinesFirst(t *testing.T) {
	for _, kind := range []plan.FaultKind{plan.Lead, plan.Avoid, plan.Stop} {
		t.Run(string(kind), func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
				listener := dialSentinel(t, c, second).send("SUBSCRIBE +switch-master").expect(time.Second, "subscribe")
				client := dialStandalone(t, c, master)
				dialStandalone(t, c, master).send("*2") // a client that stalls in the middle of a command
				work := plan.Strike{Kind: kind, Target: plan.On(master), For: time.Minute}
				switch kind {
				case plan.Lead:
					work.Target = plan.On(second)
				case plan.Stop:
					work.Grace = 10 * time.Second
				}
				c.Strike(work)
				count := `:"0"`
				for began := time.Now(); time.Since(began) < 20*time.Second; {
					client.send("INCR k")
					time.Sleep(10 * time.Millisecond)
					if client.send("INCR k").read(time.Second) == closed {
						break
					}
					count = client.read(time.Second)
				}
				closedAt := time.Now()
				listener.expect(time.Millisecond, waiting)
				next := masterNamedBy(t, c, second)
				dialStandalone(t, c, next).send("INCRBY k 0").expect(time.Second, count)
				if paused := time.Since(closedAt); next == master || paused > time.Second {
					t.Errorf("node %d serves the client of node %d after %v", next, master, paused)
				}
				listener.expect(time.Second, "+switch-master")
			})
		})
	}
}

func TestSimulatedClientsThatReturnDuringAHandoverWaitForTheSwitch(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, _ int) {
		listener := dialSentinel(t, c, second).send("SUBSCRIBE +switch-master").expect(time.Second, "subscribe")
		drained := dialStandalone(t, c, master)
		c.Strike(plan.Strike{Kind: plan.Lead, Target: plan.On(second)})
		drained.expect(2*time.Second, closed)
		library, direct := dialStandalone(t, c, master).send("INCR k"), dialStandalone(t, c, master).send("INCR k")
		listener.expect(time.Second, "+switch-master")
		library.Close()
		direct.expect(time.Second, `:"1"`).expect(5*time.Second, waiting).send("GET k").expect(time.Second, `"1"`)
	})
}

func TestSimulatedMasterStaysIfItsSuccessorDoesNotServe(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		client := dialStandalone(t, c, master)
		c.Strike(plan.Strike{Kind: plan.CutPair, Target: plan.On(master), To: second, For: 6 * time.Second})
		c.Strike(plan.Strike{Kind: plan.Lead, Target: plan.On(second)})
		client.expect(10*time.Second, waiting).send("SET k 1").expect(time.Second, "OK")
		if named := masterNamedBy(t, c, third); named != master {
			t.Errorf("node %d is the master instead of node %d", named, master)
		}
	})
}

func TestSimulatedMasterResumesIfItsHandoverFails(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, second, third int) {
		drained := dialStandalone(t, c, master)
		c.Strike(plan.Strike{Kind: plan.Lead, Target: plan.On(second)})
		drained.expect(2*time.Second, closed)
		pause(c, second, 2500*time.Millisecond)
		pause(c, third, 2500*time.Millisecond)
		client := dialStandalone(t, c, master)
		// The connection gets a token when the master resumes, so it ends with the switch that follows.
		client.expect(2*time.Second, waiting).expect(15*time.Second, closed)
		dialStandalone(t, c, masterNamedBy(t, c, third)).send("SET k 1").expect(time.Second, "OK")
	})
}
