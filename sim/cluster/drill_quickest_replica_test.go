package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Below the feature level of sessions, only the distant leader answers.
func TestDistantReadsAreNoticed(t *testing.T) {
	scenario, err := library.Find("quickest-replica")
	if err != nil {
		t.Fatal(err)
	}
	p := plan.Draw(scenario, 1)
	p.Work.Sessions = 0 // the other drills of sessions would fail first
	r := newRun(p)
	r.level = store.SessionLevel - 1
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.ReadsFindQuickReplicas {
		t.Errorf("want a violation of %s, got %v", check.ReadsFindQuickReplicas, found)
	}
}
