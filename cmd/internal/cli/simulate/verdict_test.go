package simulate

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
)

func TestVerdicts(t *testing.T) {
	for want, v := range map[string]verdict{
		"Injected No faults.": {runs: 1},
		`1 crash, 2 lost messages and 1 fault of the kind "wipe".`: {runs: 1, faults: map[string]int{"wipe": 1, "loss": 2, "crash": 1, "pause": 0}},
		"sequentially consistent":                                  {runs: 1, hasSessions: true},
		"3 operations got an error":                                {runs: 1, failed: 1, unknown: 2},
		"FAILED: 2 of 5 runs did not pass":                         {runs: 5, failing: 2, worst: check.Violated},
		"VACUOUS":                                                  {runs: 1, failing: 1, worst: check.Vacuous},
		"INCONCLUSIVE":                                             {runs: 1, failing: 1, worst: check.Inconclusive},
		"INCOMPLETE":                                               {runs: 1, worst: check.Inconclusive},
	} {
		var out strings.Builder
		v.print(&out)
		text := strings.Join(strings.Fields(out.String()), " ")
		if !strings.Contains(text, want) || strings.Contains(text, "PASSED") != (v.worst == check.Pass) {
			t.Errorf("want %q in:%s", want, &out)
		}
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
