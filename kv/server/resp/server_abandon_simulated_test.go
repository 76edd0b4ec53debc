package resp_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// abandonedPops are pipelines that each take one job. WATCH and TIME make the connection wait for a reply before it continues.
var abandonedPops = []string{
	"RPOP jobs",
	"LMOVE jobs taken LEFT LEFT",
	`EVAL "return redis.call('RPOP', KEYS[1])" 1 jobs`,
	"MULTI\r\nRPOP jobs\r\nEXEC",
	"MULTI\r\nRPOP jobs\r\nTIME\r\nEXEC",
	"WATCH other\r\nRPOP jobs",
}

func TestSimulatedNoPopStartsForAClientThatHasLeft(t *testing.T) {
	const delay = 3 * time.Second
	for name, fault := range map[string]func(t *testing.T, c *simtest.Cluster, leader, own int){
		"leader is paused":   func(_ *testing.T, c *simtest.Cluster, leader, _ int) { pause(c, leader, delay) },
		"own node is paused": func(_ *testing.T, c *simtest.Cluster, _, own int) { pause(c, own, delay) },
		"CLIENT PAUSE": func(t *testing.T, c *simtest.Cluster, _, own int) {
			dialStandalone(t, c, own).send("CLIENT PAUSE 3000").expect(time.Second, "OK")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, leader, own, third int) {
				observer := dialStandalone(t, c, third).send("RPUSH jobs 1 2 3 4 5").expect(time.Second, "5")
				var workers []*probe
				for range abandonedPops {
					workers = append(workers, dialStandalone(t, c, own), dialProbe(t, c, c.Addresses()[own-1]))
				}
				patient := dialStandalone(t, c, own).send("SET k 1").expect(time.Second, "OK")
				fault(t, c, leader, own)
				time.Sleep(10 * time.Millisecond)
				patient.send("RPOP jobs")
				for i, worker := range workers {
					worker.send(abandonedPops[i/2])
				}
				time.Sleep(500 * time.Millisecond)
				for _, worker := range workers {
					worker.Close()
				}
				patient.expect(2*delay, "5")
				time.Sleep(2 * delay)
				observer.send("LLEN jobs").expect(time.Second, "4")

				dialStandalone(t, c, own).send("RPOP jobs").Close() // as nc does
				time.Sleep(time.Second)
				observer.send("LLEN jobs").expect(time.Second, "3")
			})
		})
	}
}
