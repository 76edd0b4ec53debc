package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

const simulationPage = "simulation.md"

// A check that was never seen to fail proves nothing, and one that is not in the table
// helps no reader.
func TestEachCheckIsListedAndCanFail(t *testing.T) {
	listed, _ := listedChecks(t)
	var names []string
	tests := testsBelow(t, "../sim")
	for _, c := range regexp.MustCompile(`(?m)^\t([A-Z]\w*) += "([a-z-]+)"$`).FindAllStringSubmatch(read(t, "../sim/check/check.go"), -1) {
		names = append(names, c[2])
		if !strings.Contains(tests, "check."+c[1]) {
			t.Errorf("no test of the simulator shows that %s can fail", c[2])
		}
	}
	slices.Sort(listed)
	slices.Sort(names)
	if len(names) < 50 || !slices.Equal(listed, names) {
		t.Errorf("listed are\n%v\nthere are\n%v", listed, names)
	}
}

func TestEachKindOfEventIsExplained(t *testing.T) {
	var explained []string
	for _, row := range rows(section(t, simulationPage, "| Kinds |", "\n## ")) {
		explained = append(explained, strings.Fields(strings.ReplaceAll(row[0], "`", ""))...)
	}
	kinds := sim.KindNames()
	slices.Sort(explained)
	slices.Sort(kinds)
	if !slices.Equal(explained, kinds) {
		t.Errorf("explained are\n%v\nthere are\n%v", explained, kinds)
	}
}

func TestTheExampleOfAFailureFails(t *testing.T) {
	s, err := plan.ParseScenario(simulationPage, examplesOn(t, simulationPage, 1)[0])
	if err != nil {
		t.Fatal(err)
	}
	const seeds = 40
	for seed := sim.Seed(1); seed <= seeds; seed++ {
		if cluster.Run(plan.Draw(s, seed)).Verdict == check.Violated {
			return
		}
	}
	t.Errorf("none of %d seeds fails", seeds)
}

// testsBelow returns the text of all tests in the folders of a folder.
func testsBelow(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}
