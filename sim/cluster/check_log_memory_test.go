package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestLogsBeyondTheirShareAreFound(t *testing.T) {
	for name, factor := range map[string]int{"the plan's share": 1, "a larger share": 100} {
		p := plan.Draw(leaderCrashes, 1)
		p.Strikes, p.Duration = nil, 2*time.Second
		p.Work.Long, p.Limits = 0.5, plan.Limits{Scale: 55}
		r := newRun(p)
		r.parts.settings = func(c *node.Config) { c.LogBytes *= factor }
		violations := r.execute(nil).Violations
		found := len(violations) > 0 && violations[0].Check == check.LogsWithinShare
		if found != (factor > 1) || (!found && len(violations) > 0) {
			t.Errorf("%s: found %.300v", name, violations)
		}
	}
}
