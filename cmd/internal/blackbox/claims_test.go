package blackbox

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The verdict of 'sim run' refers to the front-end campaign, so that campaign must really check each claim.
func TestClaimsHaveTheirWorkloads(t *testing.T) {
	made := map[string]bool{}
	for _, s := range library.All() {
		checked := map[string]bool{}
		for seed := range sim.Seed(12) {
			p := plan.Draw(s, seed)
			texts, chosen := ClaimsOf(p), Choose(p, ConditionsOf(p), nil)
			for _, c := range claims {
				if slices.Contains(texts, c.text) {
					made[c.text] = true
					checked[c.text] = checked[c.text] || slices.Contains(chosen, c.workload)
				}
			}
		}
		for text, isChecked := range checked {
			if !isChecked && s.Join == (plan.Range{}) { // a mix of scenarios may have a claim in a single seed
				t.Errorf("no seed of %s checks that %s", s.Name, text)
			}
		}
	}
	if len(made) != len(claims) {
		t.Errorf("the scenarios make only these claims: %v", made)
	}
}
