package simulate

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
)

// An uncheckedScenario has claims that need the Redis front end, which the runs of 'understudy sim' lack.
type uncheckedScenario struct {
	Scenario string   `json:"scenario"`
	Claims   []string `json:"claims"`
	Command  string   `json:"command"` // checks them, in the source tree
}

// findUnchecked returns the scenarios of a campaign that have such claims. A single seed may omit a fault or a feature, so it looks
// at the plans of several seeds.
func findUnchecked(work campaign.Work) []uncheckedScenario {
	const seeds = 16
	list := []uncheckedScenario{}
	for i, s := range work.Scenarios {
		var claims []string
		for n := range sim.Seed(seeds) {
			claims = appendNew(claims, blackbox.ClaimsOf(work.Plan(campaign.Run{Scenario: i, Seed: work.First + n})))
		}
		if len(claims) > 0 {
			list = append(list, uncheckedScenario{s.Name, claims, frontendCommand(s.Name)})
		}
	}
	return list
}

// frontendCommand returns the command that runs scenarios with Redis clients. Instead of a long list of built-in scenarios,
// it runs all of them.
func frontendCommand(scenarios ...string) string {
	const mostNamed = 5
	isFile := func(name string) bool { return strings.ContainsAny(name, "./") }
	if len(scenarios) > mostNamed && !slices.ContainsFunc(scenarios, isFile) {
		return "make frontend"
	}
	return campaign.ShellCommand("make", "frontend", "SEEDS=20", "SCENARIOS="+strings.Join(scenarios, " "))
}

// appendNew appends the texts that a list lacks.
func appendNew(list, texts []string) []string {
	for _, text := range texts {
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}
