package frontend

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/scenarios"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// builtInScenarios returns the names of the scenarios that a campaign runs. It does not parse them, which would be a
// noticeable part of every run.
func builtInScenarios() (names []string) {
	files, _ := fs.Glob(scenarios.Files, "*.yaml") // the pattern is valid
	for _, file := range files {
		if name := strings.TrimSuffix(file, ".yaml"); name != library.Large {
			names = append(names, name)
		}
	}
	return names
}

// A planKind groups the plans that enable the same workloads and checks.
type planKind int

const (
	calmPlan planKind = iota
	elasticPlan
	staticPlan
	fullMemoryPlan
	fullDiskPlan
)

func kindOf(p plan.Plan) planKind {
	switch conditions := blackbox.ConditionsOf(p); {
	case conditions.VolumeBytes > 0:
		return fullDiskPlan
	case conditions.MemoryBytes > 0:
		return fullMemoryPlan
	case isCalm(p):
		return calmPlan
	case conditions.Static:
		return staticPlan
	}
	return elasticPlan
}

// mixedScenarios returns the built-in scenarios in an order in which the kinds of plans take turns, so that even a
// short campaign covers every workload and check. The order within a kind depends on the seed.
func mixedScenarios(seed sim.Seed) (names []string) {
	all := slices.DeleteFunc(library.All(), func(s plan.Scenario) bool { return s.Name == library.Large })
	queues := map[planKind][]string{}
	random := seed.Stream("order of scenarios")
	for _, s := range all {
		kind := kindOf(plan.Draw(s, seed))
		queues[kind] = slices.Insert(queues[kind], random.IntN(len(queues[kind])+1), s.Name)
	}
	turns := []planKind{calmPlan, elasticPlan, staticPlan, fullMemoryPlan, elasticPlan, calmPlan, staticPlan, fullDiskPlan, elasticPlan}
	for len(names) < len(all) {
		for _, kind := range turns {
			if queue := queues[kind]; len(queue) > 0 {
				names, queues[kind] = append(names, queue[0]), queue[1:]
			}
		}
	}
	return names
}

func TestMixedScenariosAreAllScenarios(t *testing.T) {
	got, want := slices.Sorted(slices.Values(mixedScenarios(1))), slices.Sorted(slices.Values(builtInScenarios()))
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
