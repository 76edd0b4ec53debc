package simulate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/library"
)

// If this fails after you have added a scenario, add its name to scenarioGroups.
func TestListShowsEveryScenarioOnce(t *testing.T) {
	_, names, _ := understudy(t, "sim", "list", "--names")
	unlisted := strings.Fields(names)
	if len(unlisted) != len(library.All()) {
		t.Fatalf("--names printed %d words for %d scenarios", len(unlisted), len(library.All()))
	}
	_, out, _ := understudy(t, "sim", "list")
	for _, match := range regexp.MustCompile(`(?m)^[a-z]\S*`).FindAllString(out, -1) {
		i := slices.Index(unlisted, match)
		if i < 0 {
			t.Fatalf("%s is listed twice, or is not a scenario", match)
		}
		unlisted = slices.Delete(unlisted, i, i+1)
	}
	if len(unlisted) > 0 {
		t.Errorf("%v are in no group", unlisted)
	}
}

func TestListFiltersByAllWords(t *testing.T) {
	if _, out, _ := understudy(t, "sim", "list", "--names", "CLOCKS", "chronyd"); out != "slewed-clocks\n" {
		t.Errorf("the names are %q", out)
	}
	if code, _, errs := understudy(t, "sim", "list", "unicorns"); code != 1 || !strings.Contains(errs, "no scenario matches") {
		t.Errorf("exit code %d with %q", code, errs)
	}
}

func TestShowSuggestsAName(t *testing.T) {
	if code, out, errs := understudy(t, "sim", "show", "leader-crsh"); code != 2 || out != "" || !strings.Contains(errs, "leader-crash") {
		t.Errorf("exit code %d with %q and %q", code, out, errs)
	}
}
