package systemtest

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

// smokeTests are the only tests that start nodes under -short. Together they must take less than 15 seconds.
var smokeTests = []string{"TestAcknowledgedWritesSurviveKill", "TestDevRestart", "TestOpenReleasedData", "TestTLSCluster"}

// skipIfShort skips a test under -short, unless it is a smoke test. Every test that starts a node or another program
// calls it, usually through the helper that starts the node.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() && !slices.Contains(smokeTests, t.Name()) {
		t.Skip("short: starts nodes or other programs")
	}
}

// understudy runs a command line in this process.
func understudy(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return clitest.Run(t, root.New(), args...)
}

// TestMain lets this test binary be the program, for tests that need processes.
func TestMain(m *testing.M) {
	if os.Getenv("UNDERSTUDY_TEST_PROCESS") != "" {
		root.Main()
	}
	os.Setenv("UNDERSTUDY_TEST_PROCESS", "1") // for child processes
	os.Unsetenv("GOGC")                       // make test sets it, which would turn off the nodes' tuning of the collector
	flag.Set("test.parallel", "6")            // regardless of the cores, because parallel tests mostly wait for a controller
	os.Exit(m.Run())
}

func installedProgram(t *testing.T, names ...string) string {
	t.Helper()
	skipIfShort(t)
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skipf("%s is not installed", names[0])
	return ""
}

func eventuallyNil(t *testing.T, check func() error) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
