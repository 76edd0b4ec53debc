package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
)

// A check that was never seen to fail proves nothing.
func TestEachCheckCanFail(t *testing.T) {
	var names []string
	tests := testsBelow(t, "../sim")
	for _, c := range regexp.MustCompile(`(?m)^\t([A-Z]\w*) += "([a-z-]+)"$`).FindAllStringSubmatch(read(t, "../sim/check/names.go"), -1) {
		names = append(names, c[2])
		if !strings.Contains(tests, "check."+c[1]) {
			t.Errorf("no test of the simulator shows that %s can fail", c[2])
		}
	}
	if len(names) < 50 {
		t.Errorf("only %d checks were found", len(names))
	}
}

func TestEachKindOfEventIsExplained(t *testing.T) {
	var explained []string
	for _, row := range rows(section(t, scenariosPage, "| Kinds |", "\n## ")) {
		explained = append(explained, strings.Fields(strings.ReplaceAll(row[0], "`", ""))...)
	}
	kinds := sim.KindNames()
	slices.Sort(explained)
	slices.Sort(kinds)
	if !slices.Equal(explained, kinds) {
		t.Errorf("explained are\n%v\nthere are\n%v", explained, kinds)
	}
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
