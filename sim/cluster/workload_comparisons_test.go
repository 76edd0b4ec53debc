package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Static clusters with only strings stay at the first feature level, and so never compare their replicas.
func TestEveryFaultMeetsComparisons(t *testing.T) {
	met := map[plan.FaultKind]bool{}
	for _, scenario := range library.All() {
		for seed := range sim.Seed(16) {
			r := newRun(plan.Draw(scenario, seed))
			for _, strike := range r.plan.Strikes {
				met[strike.Kind] = met[strike.Kind] || r.elastic() || r.level >= store.FidelityLevel
			}
		}
	}
	for _, kind := range plan.Kinds() {
		if !met[kind] {
			t.Errorf("no scenario compares replicas under the fault %v", kind)
		}
	}
}
