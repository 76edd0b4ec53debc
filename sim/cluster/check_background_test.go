package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestLongBackgroundEntriesAreFound(t *testing.T) {
	for expected, want := range map[scale.Percent]string{0: "", scale.Max: check.BackgroundBounded} {
		p := plan.Draw(leaderCrashes, 1)
		p.Strikes, p.Limits = nil, plan.Limits{}
		r := newRun(p)
		r.level = store.Level
		r.build(nil)
		r.monitor.background.scale = expected // the stores keep the sizes of production
		d := &drill{run: r, tag: "{tag}"}
		d.putExpiring(manyKeys, shortTTL)
		d.sleep(2 * time.Second)
		r.world.Close()
		got := ""
		for _, v := range r.violations {
			got = v.Check
		}
		if got != want {
			t.Errorf("at scale %d: found %v", expected, r.violations)
		}
	}
}
