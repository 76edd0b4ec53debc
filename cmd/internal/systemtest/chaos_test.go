package systemtest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/chaos"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

// chaosPlan writes a plan with three nodes, and returns its path.
func chaosPlan(t *testing.T, duration, faults string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plan.yaml")
	text := "plan: 1\nscenario: mine\nseed: 7\nduration: " + duration + `
cluster: {nodes: 3, partitions: 2, replication: 3, leases: true}
workload: {clients: 2, keys: 4, pause: 100ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
faults:` + faults
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestChaos injects faults into real processes, and kills one more process behind the command's back. That exit must be
// the only violation.
func TestChaos(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	data, plan := t.TempDir(), chaosPlan(t, "4s", `
  - {at: 500ms, for: 500ms, kind: crash, target: leader of 0}
  - {at: 1200ms, for: 500ms, kind: pause, target: 2}
  - {at: 1500ms, for: 1s, kind: slow-disk, target: 1}
  - {at: 1800ms, for: 500ms, kind: isolate, target: leader of 1}
  - {at: 2s, for: 1s, kind: stop, target: 1, grace: 900ms}
  - {at: 2500ms, for: 100ms, kind: clog, target: 3}
`)
	var code int
	var out, errs string
	done := make(chan struct{})
	go func() {
		defer close(done)
		code, out, errs = understudy(t, "chaos", plan, "--data-dir", data, "--workloads", "appends,go-clients", "--json")
	}()
	awaitChaosLog(t, data, "inject clog")
	if err := syscall.Kill(chaosProcess(t, data, 3), syscall.SIGKILL); err != nil {
		t.Error(err)
	}
	<-done

	var s chaos.Summary
	if err := json.Unmarshal([]byte(out), &s); err != nil || code != cli.ExitFailure || len(s.Failures) != 1 || len(s.Kept) != 1 {
		t.Fatalf("exit code %d, %v: %s%s", code, err, out, errs)
	}
	const exit = "node 3 exited unexpectedly (signal: killed)"
	violations := slices.DeleteFunc(s.Failures[0].Texts, func(text string) bool { return strings.HasPrefix(text, "vacuous") })
	if len(violations) != 1 || !strings.Contains(violations[0], exit) {
		t.Errorf("the violations are %q", violations)
	}
	if len(s.Faults) != 5 || s.Answered < 50 || len(s.NeverStruck) != 1 || !strings.HasPrefix(errs, "cannot inject slow-disk") {
		t.Errorf("the summary is %s%s", out, errs)
	}
	if log := chaosFile(data, chaos.LogFile); !strings.Contains(log, "has ended (exit status 0): ") {
		t.Errorf("no backup has succeeded:\n%s", log)
	}
	if page, err := os.ReadFile(s.Kept[0].Page); !strings.Contains(string(page), exit) {
		t.Errorf("the page does not show the violation (%v)", err)
	}
	if err := syscall.Kill(chaosProcess(t, data, 3), 0); err != syscall.ESRCH {
		t.Errorf("node 3 has outlived the run: %v", err)
	}
}

func TestChaosInterrupted(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	data, plan := t.TempDir(), chaosPlan(t, "1m", " [{at: 1ms, for: 1m, kind: pause, target: 1}]")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out strings.Builder
	codes := make(chan int, 1)
	go func() { codes <- cli.Run(ctx, root.New(), []string{"chaos", plan, "--data-dir", data}, &out, &out) }()
	awaitChaosLog(t, data, "inject pause")
	paused := chaosProcess(t, data, 1)
	interrupt()
	if code := <-codes; code != cli.ExitInterrupted {
		t.Errorf("exit code %d: %s", code, &out)
	}
	if err := syscall.Kill(paused, 0); err != syscall.ESRCH {
		t.Errorf("the paused node has outlived the run: %v", err)
	}
	if left, _ := os.ReadDir(data); len(left) > 0 {
		t.Errorf("the run has left %v", left)
	}
}

// chaosFile returns a file of the only run in a directory, or "".
func chaosFile(data, name string) string {
	paths, _ := filepath.Glob(filepath.Join(data, "*", name))
	if len(paths) == 0 {
		return ""
	}
	text, _ := os.ReadFile(paths[0])
	return string(text)
}

func awaitChaosLog(t *testing.T, data, text string) {
	t.Helper()
	eventuallyNil(t, func() error {
		if log := chaosFile(data, chaos.LogFile); !strings.Contains(log, text) {
			return fmt.Errorf("the log lacks %q:\n%s", text, log)
		}
		return nil
	})
}

// chaosProcess returns the ID of the newest process of a node.
func chaosProcess(t *testing.T, data string, node int) int {
	t.Helper()
	starts := strings.Split(chaosFile(data, chaos.LogFile), "node "+strconv.Itoa(node)+" starts as process ")
	digits, _, _ := strings.Cut(starts[len(starts)-1], ":")
	pid, err := strconv.Atoi(digits)
	if err != nil || len(starts) < 2 {
		t.Fatalf("node %d has not started: %v", node, err)
	}
	return pid
}

func TestChaosWrongUse(t *testing.T) {
	data, plan := t.TempDir(), chaosPlan(t, "1s", " []")
	for want, args := range map[string][]string{
		"needs a scenario or plan":    {},
		`did you mean "leader-crash"`: {"calm", "leader-crsh"},
		"at most 16 can run":          {"large-cluster"},
		"already fixes the seed":      {plan, "--seed", "2"},
		"--seeds 0: must be at least": {"calm", "--seeds", "0"},
		"./nosuch does not exist":     {"calm", "--from", "./nosuch"},
		"is not an executable file":   {"calm", "--from", plan},
		"is not an Understudy binary": {"calm", "--from", "true"},
		`did you mean "appends"`:      {"calm", "--workloads", "apends"},
		"so it must run alone":        {"calm", "--workloads", "flushes,go-clients"},
		"--html: ":                    {"calm", "--html", data},
		"cannot create a directory":   {"calm", "--data-dir", plan},
	} {
		code, _, errs := understudy(t, slices.Concat([]string{"chaos", "--data-dir", data}, args)...)
		if code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%q: exit code %d, want %q: %s", args, code, want, errs)
		}
	}
	if left, _ := os.ReadDir(data); len(left) > 0 {
		t.Errorf("the commands have left %v", left)
	}
}
