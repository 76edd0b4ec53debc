package simtest

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim"
)

// An attempt runs a test in a separate process.
type attempt struct {
	test      string
	file      string        // the plan file, or empty
	seed      sim.Seed      // the only seed to run; 0 means all
	limit     time.Duration // the time limit of the process
	artifacts string        // the folder for the run's artifacts, or empty

	// The remaining fields hold the result.
	output  string
	failure string // see failureOf; empty if the test passed or did not finish
	took    time.Duration
	err     error
}

// run runs the test until it ends or ctx is done.
func (a *attempt) run(ctx context.Context) {
	name := testFilter(a.test)
	if a.seed != 0 {
		name += fmt.Sprintf("/^seed=%d$", a.seed)
	}
	command := exec.CommandContext(ctx, os.Args[0], "-test.run="+name, "-test.v", "-test.paniconexit0", fmt.Sprintf("-test.timeout=%v", a.limit))
	if a.artifacts != "" {
		command.Args = append(command.Args, "-test.artifacts", "-test.outputdir="+a.artifacts)
	}
	command.Args = append(command.Args, ownFlags()...)
	command.Env = append(os.Environ(), planVariable+"="+a.file, shrinkVariable+"=")
	command.WaitDelay = time.Second // child processes of the test may keep its output open
	var out bytes.Buffer
	command.Stdout, command.Stderr = &out, &out
	began := time.Now()
	a.err = command.Run()
	a.took, a.output = time.Since(began), out.String()
	if a.err != nil && ctx.Err() == nil {
		a.failure, a.seed = failureOf(a.output)
	}
}

// excerpt returns the output of the run that failed.
func (a *attempt) excerpt() string {
	text := a.output
	if i := strings.LastIndex(text, "=== RUN "); i >= 0 {
		_, text, _ = strings.Cut(text[i:], "\n")
	}
	text, _, _ = strings.Cut(text, "\n--- FAIL: ")
	return strings.TrimRight(text, "\n")
}

// told returns the text that follows a label in a line of the output.
func (a *attempt) told(label string) string {
	_, rest, _ := strings.Cut(a.output, label)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

// ownFlags returns the flags and arguments that do not belong to package testing.
func ownFlags() (list []string) {
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.short" {
			list = append(list, "-"+f.Name+"="+f.Value.String())
		}
	})
	return append(append(list, "--"), flag.Args()...)
}

var (
	seedStarted = regexp.MustCompile(`^=== RUN +.*/seed=(\d+)$`)
	logged      = regexp.MustCompile(`^ +(\S+\.go):(\d+): (.*)$`)
	verdict     = regexp.MustCompile(`^\S+/seed=\d+: (.*)$`) // the watchdog's verdict
	// anyNumber matches the numbers that may differ between two instances of the same failure.
	anyNumber = regexp.MustCompile(`[0-9][0-9A-Za-zµ.]*`)
)

// failureOf returns how a test failed, and with which seed. The failure is the first line of the first error or panic,
// without its numbers. A run in which no fault was injected, or that ran out of time, does not count as a failure.
func failureOf(output string) (failure string, seed sim.Seed) {
	lines := strings.Split(output, "\n")
	for i, line := range lines {
		if m := seedStarted.FindStringSubmatch(line); m != nil {
			n, _ := strconv.ParseUint(m[1], 10, 64) // the pattern guarantees digits
			seed = sim.Seed(n)
		}
		if m := logged.FindStringSubmatch(line); m != nil && !isLog(m[1], m[2]) && !strings.HasPrefix(m[3], nothingStruck) {
			return withoutNumbers(m[1] + ": " + m[3] + continued(m[3], lines[i+1:])), seed
		}
		if text, panicked := strings.CutPrefix(strings.TrimSpace(line), panicLabel); panicked {
			return withoutNumbers(panicLabel + text), seed
		}
		if m := verdict.FindStringSubmatch(line); m != nil {
			return withoutNumbers(m[1]), seed
		}
		if strings.HasPrefix(line, "panic: test timed out") {
			return "", seed
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return withoutNumbers(strings.TrimSuffix(line, " [recovered, repanicked]")), seed
		}
		if strings.HasPrefix(strings.TrimSpace(line), "--- FAIL: ") && strings.Contains(line, "/seed=") {
			return "the test failed without a message", seed
		}
	}
	return "", seed
}

func withoutNumbers(text string) string { return anyNumber.ReplaceAllString(text, "#") }

// continued returns the following lines of a message whose first line is empty, as in the messages of testify.
func continued(first string, lines []string) (text string) {
	if strings.TrimSpace(first) != "" {
		return ""
	}
	for _, line := range lines[:min(len(lines), 4)] {
		if !strings.HasPrefix(line, "        ") {
			break
		}
		text += " " + strings.TrimSpace(line)
	}
	return text
}

// isLog reports whether a source line logs a message rather than an error. Package testing prints both in the same way.
func isLog(file, line string) bool {
	text, err := os.ReadFile(filepath.FromSlash(file)) // tests run in the folder of their package
	n, _ := strconv.Atoi(line)
	lines := strings.Split(string(text), "\n")
	if err != nil || n < 1 || n > len(lines) {
		return false
	}
	return strings.Contains(lines[n-1], ".Log(") || strings.Contains(lines[n-1], ".Logf(")
}
