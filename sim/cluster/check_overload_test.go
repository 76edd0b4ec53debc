package cluster

import (
	"errors"
	"testing"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestFalseOverloadIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		refused     bool
		uncommitted int
		found       bool
	}{
		"no refusal":               {false, 100, true},
		"refusal without a limit":  {true, 0, true},
		"refusal at a small limit": {true, 100, false},
	} {
		r := elasticRun(t, plan.FromMembers, "")
		r.plan.Limits.Uncommitted = c.uncommitted
		r.build(nil)
		client, watch := r.clients[0].Node, r.monitor.overload
		if c.refused {
			watch.refusedAt[client] = r.world.Now()
		}
		watch.failed(client, &router.Call{Err: &router.Error{Code: router.Overloaded, Err: errors.New("no room")}})
		if found := len(r.violations) == 1 && r.violations[0].Check == check.OverloadIsReal; found != c.found {
			t.Errorf("%s: found %v", name, r.violations)
		}
	}
}
