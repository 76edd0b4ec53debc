package benchmark

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func TestGrowthRejectsPlacementFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--placement all,nothing":                    "choose from all, prefix",
		"--placement=":                               "no placement case",
		"--against-program old":                      "executable file not found",
		"--against-program old --chart c.svg":        "not binaries",
		"--placement sizes --nodes 3,4":              "--nodes does not apply",
		"--placement celery --driver bullmq.js":      "would not run",
		"--placement all --driver missing/bullmq.js": "no such file",
	} {
		code, _, errs := understudy(t, strings.Fields("bench growth "+flags)...)
		if code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d and %q, want a usage error with %q", flags, code, errs, want)
		}
	}
}
