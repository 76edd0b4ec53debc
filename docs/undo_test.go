//go:build unix

package docs_test

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The commands of archive.md bring back a flushed key, and print what the page shows.
func TestUndoingAMistake(t *testing.T) {
	if testing.Short() {
		t.Skip("short: builds the binary and starts a cluster")
	}
	for _, program := range []string{"bash", "redis-cli"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	// dev takes three consecutive ports for Redis clients, and the same ports plus 100 for peers.
	page := strings.NewReplacer("7000", "30700", "7100", "30800").Replace(read(t, "operate/archive.md"))
	page = regexp.MustCompile(`--at \d{19}`).ReplaceAllLiteralString(page, `--at "$(understudy archive list archive | awk '/FLUSHALL/ {print $NF}')"`)
	steps := consoleSteps(page)
	list := slices.IndexFunc(steps, func(s step) bool { return strings.Contains(s.command, "archive list") })
	steps = slices.Insert(steps, list, step{command: "until understudy archive list archive | grep -q FLUSHALL; do sleep 0.2; done"})
	steps = slices.Insert(steps, 0, step{command: `go install ./cmd/understudy && export PATH="$GOBIN:$PATH" TZ=UTC UNDERSTUDY_HTTP=off`})

	outputs := runSteps(t, t.TempDir(), steps)
	for i, s := range steps {
		if line := missingLine(s, outputs[i]); line != "" {
			t.Errorf("the page shows %q, but\n$ %s\nprints\n%s", line, s.command, outputs[i])
		}
	}
}
