package admin

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, clitest.Root(Commands()...), args...)
}

func TestPartitionsWrongUse(t *testing.T) {
	for args, want := range map[string]string{
		"0": "choose 1 to 16384", "16385": "choose 1 to 16384", "many": `count "many"`, "1 2": "at most 1", "--force": "specify a partition count",
		"auto --force": "does not apply to auto", "auto 2": "at most 1",
	} {
		code, _, errs := understudy(t, append([]string{"partitions"}, strings.Fields(args)...)...)
		if code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("partitions %s: exit code %d, want %q: %s", args, code, want, errs)
		}
	}
}

func TestRecoverWrongUse(t *testing.T) {
	for line, want := range map[string]string{
		"inspect":                           "--data-dir is missing",
		"inspect --data-dir " + t.TempDir(): "is not a node's data directory",
		"plan":                              "needs the report of each surviving node",
		"plan nosuch.json":                  "no such file",
		"apply recover.go":                  "expected JSON written by --out or --json",
	} {
		if code, _, errs := understudy(t, strings.Fields("recover "+line)...); code == cli.ExitOK || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %q; want %q", line, code, errs, want)
		}
	}
}
