package simtest_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestImpatient gives up at the first error. If there is no error, it fails too, but with another message.
func TestImpatient(t *testing.T) {
	if os.Getenv(wrongVariable) == "" {
		t.Skip("TestShrink runs it")
	}
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: 20}, func(t *testing.T, c *simtest.Cluster) {
		db := c.Client()
		visit := func(patience time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := db.Increment(ctx, "visits", 1)
			return err
		}
		visit(time.Minute) // there is a leader now
		for i := range 500 {
			if i%100 == 0 {
				t.Log("visits so far:", i)
			}
			if visit(100*time.Millisecond) != nil {
				t.Errorf("visit %d was refused", i)
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
		t.Error("everything went well")
	})
}

// oddFolder is a folder name that needs quoting in a shell.
const oddFolder = "it's $HOME; a folder"

func TestShrink(t *testing.T) {
	skipIfShort(t)
	folder := filepath.Join(t.TempDir(), oddFolder)
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", folder)
	t.Setenv("SIMTEST_SHRINK", "20s")
	out := runWrong(t, "TestImpatient")
	if !strings.Contains(out, "the same failure occurs with 1 of ") || len(regexp.MustCompile(`\n +at [0-9.]+ s `).FindAllString(out, -1)) != 1 {
		t.Errorf("it was not found that one fault is enough:\n%s", out)
	}
	command := regexp.MustCompile(`run it: +(.*) go test \S+ -run (.*)`).FindStringSubmatch(out)
	if command == nil || !strings.Contains(command[1], "SIMTEST_PLAN=") {
		t.Fatalf("nothing says how to run it:\n%s", out)
	}
	t.Setenv("SIMTEST_SHRINK", "")
	again := exec.Command("sh", "-c", command[1]+" "+os.Args[0]+" -test.run "+command[2])
	again.Env = append(os.Environ(), wrongVariable+"=1")
	if out, err := again.CombinedOutput(); err == nil || !strings.Contains(string(out), "was refused") {
		t.Errorf("the plan leads to another failure: %v\n%s", err, out)
	}
}

func TestShrinkPanic(t *testing.T) {
	skipIfShort(t)
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("SIMTEST_SHRINK", "20s")
	out := runWrong(t, "TestPanic")
	if !strings.Contains(out, "the test panicked: enough") || !strings.Contains(out, "the same failure occurs without any of the faults") {
		t.Errorf("it was not found that a panic needs no fault:\n%s", out)
	}
}

func TestShrinkInterrupted(t *testing.T) {
	skipIfShort(t)
	program := filepath.Join(t.TempDir(), "program")
	if err := os.Symlink(os.Args[0], program); err != nil {
		t.Skip(err)
	}
	command := exec.Command(program, "-test.run=^TestCache$/^wrong-go-redis$")
	command.Env = append(os.Environ(), wrongVariable+"=1", "SIMTEST_SHRINK=10m", "TMPDIR="+t.TempDir())
	var out bytes.Buffer
	command.Stdout = &out
	progress, err := command.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 1000)
	n, _ := progress.Read(line)
	if !strings.HasPrefix(string(line[:n]), "shrinking: ") {
		t.Errorf("it said %q", line[:n])
	}
	command.Process.Signal(os.Interrupt)
	began := time.Now()
	var rest bytes.Buffer
	rest.ReadFrom(progress)
	if err := command.Wait(); err == nil || time.Since(began) > 10*time.Second {
		t.Errorf("it ended after %v: %v", time.Since(began), err)
	}
	file := regexp.MustCompile(`plan file: +(.*)`).FindStringSubmatch(rest.String())
	if file == nil {
		t.Fatalf("it did not say what it had found:\n%s%s", rest.String(), out.String())
	}
	if text, err := os.ReadFile(file[1]); err != nil || !strings.HasPrefix(string(text), "plan: ") {
		t.Errorf("it left %q, %v", text, err)
	}
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, p := range processes {
		if text, _ := os.ReadFile(p); strings.HasPrefix(string(text), program) {
			t.Errorf("%s goes on: %q", p, text)
		}
	}
}

func TestShrinkRefusesWrongTimes(t *testing.T) {
	t.Setenv("SIMTEST_SHRINK", "1 minute")
	if out := runWrong(t, "TestPanic"); !strings.Contains(out, `SIMTEST_SHRINK must be a time limit for the search, such as 1m, not "1 minute"`) {
		t.Errorf("it said\n%s", out)
	}
}
