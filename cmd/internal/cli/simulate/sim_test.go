package simulate

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// TestMain lets the test binary act as the program, which 'sim run' starts to repeat a run.
func TestMain(m *testing.M) {
	if os.Getenv("UNDERSTUDY_TEST_PROCESS") != "" {
		os.Exit(cli.Run(context.Background(), clitest.Root(Commands()...), os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Setenv("UNDERSTUDY_TEST_PROCESS", "1") // for child processes
	os.Exit(m.Run())
}

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, clitest.Root(Commands()...), args...)
}

// The scenario vacuous passes once packet faults are omitted. The printed replay command must repeat --without.
func TestWithout(t *testing.T) {
	path := scenarioFile(t, vacuous)
	for _, verb := range [][]string{{"sim", "run", path, "--seeds", "1"}, {"sim", "replay", path}} {
		if code, out, _ := understudy(t, append(verb, "--without", "packets")...); code != cli.ExitOK {
			t.Errorf("%q without packets: exit code %d\n%s", verb, code, out)
		}
		code, out, _ := understudy(t, append(verb, "--without", "clocks,cuts")...)
		if code != cli.ExitVacuous || (verb[1] == "run" && !strings.Contains(out, "--seed 1 --without clocks --without cuts")) {
			t.Errorf("%q without what it has not: exit code %d\n%s", verb, code, out)
		}
		if code, _, errs := understudy(t, append(verb, "--without", "meteors")...); code != cli.ExitUsage || !strings.Contains(errs, `--without: "meteors" is not a fault family`) {
			t.Errorf("%q without meteors: exit code %d\n%s", verb, code, errs)
		}
	}
}

// --nodes sets the cluster size, and the printed replay command must repeat it.
func TestNodes(t *testing.T) {
	path := scenarioFile(t, hopeless)
	if _, out, _ := understudy(t, "sim", "replay", path, "--seed", "2", "--nodes", "5"); !strings.Contains(out, "plan: 5 nodes") {
		t.Errorf("a replay with five nodes says\n%s", out)
	}
	if _, out, _ := understudy(t, "sim", "run", path, "--seeds", "1", "--nodes", "4"); !strings.Contains(out, "--seed 1 --nodes 4\n") {
		t.Errorf("it does not say how to see the run again:\n%s", out)
	}
}

func TestPlanRefusesFlags(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plan.yaml")
	if code, out, _ := understudy(t, "sim", "replay", "calm", "--save-plan", path); code != cli.ExitOK {
		t.Fatal(out)
	}
	for _, flag := range []string{"--seed=3", "--nodes=5", "--without=cuts"} {
		if code, _, errs := understudy(t, "sim", "replay", path, flag); code != cli.ExitUsage || !strings.Contains(errs, "edit the file") {
			t.Errorf("a plan with %s: exit code %d, %s", flag, code, errs)
		}
	}
}
