package systemtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"

	"github.com/understudy-kv/understudy/sim/campaign"
)

// TestCampaignDeterminism runs one seed of every scenario, and several seeds of the two most varied ones. It does so
// twice, in new processes with different GOMAXPROCS and GOGC, and compares the fingerprints.
func TestCampaignDeterminism(t *testing.T) {
	skipIfShort(t)
	const many = 5
	var one, two []campaign.ScenarioSummary
	var both sync.WaitGroup
	both.Go(func() { one = simulatedWith(t, many, "GOMAXPROCS=1", "GOGC=300") })
	both.Go(func() { two = simulatedWith(t, many, "GOMAXPROCS=4", "GOGC=700") })
	both.Wait()
	if len(one) == 0 || len(one) != len(two) {
		t.Fatalf("%d and %d scenarios were run", len(one), len(two))
	}
	known := map[string]string{}
	for i, part := range one {
		if other := two[i].Fingerprint; part.Fingerprint != other {
			t.Errorf("%s: fingerprints %s and %s; 'understudy sim run %[1]s --repeat 1' finds the event", part.Scenario, part.Fingerprint, other)
		}
		if twin, same := known[part.Fingerprint]; same {
			t.Errorf("other runs have the same fingerprint: %s and %s", twin, part.Scenario)
		}
		known[part.Fingerprint] = part.Scenario
	}
}

// simulatedWith runs the scenarios in processes with the given variables, and returns the summary of each scenario.
func simulatedWith(t *testing.T, many int, environment ...string) []campaign.ScenarioSummary {
	all := campaignIn(t, environment, "--seeds", "1")
	return append(all, campaignIn(t, environment, "everything", "real-files", "--seeds", strconv.Itoa(many))...)
}

// campaignIn runs 'sim run' in a new process with the given variables.
func campaignIn(t *testing.T, environment []string, args ...string) []campaign.ScenarioSummary {
	program, err := os.Executable()
	if err != nil {
		t.Error(err)
		return nil
	}
	cmd := exec.Command(program, append([]string{"sim", "run", "--repeat", "0", "--json"}, args...)...)
	cmd.Env = append(os.Environ(), environment...)
	out, err := cmd.Output()
	if err != nil {
		t.Errorf("%v: %v", cmd, err)
		return nil
	}
	var s campaign.Summary
	if err := json.Unmarshal(out, &s); err != nil {
		t.Error(err)
	}
	return s.Scenarios
}
