package simtest

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
)

// The environment variables of [Run].
const (
	// seedsVariable is how many seeds run, in place of [Config.Seeds].
	seedsVariable = "SIMTEST_SEEDS"
	// planVariable is the file of one plan, which runs in place of the scenario.
	planVariable = "SIMTEST_PLAN"
	// shrinkVariable is for how long the faults of the first failure are to be made fewer, such
	// as 30s.
	shrinkVariable = "SIMTEST_SHRINK"
	// hashVariable has the hash of each run printed. Equal runs have equal ones.
	hashVariable = "SIMTEST_HASH"
	// exactVariable makes the strict build turn off preemption and garbage collection during each run.
	exactVariable = "SIMTEST_EXACT"
)

var seedInFilter = regexp.MustCompile(`seed=(\d+)\$?$`)

// chooseSeeds returns the seeds to run: the one that go test -run names, or the first so many.
func chooseSeeds(count int) (seeds []sim.Seed, err error) {
	if f := flag.Lookup("test.run"); f != nil {
		if named := seedInFilter.FindStringSubmatch(f.Value.String()); named != nil {
			seed, err := strconv.ParseUint(named[1], 10, 64)
			return []sim.Seed{sim.Seed(seed)}, err
		}
	}
	if text := os.Getenv(seedsVariable); text != "" {
		if count, err = strconv.Atoi(text); err != nil || count < 1 {
			return nil, fmt.Errorf("%s must be a number of seeds, such as 1000, not %q", seedsVariable, text)
		}
	}
	for seed := range sim.Seed(max(count, 1)) {
		seeds = append(seeds, seed+1)
	}
	return seeds, nil
}

// strictFlags are those of go test for the strict build.
const strictFlags = "-tags simtest_strict -ldflags=-checklinkname=0"

// tellCommands says how a run that failed is seen again.
func tellCommands(out io.Writer, test string) {
	again := testCommand(test)
	fmt.Fprintf(out, "run it again:            %s\n", again)
	if _, shrinking := os.LookupEnv(shrinkVariable); !shrinking {
		fmt.Fprintf(out, "find the fewest faults:  %s=1m %s -v\n", shrinkVariable, again)
	}
}

// testCommand returns the command that runs one test, as a shell reads it.
func testCommand(test string) string {
	if name := os.Getenv(planVariable); name != "" {
		return planCommand(name, test)
	}
	return plainCommand(test)
}

// planCommand returns the command that runs a test under the faults of a file.
func planCommand(file, test string) string {
	if path, err := filepath.Abs(file); err == nil { // tests run in the folder of their package
		file = path
	}
	return planVariable + "=" + quote(file) + " " + plainCommand(test)
}

func plainCommand(test string) string {
	command := "go test"
	if Strict {
		command += " " + strictFlags
	}
	if build, ok := debug.ReadBuildInfo(); ok && build.Path != "" {
		command += " " + strings.TrimSuffix(build.Path, ".test")
	}
	return command + " -run " + quote(testFilter(test))
}

// testFilter returns what go test -run needs to run one test.
func testFilter(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}

// quote returns a word as a shell takes it.
func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// printHash prints the hash of a run if that is wanted.
func printHash(t *testing.T, hash uint64) {
	if os.Getenv(hashVariable) != "" {
		fmt.Printf("hash %s %016x\n", t.Name(), hash)
	}
}
