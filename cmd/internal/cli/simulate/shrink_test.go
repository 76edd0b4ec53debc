package simulate

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim/shrink"
)

func TestShrink(t *testing.T) {
	dir := t.TempDir()
	path, minimal := filepath.Join(dir, "hopeless.yaml"), filepath.Join(dir, "hopeless-1-minimal.yaml")
	if err := os.WriteFile(path, []byte(hopeless), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	code, out, errs := understudy(t, "sim", "shrink", path, "--json")
	var r shrinkResult
	if err := json.Unmarshal([]byte(out), &r); code != cli.ExitOK || err != nil {
		t.Fatalf("exit code %d, %v: %s", code, err, errs)
	}
	if !r.Complete || r.Runs == 0 || r.Minimal.Duration >= r.Original.Duration || r.Minimal.Operations >= r.Original.Operations {
		t.Errorf("it went from %v to %v in %d runs", r.Original, r.Minimal, r.Runs)
	}
	if text, err := os.ReadFile(minimal); err != nil || !strings.HasPrefix(string(text), "# Shrunk from seed 1 of hopeless:\n# Seed ") || !strings.Contains(strings.Join(r.Story, "\n"), "FAILED") {
		t.Errorf("the minimal plan has no story: %v, %q\n%s", err, r.Story, text)
	}
	code, out, _ = understudy(t, "sim", "replay", minimal, "--story")
	if !strings.Contains(out, r.Story[len(r.Story)-1]) {
		t.Errorf("the story of the minimal plan is another one: %q, now\n%s", r.Story, out)
	}
	if code != cli.ExitFailure || !strings.Contains(out, "violation: "+r.Violation) {
		t.Errorf("the minimal plan: exit code %d\n%s", code, out)
	}
	if code, _, errs := understudy(t, "sim", "shrink", minimal, "--seed", "3"); code != cli.ExitUsage || !strings.Contains(errs, "already fixes the seed") {
		t.Errorf("a plan with a seed: exit code %d, %s", code, errs)
	}
}

func TestShrinkPassingRun(t *testing.T) {
	code, _, errs := understudy(t, "sim", "shrink", "calm", "--seed", "1")
	if code != cli.ExitUsage || !strings.Contains(errs, "there is nothing to shrink") {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

func TestShrinkWrongUse(t *testing.T) {
	for _, flag := range []string{"--for=-1s", "--workers=0"} {
		code, _, errs := understudy(t, "sim", "shrink", "calm", flag)
		if code != cli.ExitUsage || !strings.Contains(errs, "must be") {
			t.Errorf("%s: exit code %d, %s", flag, code, errs)
		}
	}
}

func TestShrinkCannotWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "hopeless.yaml")
	if err := os.WriteFile(path, []byte(hopeless), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := understudy(t, "sim", "shrink", path, "--out", filepath.Join(dir, "nowhere", "minimal.yaml"))
	if code != cli.ExitUsage || !strings.Contains(errs, "minimal.yaml: no such file or directory") || out != "" {
		t.Errorf("exit code %d, %s, %s", code, errs, out)
	}
}

func TestShrinkProgress(t *testing.T) {
	var out bytes.Buffer
	var now time.Time
	m := newShrinkProgress(&out, func() time.Time { return now })
	m.update(shrink.Progress{Pass: "leaps", Size: shrink.Size{Faults: 5}, Runs: 2})
	if out.Len() > 0 {
		t.Errorf("at once it said %q", out.String())
	}
	now = now.Add(10 * time.Second)
	for runs := 3; runs < 5; runs++ {
		m.update(shrink.Progress{Pass: "faults", Size: shrink.Size{Faults: 2, Duration: time.Second}, Runs: runs})
	}
	m.Clear()
	want := "understudy: shrinking (faults pass), 3 runs in 10 s: 2 faults, 0 operations, 0 clients, 0 nodes, 0 conditions, 1s\n"
	if out.String() != want {
		t.Errorf("it said\n%swant\n%s", out.String(), want)
	}
}
