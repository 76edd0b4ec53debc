package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// gen returns the output of "understudy gen NAME".
func gen(t *testing.T, name string) string {
	t.Helper()
	code, out, errs := understudy(t, "gen", name)
	if code != cli.ExitOK {
		t.Fatalf("gen %s: exit code %d: %s", name, code, errs)
	}
	return out
}

func TestGenPrintsEveryDeploymentFile(t *testing.T) {
	printed := []string{"deploy/Chart.yaml", "deploy/templates", "deploy/values.schema.json", "deploy/values.yaml"} // see chart_test.go
	for _, g := range generated {
		if want, err := os.ReadFile("deploy/" + g.file); err != nil || gen(t, g.name) != string(want) {
			t.Errorf("gen %s does not print %s: %v", g.name, g.file, err)
		}
		printed = append(printed, "deploy/"+g.file)
	}
	files, _ := filepath.Glob("deploy/*")
	slices.Sort(printed)
	if !slices.Equal(files, printed) {
		t.Errorf("gen prints %v, but the files are %v", printed, files)
	}
}
