package mutants

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// failedTest matches the line of a failed test, with the seed if package simtest has run it.
var failedTest = regexp.MustCompile(`--- FAIL: (Test\w+)(?:/seed=(\d+))?`)

// test builds the tests of the mutant's package with the planted bug, and runs the tests that the mutant lists as its
// checks.
func (m Mutant) test(ctx context.Context, b *builder, dir string) (f Find, err error) {
	p, err := b.program(ctx, m, testsOf(m.Package), dir)
	if err != nil {
		return f, err
	}
	run := p.command(ctx, "-test.run", "^("+strings.Join(m.Checks, "|")+")$", "-test.timeout", stuckTime.String())
	run.Dir = filepath.Join(m.root, m.Package)
	out, failed := run.CombinedOutput()
	if ctx.Err() != nil || run.ProcessState == nil {
		return f, fmt.Errorf("tests of mutant %s: %w", m.ID, failed)
	}
	f.Seconds = cpuTime(run).Seconds()
	if failed != nil {
		f.judgeTests(m, string(out))
	}
	return f, nil
}

// judgeTests extracts the result from the output of a failed go test.
func (f *Find) judgeTests(m Mutant, out string) {
	f.Caught, f.Check, f.Signature = true, "crash", crash(out)
	for _, match := range failedTest.FindAllStringSubmatch(out, 2) { // a test, and its first subtest
		f.Check, f.Signature = match[1], "the test fails"
		if seed, err := strconv.Atoi(match[2]); err == nil && len(m.Scenarios) > 0 {
			f.Scenario, f.Seed, f.Runs = m.Scenarios[0], uint64(seed), seed
		}
	}
}
