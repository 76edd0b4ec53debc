package simtest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// runWrong runs the test of a buggy program in a separate process, and returns its output.
func runWrong(t *testing.T, test string, flags ...string) string {
	t.Helper()
	command := exec.Command(os.Args[0], append(flags, "-test.run=^"+strings.ReplaceAll(test, "/", "$/^")+"$")...)
	command.Env = append(os.Environ(), wrongVariable+"=1", "SIMTEST_HASH=1")
	out, err := command.CombinedOutput()
	if err == nil {
		t.Errorf("%s passed", test)
	}
	return string(out)
}

// hashLines returns the output lines that contain the hashes of runs.
func hashLines(out string) (lines string) {
	for line := range strings.Lines(out) {
		if strings.HasPrefix(line, "hash ") {
			lines += line
		}
	}
	return lines
}

// kept matches the paths of the files that a run has saved.
var kept = regexp.MustCompile(`(?m)^ *(?:replay page|plan file): +(.*)$`)

// With the flag -artifacts, the page and the plan of a failed run are saved. The flag does not change the run, and the
// plan reproduces it.
func TestRunsThatFailAreKept(t *testing.T) {
	skipIfShort(t)
	const test = "TestCounter/wrong-go-redis/seed=1" // a failing run with a refused and a reset connection
	first := hashLines(runWrong(t, test))
	out := runWrong(t, test, "-test.artifacts", "-test.outputdir="+t.TempDir())
	files := kept.FindAllStringSubmatch(out, -1)
	if len(files) != 2 || filepath.Base(files[0][1]) != "run.html" || filepath.Base(files[1][1]) != "plan.yaml" {
		t.Fatalf("it kept %q:\n%s", files, out)
	}
	page, err := os.ReadFile(files[0][1])
	for _, want := range []string{`"verdict":"failed"`, `"INCR visits"`, `3 replicas, 6 clients"`, `"connection refused"`, `"the connection was reset"`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page does not tell %s, %v", want, err)
		}
	}
	if raceDetector { // the race detector deliberately randomizes the order of goroutines
		return
	}
	if hashLines(out) != first {
		t.Errorf("recorded runs differ:\n%s\n%s", first, hashLines(out))
	}
	t.Setenv("SIMTEST_PLAN", files[1][1])
	if again := hashLines(runWrong(t, test)); again == "" || !strings.HasSuffix(first, again) {
		t.Errorf("the plan leads to another run: %s, not the last of\n%s", again, first)
	}
}

// TestPanic sends unusual traffic and then panics.
func TestPanic(t *testing.T) {
	if os.Getenv(wrongVariable) == "" {
		t.Skip("TestPanicsAreKept runs it")
	}
	simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
		rdb := dial(c)
		defer rdb.Close()
		rdb.Set(t.Context(), "</script><b>", strings.Repeat("long", 1e5), 0)
		rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for range 30 {
				p.Incr(t.Context(), "visits")
			}
			return nil
		})
		if db := c.Client(); db.Put(t.Context(), "key of the client", []byte("<!--")) == nil {
			panic("enough")
		}
	})
}

func TestPanicsAreKept(t *testing.T) {
	skipIfShort(t)
	out := runWrong(t, "TestPanic", "-test.artifacts", "-test.outputdir="+t.TempDir())
	files := kept.FindAllStringSubmatch(out, -1)
	if len(files) != 2 {
		t.Fatalf("it kept %q:\n%s", files, out)
	}
	page, err := os.ReadFile(files[0][1])
	if err != nil {
		t.Fatal(err)
	}
	_, head, _ := strings.Cut(string(page), `id="head">`)
	head, _, _ = strings.Cut(head, "</script>")
	for _, want := range []string{
		`"SET \u003c/script\u003e\u003cb\u003e longlong`, `(\u0001 bytes)"`, `"\u0001 commands: INCR visits; `, `; … \u0001 more"`,
		`put \"key of the client\" \"\u003c!--\"`,
	} {
		if !strings.Contains(head, want) {
			t.Errorf("the page does not tell %s", want)
		}
	}
}
