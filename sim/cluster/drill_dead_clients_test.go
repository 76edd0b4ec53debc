package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Below the feature level that frees their memory, dead clients stop a queue until their sessions expire.
func TestDeadClientsAreNoticed(t *testing.T) {
	skipIfShort(t)
	scenario, err := library.Find("dead-clients")
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(plan.Draw(scenario, 1))
	r.level = store.MemoryLevel - 1
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.DeadClients {
		t.Errorf("want a violation of %s, got %v", check.DeadClients, found)
	}
}
