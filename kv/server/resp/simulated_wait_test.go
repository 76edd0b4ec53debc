package resp_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestSimulatedWaitCountsTheReplicasThatHaveTheWrite(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, _, third int) {
		p := dialProbe(t, c, c.StandaloneAddresses()[master-1])
		p.send("SET k 1\r\nWAIT 2 100").expect(time.Second, "OK").expect(50*time.Millisecond, "2")
		p.send("WAIT 5 0").expect(50*time.Millisecond, "2")
		p.send("WAITAOF 1 2 100").expect(50*time.Millisecond, "2")
		p.send("MULTI\r\nWAIT 2 0\r\nEXEC").expect(time.Second, "OK").expect(time.Second, "QUEUED").expect(time.Millisecond*50, "1")

		c.Strike(plan.Strike{Kind: plan.Isolate, Target: plan.On(third), For: 1500 * time.Millisecond})
		p.send("SET k 2\r\nWAIT 1 0").expect(time.Second, "OK").expect(50*time.Millisecond, "1")
		p.send("WAIT 2 300").expect(250*time.Millisecond, waiting).expect(100*time.Millisecond, "1")
		p.send("WAIT 2 0").expect(500*time.Millisecond, waiting).expect(5*time.Second, "2")
	})
}

func TestSimulatedInfoReportsTheRecentRate(t *testing.T) {
	runThreeNodes(t, func(t *testing.T, c *simtest.Cluster, master, _, _ int) {
		p := dialProbe(t, c, c.StandaloneAddresses()[master-1])
		rate := func() int {
			_, rest, _ := strings.Cut(p.send("INFO stats").read(time.Second), "instantaneous_ops_per_sec:")
			return must(strconv.Atoi(rest[:strings.IndexFunc(rest, func(r rune) bool { return r < '0' || r > '9' })]))(t)
		}
		for range 150 {
			next := time.After(20 * time.Millisecond)
			p.send("PING").expect(time.Second, "PONG")
			<-next
		}
		if busy := rate(); busy < 45 || busy > 55 {
			t.Errorf("50 commands per second are reported as %d", busy)
		}
		time.Sleep(time.Minute)
		if idle := rate(); idle > 1 {
			t.Errorf("an idle server reports %d commands per second", idle)
		}
	})
}
