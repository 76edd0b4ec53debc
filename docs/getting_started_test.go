//go:build unix

package docs_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A step is a command of a page, and the lines of output shown below it.
type step struct {
	command string
	shown   []string
}

// tourPrelude makes the shell stop at the first failure, and redis-cli print what it prints on a terminal.
// A slow machine may not elect a leader within a command's timeout, so such commands are retried.
const tourPrelude = `set -e
exec 2>&1
redis-cli() {
	local reply
	while reply=$(command redis-cli --no-raw "$@") || return; [[ $reply =~ CLUSTERDOWN|UNKNOWN ]]; do sleep 0.1; done
	echo "$reply"
}
`

const stepSeparator = "=== next step ===\n"

// The commands of getting-started.md, from the installation on, work in one shell and print what the page shows.
func TestGettingStarted(t *testing.T) {
	if testing.Short() {
		t.Skip("short: builds the binary and starts four processes")
	}
	for _, program := range []string{"bash", "redis-cli"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	steps := consoleSteps(withFreePorts(t, read(t, "start/tutorial.md")))
	for i, s := range steps {
		if s.command == "understudy status" {
			steps[i].command = inTerminal(s.command)
		}
	}
	dir := t.TempDir()
	outputs := runSteps(t, dir, steps)

	var traces []string
	for i, s := range steps {
		if line := missingLine(s, outputs[i]); line != "" {
			t.Errorf("the page shows %q, but\n$ %s\nprints\n%s", line, s.command, outputs[i])
		}
		if slices.ContainsFunc(s.shown, hash.MatchString) {
			traces = append(traces, hash.FindString(outputs[i]))
		}
	}
	if len(traces) != 2 || traces[0] == "" || traces[0] != traces[1] {
		t.Errorf("the two replays have the trace hashes %q", traces)
	}
	if pages, _ := filepath.Glob(filepath.Join(dir, "*", "run.html")); len(pages) != 1 {
		t.Errorf("the replay wrote %q, want one run.html", pages)
	}
}

// inTerminal returns a shell command that runs a simple command with a terminal as its output.
func inTerminal(command string) string {
	arguments := "-q /dev/null " + command
	if runtime.GOOS == "linux" {
		arguments = "-qec '" + command + "' /dev/null"
	}
	return "script " + arguments + ` </dev/null | tr -d '\r'`
}

func TestShownOutputIsCompared(t *testing.T) {
	steps := consoleSteps("```console\n$ understudy a \\\n  b\nruns  4\n…\ntrace 165d233bf8b91b81\n$ redis-cli get n\n\"1\"\n```\n$ prose\n")
	if len(steps) != 2 || steps[0].command != "understudy a \\\n  b" {
		t.Fatalf("steps: %q", steps)
	}
	for _, c := range []struct {
		step            int
		output, missing string
	}{
		{0, "runs 20\nother\ntrace 96ae3adaf9c7acc3\n", ""},
		{0, "seeds 4\ntrace 165d233bf8b91b81\n", "runs  4"},
		{1, "\"1\"\n", ""},
		{1, "\"2\"\n", `"1"`},
	} {
		if got := missingLine(steps[c.step], c.output); got != c.missing {
			t.Errorf("%q lacks %q, want %q", c.output, got, c.missing)
		}
	}
}

// consoleSteps returns the commands in the console blocks of a page.
func consoleSteps(page string) (steps []step) {
	for _, block := range regexp.MustCompile("(?ms)^```console\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		for line := range strings.SplitSeq(block[1], "\n") {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				steps = append(steps, step{command: command})
			} else if last := &steps[len(steps)-1]; strings.HasSuffix(last.command, `\`) {
				last.command += "\n" + line
			} else if line != "" && line != "…" {
				last.shown = append(last.shown, line)
			}
		}
	}
	return steps
}

// isSetting reports whether an environment variable would change how a node runs.
func isSetting(variable string) bool {
	return strings.HasPrefix(variable, "UNDERSTUDY_") || strings.HasPrefix(variable, "GOGC=")
}

// runSteps runs the commands in one shell, which installs and writes below dir, and returns the output of each. The
// wrapper, if any, is a command that runs the shell.
func runSteps(t *testing.T, dir string, steps []step, wrapper ...string) []string {
	t.Helper()
	script := tourPrelude
	for _, s := range steps {
		script += fmt.Sprintf("%s\nprintf '%s'\n", s.command, stepSeparator)
	}
	modules, err := exec.Command("go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	line := append(slices.Clip(wrapper), "bash", "-c", script)
	shell := exec.CommandContext(ctx, line[0], line[1:]...)
	shell.Dir = ".."
	shell.Env = append(slices.DeleteFunc(os.Environ(), isSetting),
		"TMPDIR="+dir, "GOPATH="+dir, "GOBIN="+filepath.Join(dir, "bin"), "GOMODCACHE="+strings.TrimSpace(string(modules)))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.WaitDelay = time.Second
	output, err := shell.Output()
	outputs := strings.Split(string(output), stepSeparator)
	if err != nil {
		if shell.Process != nil {
			syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the nodes that the shell left behind
		}
		logs, _ := filepath.Glob(filepath.Join(dir, "*", "*.log"))
		for _, log := range logs {
			t.Logf("%s:\n%s", filepath.Base(log), read(t, log))
		}
		failed := min(len(outputs), len(steps)) - 1
		t.Fatalf("$ %s\n%s%v", steps[failed].command, outputs[failed], err)
	}
	for i, s := range steps {
		t.Logf("$ %s\n%s", s.command, outputs[i])
	}
	return outputs
}

var (
	hash     = regexp.MustCompile(`\b[0-9a-f]{16}\b`)
	quantity = regexp.MustCompile(hash.String() + `|(\d[\d.,]*(ms|[hms])?)+`)
)

// missingLine returns a line that the page shows and the output lacks. Redis replies must match exactly. In other
// output, numbers, hashes and column widths may differ.
func missingLine(s step, output string) string {
	shape := func(line string) string {
		if strings.HasPrefix(s.command, "redis-cli") {
			return line
		}
		return strings.Join(strings.Fields(quantity.ReplaceAllString(line, "N")), " ")
	}
	lines := strings.Split(output, "\n")
	for _, shown := range s.shown {
		if !slices.ContainsFunc(lines, func(line string) bool { return shape(line) == shape(shown) }) {
			return shown
		}
	}
	return ""
}

// withFreePorts replaces the ports of a page. The new ones are below the ephemeral range, so that no outgoing
// connection takes the port of a node while it is down. They are above the ports that other packages' tests reserve.
func withFreePorts(t *testing.T, page string) string {
	t.Helper()
	chosen, next := map[string]string{}, 3100+rand.IntN(80)
	return regexp.MustCompile(`\b7[0-5]0[\d$.]`).ReplaceAllStringFunc(page, func(port string) string {
		prefix, lastDigit := port[:3], port[3:] // the page may compute the last digit
		for ; chosen[prefix] == ""; next++ {
			if areFree(next*10, 10) {
				chosen[prefix] = strconv.Itoa(next)
			} else if next >= 3199 {
				t.Fatal("no free ports")
			}
		}
		return chosen[prefix] + lastDigit
	})
}

func areFree(firstPort, count int) bool {
	for i := range count {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", firstPort+i))
		if err != nil {
			return false
		}
		listener.Close()
	}
	return true
}
