package simulate

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// aTree is a fake source tree. Its program reports the constant failure as the result of every campaign, and its shrink
// returns the plan unchanged.
var aTree = map[string]string{
	"go.mod": "module tree\n\ngo 1.24\n",
	"cmd/understudy/main.go": `package main

import "os"

const failure = ""

func main() {
	if os.Args[2] == "shrink" {
		plan, _ := os.ReadFile(os.Args[3])
		os.WriteFile(os.Args[len(os.Args)-1], plan, 0o644)
		os.Stdout.WriteString("{\"original\": {\"faults\": 37}, \"minimal\": {\"faults\": 1}, \"runs\": 90, \"complete\": true}")
		return
	}
	os.Stdout.WriteString("{\"runs\": 1, \"failures\": [" + failure + "]}")
}
`,
	"scenarios/mutants/index.yaml": `
- {id: A1, bug: a bug, scenarios: [calm], checks: [progress], fast: true}
- {id: A2, bug: another bug, scenarios: [calm], checks: [log-matching]}
- {id: A3, bug: a hidden bug, scenarios: [calm], checks: [progress]}
- {id: C1, bug: no bug, scenarios: [calm]}
- {id: C2, bug: no bug that fails, scenarios: [calm]}
`,
	"scenarios/mutants/A1.patch": failing,
	"scenarios/mutants/A2.patch": failing,
	"scenarios/mutants/A3.patch": harmless,
	"scenarios/mutants/C1.patch": harmless,
	"scenarios/mutants/C2.patch": failing,
}

const (
	failing = "+++ b/cmd/understudy\n@@\n-const failure = \"\"\n" +
		"+const failure = `{\"kind\": \"violation\", \"signature\": \"progress: none\", \"scenario\": \"calm\", \"seed\": 1, \"plan\": \"ROOT/plan.yaml\"}`\n"
	harmless = "+++ b/cmd/understudy\n@@\n import \"os\"\n+\n"
)

func TestMutants(t *testing.T) {
	if testing.Short() {
		t.Skip("short: builds programs")
	}
	root := t.TempDir()
	calm, err := library.Find("calm")
	if err != nil {
		t.Fatal(err)
	}
	crash := plan.Draw(calm, 1)
	crash.Strikes = []plan.Strike{{Kind: plan.Crash}}
	aTree["plan.yaml"] = string(crash.Encode())
	for name, text := range aTree {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "ROOT", root)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--fast", cli.ExitOK, "a bug: progress in calm seed 1, run 1\n1 of 1 as expected"},
		{"A1 --json", cli.ExitOK, `{"A1":{"caught":true,"oracle":"progress","signature":"progress: none","scenario":"calm","seed":1,"runs":1,`},
		{"A1 --shrink 1s", cli.ExitOK, "from 37 faults"},
		{"A1 --shrink 1s --json", cli.ExitOK, `"complete":true,"kinds":["crash"],"families":["crashes"`},
		{"A2", cli.ExitFailure, "ESCAPED from log-matching: progress in calm"},
		{"A2 --without cuts", cli.ExitOK, "progress in calm"},
		{"A3", cli.ExitFailure, "a hidden bug: ESCAPED\n0 of 1"},
		{"C1", cli.ExitOK, "not caught, as expected"},
		{"C2", cli.ExitFailure, "CAUGHT, although it changes nothing"},
		{"C1 --families --write", cli.ExitOK, "1 of 1"},
	} {
		args := append([]string{"sim", "mutants", "--source", root, "--budget", "2ms"}, strings.Fields(c.args)...)
		if code, out, errs := understudy(t, args...); code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("%s: exit code %d, want %d and %q\n%s%s", c.args, code, c.code, c.want, out, errs)
		}
	}
}

func TestMutantsWrongUse(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--source " + t.TempDir(), "is not the Understudy source tree"},
		{"M999", `no mutant "M999"`},
		{"m15", `did you mean "M15"?`},
		{"--budget 0s", "--budget"},
		{"--workers 0", "--workers"},
		{"--shrink -1s", "--shrink"},
		{"--without meteors", "meteors"},
		{"--scenario nowhere", "nowhere"},
	} {
		args := append([]string{"sim", "mutants", "--source", "../../../.."}, strings.Fields(c.args)...)
		if code, _, errs := understudy(t, args...); code != cli.ExitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%s: exit code %d, want %q in %s", c.args, code, c.want, errs)
		}
	}
	t.Setenv("PATH", t.TempDir())
	if code, _, errs := understudy(t, "sim", "mutants", "--source", "../../../.."); code != cli.ExitUsage || !strings.Contains(errs, "go command") {
		t.Errorf("without the go command: exit code %d: %s", code, errs)
	}
}

func TestMutantsList(t *testing.T) {
	for _, verb := range []string{"mutants", "zoo"} { // zoo is the earlier name
		code, out, errs := understudy(t, "sim", verb, "--source", "../../../..", "--list", "C1", "M02")
		lines := strings.Split(out, "\n")
		if code != cli.ExitOK || len(lines) != 4 || !strings.Contains(lines[1], "nothing (fast)") ||
			!strings.HasPrefix(lines[2], "M02.a") || !strings.Contains(lines[2], "durable-before-promise") {
			t.Errorf("%s: exit code %d\n%s%s", verb, code, out, errs)
		}
	}
}

func TestMutantsInterrupted(t *testing.T) {
	var out bytes.Buffer
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	code := cli.Run(ctx, clitest.Root(Commands()...), []string{"sim", "mutants", "--source", "../../../..", "M15", "C2"}, &out, &out)
	if code != cli.ExitInterrupted || !strings.Contains(out.String(), "0 of 2 as expected, 2 not tested (interrupted)") {
		t.Errorf("exit code %d, said %q", code, out.String())
	}
}

func TestCompletion(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"sim", "run", ""}, "leader-crash\tAcknowledged writes"},
		{[]string{"sim", "mutants", "--source", "../../../..", "M1"}, "M15\tentries from earlier terms"},
		{[]string{"sim", "shrink", "--without", "c"}, "crashes\n"},
		{[]string{"sim", "replay", "calm", "--kinds", ""}, "send\n"},
	} {
		if _, out, _ := understudy(t, append([]string{"__complete"}, c.args...)...); !strings.Contains(out, c.want) {
			t.Errorf("%q: %s", c.args, out)
		}
	}
}
