package simulate

import (
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestVerdicts(t *testing.T) {
	for want, v := range map[string]verdict{
		"Injected No faults.": {runs: 1},
		"3 lost messages, 2 client crashes and 1 wiped disk.": {runs: 1, faults: map[string]int{"wipe": 1, "loss": 3, "crash-client": 2, "pause": 0}},
		"history of 1 answer to":                              {runs: 1, answered: 1},
		"sequentially consistent":                             {runs: 1, hasSessions: true},
		"3 operations got an error":                           {runs: 1, failed: 1, unknown: 2},
		"FAILED: 2 of 5 runs did not pass":                    {runs: 5, failing: 2, worst: check.Violated},
		"VACUOUS":                                             {runs: 1, failing: 1, worst: check.Vacuous},
		"INCONCLUSIVE":                                        {runs: 1, failing: 1, worst: check.Inconclusive},
		"INCOMPLETE":                                          {runs: 1, worst: check.Inconclusive},
	} {
		var out strings.Builder
		v.print(&out)
		text := strings.Join(strings.Fields(out.String()), " ")
		if !strings.Contains(text, want) || strings.Contains(text, "PASSED") != (v.worst == check.Pass) {
			t.Errorf("want %q in:%s", want, &out)
		}
		if strings.Contains(text, "Checked That") != (v.worst == check.Pass) {
			t.Errorf("only runs that passed have properties that held:%s", &out)
		}
	}
}

// A report has no space for a violation of linearizability after many other violations.
func TestVerdictNamesLateFailure(t *testing.T) {
	r := cluster.Report{
		Verdict: check.Violated, Violations: []check.Violation{{Check: check.FreshReads}},
		Judgement: check.HistoryResult{Verdict: check.Violated, Check: check.Linearizability},
	}
	if text := runVerdict(r, replayFlags{}).result(); !strings.Contains(text, "2 failed checks: reads-are-fresh, linearizability.") {
		t.Error(text)
	}
}

func TestEveryFaultHasNoun(t *testing.T) {
	for _, kind := range plan.Kinds() {
		if faultNouns[string(kind)] == "" {
			t.Errorf("%s has no noun", kind)
		}
	}
}

func TestReplayUsesSingular(t *testing.T) {
	_, out, _ := understudy(t, "sim", "replay", "../../../../docs/examples/stale-read.yaml", "--story")
	if wrong := regexp.MustCompile(`[:,] 1 [a-z]+s\b`).FindString(out); wrong != "" || !strings.Contains(out, "1 partition with") {
		t.Errorf("%q in:\n%s", wrong, out)
	}
}

func TestVerdictsNameUncheckedClaims(t *testing.T) {
	const claim, command = "abandoned at a former Sentinel master", "make frontend SEEDS=20 SCENARIOS=frozen-masters"
	for arguments, want := range map[string]bool{
		"run frozen-masters --seeds 1 --repeat 0":        true,
		"run frozen-masters --seeds 1 --repeat 0 --json": true,
		"replay frozen-masters":                          true,
		"run drills --seeds 1 --repeat 0":                false,
	} {
		_, out, _ := understudy(t, strings.Fields("sim "+arguments)...)
		text := strings.Join(strings.Fields(out), " ")
		if strings.Contains(text, claim) != want || strings.Contains(text, command) != want {
			t.Errorf("sim %s printed:\n%s", arguments, out)
		}
	}
}
