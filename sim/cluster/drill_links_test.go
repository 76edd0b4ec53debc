package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestLinkDrillsNoticeBugs(t *testing.T) {
	skipIfShort(t)
	scenario, err := library.Find("thin-links")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		drill plan.Drill
		rule  string
		plant func(*parts)
	}{
		{plan.CatchUp, check.SentOnce, func(p *parts) {
			p.settings = func(c *node.Config) { c.Raft.SmallLaneBytes = 0 } // probes overtake entries
		}},
		{plan.CatchUp, check.LinksUsed, func(p *parts) {
			p.settings = func(c *node.Config) {
				c.SnapshotBytes, c.Raft.TrailingBytes, c.Snapshots.BytesPerSecond = 1_000_000, 0, 200_000
			}
		}},
		{plan.ParallelBursts, check.Backpressure, func(p *parts) { p.clientTimeout = 150 * time.Millisecond }},
		{plan.StalledBurst, check.StallsTimeOut, func(p *parts) { p.clientTimeout = time.Minute }},
	} {
		p := plan.Draw(scenario, 10) // this plan's links have 8 Mbit/s, so it needs the least data
		p.Drill = c.drill
		r := newRun(p)
		c.plant(&r.parts)
		if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != c.rule {
			t.Errorf("%s: want a violation of %s, got %v", c.drill, c.rule, found)
		}
	}
}
